package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// LongClosure is the time from which a closure counts as long. A closure is the time for which a
// site rejects an exit's requests. The value is clearly longer than a rate-limit window of a
// minute, whose closure costs no pages.
const LongClosure = 90 * time.Second

const (
	// pagesBeforeClosure is how many pages each exit must have fetched before a closure for that
	// closure to count as costly. An overloaded site starts rejecting the exits after fewer pages.
	pagesBeforeClosure = 8
	// clearlyMorePages is the factor by which one run of pages must exceed another to show that a
	// lower rate has helped.
	clearlyMorePages = 1.2
)

// wasKeptUntil reports whether the hold h was started by a long closure, and the limit l was then
// met without a noticeably higher rate than the held one.
func (h hold) wasKeptUntil(l gatewayapi.Limit) bool {
	return h.cost == longClosure && l.Rate < noticeable*h.rate
}

// ceilingAfter returns the rate at which the search for a new rate ends after the long closure l.
// If holding the rate h has only delayed that closure, the site uses a token bucket, whose burst
// hides an excessive rate for a long time. The ceiling is then derived from the bucket's refill
// rate, because small decreases would cost many more closures.
func (h hold) ceilingAfter(l gatewayapi.Limit, gateways int) float64 {
	run := runBefore(l)
	if !h.wasKeptUntil(l) || !h.before.isShorterThan(run) {
		return belowRateOf(l)
	}

	refill := float64(gateways) * run.rateBeyond(h.before)
	return min(belowRateOf(l), max(backOff*refill, backOffAgain*l.Rate))
}

// isHeldInVain reports whether the site has again rejected an exit for a long time, although the
// held rate was not raised, and after no more pages than the last time. No rate avoids such
// closures, and each of them would lower the rate further. e can be nil.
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

// rate returns the run's pages per second. It assumes that the site counts requests over at least a
// minute.
func (r pageRun) rate() float64 { return r.pages / max(r.seconds, maxWindow.Seconds()) }

func (r pageRun) isShorterThan(other pageRun) bool {
	return other.pages > clearlyMorePages*r.pages && other.seconds > r.seconds
}

// rateBeyond returns the rate of the extra pages that r had in comparison with a shorter run. This
// cancels out an initial burst that both runs had.
func (r pageRun) rateBeyond(shorter pageRun) float64 {
	return (r.pages - shorter.pages) / (r.seconds - shorter.seconds)
}
