package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// LongClosure is clearly longer than a window of a minute, whose closure costs no pages.
const LongClosure = 90 * time.Second

const (
	// pagesBeforeClosure is how many pages of each exit must precede a costly closure. An overload
	// closes the exits after fewer.
	pagesBeforeClosure = 8
	// clearlyMorePages is the factor by which one run of pages must exceed another to show that a
	// lower rate has helped.
	clearlyMorePages = 1.2
)

// wasKeptUntil reports whether h follows a long closure, and l has come without a noticeably higher rate.
func (h hold) wasKeptUntil(l gatewayapi.Limit) bool {
	return h.cost == longClosure && l.Rate < noticeable*h.rate
}

// ceilingAfter returns where the search after the long closure l ends. If h has only put that
// closure off, the site has a bucket, whose burst hides too high a rate for long. Small steps would
// then cost many more closures.
func (h hold) ceilingAfter(l gatewayapi.Limit, gateways int) float64 {
	run := runBefore(l)
	if !h.wasKeptUntil(l) || !h.before.isShorterThan(run) {
		return belowRateOf(l)
	}

	refill := float64(gateways) * run.rateBeyond(h.before)
	return min(belowRateOf(l), max(backOff*refill, backOffAgain*l.Rate))
}

// isHeldInVain reports whether the site has closed an exit for long again, although the rate was
// not raised, and after no more pages than the last time. No rate avoids such closures, and each
// would lower the rate further. e can be nil.
func (e *estimate) isHeldInVain(l gatewayapi.Limit, now time.Time) bool {
	if e == nil || l.Punished || l.Quota || l.Isolated || !firstRejection(l, now).After(e.incidentEnds) {
		return false
	}
	isLong := max(l.Pause, l.Closed).Duration() >= maxWindow
	return isLong && e.hold.wasKeptUntil(l) && !e.hold.before.isShorterThan(runBefore(l))
}

// pageRun is what one exit has been served through one gateway before a limit.
type pageRun struct{ pages, seconds float64 }

func runBefore(l gatewayapi.Limit) pageRun {
	return pageRun{pages: float64(l.Accepted) / float64(max(l.Exits, 1)), seconds: l.Span.Duration().Seconds()}
}

// rate assumes that the site counts over at least a minute.
func (r pageRun) rate() float64 { return r.pages / max(r.seconds, maxWindow.Seconds()) }

func (r pageRun) isShorterThan(other pageRun) bool {
	return other.pages > clearlyMorePages*r.pages && other.seconds > r.seconds
}

// rateBeyond returns the rate of the pages that r has had beyond a shorter run. A burst that both
// runs have had does not count.
func (r pageRun) rateBeyond(shorter pageRun) float64 {
	return (r.pages - shorter.pages) / (r.seconds - shorter.seconds)
}
