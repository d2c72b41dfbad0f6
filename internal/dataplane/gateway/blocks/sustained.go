package blocks

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// beyondChance is the natural logarithm of the odds against a run of pages among random rejections,
// from which the rejections count as those of a limit.
const beyondChance = 3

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
}

// addPage allows for a page that was on its way when a later request was rejected. Rejections are quicker
// than pages, so the first interval would otherwise get a part of the burst.
func (s *sustained) addPage(last *lastRejection, sent time.Time) {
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
	s.rejections++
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
// come at any rate, so the next crawl would measure a still lower one.
func (s *sustained) take() (intervals gatewayapi.Intervals) {
	rejections := float64(s.rejections)
	expectedInRun := float64(s.longestRun) * rejections / float64(s.served+s.rejections)
	if expectedInRun > math.Log(rejections)+beyondChance {
		intervals, s.unreported = s.unreported, gatewayapi.Intervals{}
	}
	return intervals
}
