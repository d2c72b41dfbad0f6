package pushback_test

import (
	"math"
	"testing"
	"time"
)

// limitOnAll is a limit on a User-Agent that responds with a plain 403. A new exit does not help
// against it.
func limitOnAll() model { return inTotal(window(60, time.Minute, false, status(403))) }

// HAProxy's counters decay steadily, so the first request of a new exit can be the only one that
// passes.
func TestOnePageThroughANewExitBuysNothingUnderALimitOnAllExits(t *testing.T) {
	simulate(t, func(s *setup) check {
		patient(s)
		s.pages = 100
		s.newExit = 5 * time.Second
		limit, hasPassed := limitOnAll(), false
		s.model = func(v *visit) *rejection {
			if v.address == "member-4" && !hasPassed {
				hasPassed = true
				return nil
			}
			return limit(v)
		}

		return bounds{rejected: math.MaxInt, bought: 1}.check
	})
}

// At first the limit looks like the ban, so the pool replaces each of its members once.
func TestALimitOnAllExitsAfterABanDoesNotKeepBuyingExits(t *testing.T) {
	simulate(t, func(s *setup) check {
		patient(s)
		s.pages = 400
		s.pageTime = 2 * time.Second
		s.newExit = 5 * time.Second
		ban, limit := quota(3, status(403)), limitOnAll()
		s.model = func(v *visit) *rejection {
			switch {
			case v.address == "member-0":
				return ban(v)
			case v.page() < 150:
				return nil
			}
			return limit(v)
		}

		const bans, trials = 1, 2
		return bounds{rejected: math.MaxInt, bought: bans + s.members + trials}.check
	})
}
