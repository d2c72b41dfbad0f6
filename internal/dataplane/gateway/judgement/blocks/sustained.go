package blocks

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
)

// beyondChance is the natural logarithm of the odds against a run of pages among random rejections,
// from which the rejections count as those of a limit.
const beyondChance = 3

// burstBeyondChance is the same for the run before the first rejection. It is higher, because that one
// run is judged again with each rejection.
const burstBeyondChance = 5

// lastRejection is when the last rejected request through a working exit was sent, and how many earlier
// requests through it have got their pages.
type lastRejection struct {
	at    time.Time
	pages int
	// endsInterval says that it has ended one of the gatewayapi.Intervals.
	endsInterval bool
}

// sustained measures what a site accepts between its rejections, for gatewayapi.Limit.Sustained. It
// counts only the rejections of exits that had worked until then.
type sustained struct {
	unreported gatewayapi.Intervals
	rejections int
	// served is how many pages the site had served at the last rejection.
	served int
	// longestRun is the most pages that the site has served without a rejection.
	longestRun int
	// firstRun counts the pages of the requests before the first rejected one, which was sent at firstSent.
	firstRun  int
	firstSent time.Time
}

// addPage allows for a page that was on its way when a later request was rejected. Rejections are quicker
// than pages, so the first interval would otherwise get a part of the burst.
func (s *sustained) addPage(last *lastRejection, sent time.Time) {
	if sent.Before(s.firstSent) {
		s.firstRun++
	}
	if sent.After(last.at) {
		return
	}
	last.pages++
	if last.endsInterval {
		s.unreported.Pages++
	}
}

// addRejection takes that of a request through an exit with the meter m.
func (r *rates) addRejection(m *exitMeter, sent time.Time) {
	s := &r.sustained
	if s.rejections++; s.rejections == 1 {
		s.firstRun, s.firstSent = r.served, sent
	}
	s.longestRun = max(s.longestRun, r.served-s.served)
	s.served = r.served

	previous := m.lastRejection
	if !sent.After(previous.at) {
		return
	}
	m.lastRejection = lastRejection{at: sent, pages: m.life.Count}
	if wasIdle := previous.at.Before(r.activeSince); !previous.at.IsZero() && !wasIdle {
		m.lastRejection.endsInterval = true
		s.unreported.Pages += max(m.life.Count-previous.pages, 0)
		s.unreported.Time += gatewayapi.MillisOf(sent.Sub(previous.at))
	}
}

// take returns what has not been reported, unless the rejections are spread like random ones. Those
// come at any rate, so the next crawl would measure a still lower one. all counts the site's pages, and
// its rejections of the limit's kind through any exit.
func (s *sustained) take(all pace.Counts) (intervals gatewayapi.Intervals) {
	if s.hasLongRun() || s.beganWithBurst(all) {
		intervals, s.unreported = s.unreported, gatewayapi.Intervals{}
	}
	return intervals
}

func (s *sustained) hasLongRun() bool {
	rejections := float64(s.rejections)
	expectedInRun := float64(s.longestRun) * rejections / float64(s.served+s.rejections)
	return expectedInRun > math.Log(rejections)+beyondChance
}

// beganWithBurst reports whether a random order of the pages and rejections would rarely begin with
// firstRun pages. A crawl of a few seconds has too few of either for hasLongRun.
func (s *sustained) beganWithBurst(all pace.Counts) bool {
	logFactorial := func(n int) float64 {
		value, _ := math.Lgamma(float64(n + 1))
		return value
	}
	logOrders := func(pages int) float64 { return logFactorial(pages+all.Rejections) - logFactorial(pages) }
	return logOrders(all.Pages)-logOrders(all.Pages-s.firstRun) > burstBeyondChance
}
