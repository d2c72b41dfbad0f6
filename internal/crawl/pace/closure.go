package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// LongClosure is the shortest closure that counts as long. A closure is a period in which a site
// rejects an exit's requests. The value is clearly longer than a rate-limit window of a minute,
// because waiting for such a window to end costs no pages.
const LongClosure = 90 * time.Second

const (
	// pagesBeforeClosure is how many pages each exit must have fetched before a long period of
	// rejections for that period to count as a costly rate-limit hit. An overloaded site starts
	// rejecting the exits after fewer pages.
	pagesBeforeClosure = 8
	// clearlyMorePages is the factor by which the pages that an exit fetched before a rate-limit
	// hit must exceed those before the previous hit, to show that a lower rate has helped.
	clearlyMorePages = 1.2
)

// wasKeptUntil reports whether the hold h was started by a long period of rejections, and the
// learned rate had not risen noticeably above the held rate when the rate-limit hit l occurred.
func (h hold) wasKeptUntil(l gatewayapi.Limit) bool {
	return h.cost == longClosure && l.Rate < noticeable*h.rate
}

// ceilingAfter returns the rate at which the search for a new rate ends, after the long period of
// rejections that l reports. If the rate that h holds has only delayed those rejections, the site
// uses a token bucket, whose burst hides an excessive rate for a long time. The ceiling is then
// derived from the bucket's refill rate, because small decreases would cost many more such periods.
func (h hold) ceilingAfter(l gatewayapi.Limit, gateways int) float64 {
	run := runBefore(l)
	if !h.wasKeptUntil(l) || !h.before.isShorterThan(run) {
		return belowRateOf(l)
	}

	refill := float64(gateways) * run.rateBeyond(h.before)
	return min(belowRateOf(l), max(backOff*refill, backOffAgain*l.Rate))
}

// isHeldInVain reports whether the site has again rejected an exit for a long time, although the
// learned rate was not raised since the last time, and after no more pages than then. No rate
// avoids such rejections, and each repetition would lower the rate further. e can be nil.
func (e *estimate) isHeldInVain(l gatewayapi.Limit, now time.Time) bool {
	if e == nil || l.Punished || l.Quota || l.Isolated || !firstRejection(l, now).After(e.incidentEnds) {
		return false
	}
	isLong := max(l.Pause, l.Closed).Duration() >= maxWindow
	return isLong && e.hold.wasKeptUntil(l) && !e.hold.before.isShorterThan(runBefore(l))
}

// pageRun is the number of pages that one exit fetched through one gateway before it met a rate
// limit, and the time that they took.
type pageRun struct {
	pages   float64
	seconds float64
}

func runBefore(l gatewayapi.Limit) pageRun {
	return pageRun{pages: float64(l.Accepted) / float64(max(l.Exits, 1)), seconds: l.Span.Duration().Seconds()}
}

// rate returns the pages per second that the exit fetched before it hit the rate limit. It assumes
// that the site counts requests over at least a minute.
func (r pageRun) rate() float64 { return r.pages / max(r.seconds, maxWindow.Seconds()) }

func (r pageRun) isShorterThan(other pageRun) bool {
	return other.pages > clearlyMorePages*r.pages && other.seconds > r.seconds
}

// rateBeyond returns the rate of the extra pages that r fetched before it hit a rate limit, in
// comparison with the pageRun shorter. This cancels out an initial burst that the site allowed both
// times.
func (r pageRun) rateBeyond(shorter pageRun) float64 {
	return (r.pages - shorter.pages) / (r.seconds - shorter.seconds)
}
