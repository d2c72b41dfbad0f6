package blocks

import (
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// beyondChance is the natural logarithm of the odds against a run of pages among random rejections,
// from which the rejections count as those of a limit.
const beyondChance = 3

// lastRejection is when a working exit was last rejected, and how many pages it had got until then.
type lastRejection struct {
	at    time.Time
	pages int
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

// addRejection takes that of an exit with the meter m.
func (r *rates) addRejection(m *exitMeter, now time.Time) {
	s := &r.sustained
	s.rejections++
	s.longestRun = max(s.longestRun, r.served-s.served)
	s.served = r.served

	previous := m.lastRejection
	m.lastRejection = lastRejection{at: now, pages: m.life.Count}
	if wasIdle := previous.at.Before(r.activeSince); !previous.at.IsZero() && !wasIdle {
		s.unreported.Pages += max(m.life.Count-previous.pages, 0)
		s.unreported.Time += gatewayapi.MillisOf(now.Sub(previous.at))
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
