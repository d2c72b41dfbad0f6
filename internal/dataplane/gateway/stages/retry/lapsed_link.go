package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// otherExitsForLink is how many exits a signed link tries after that of its session or login.
const otherExitsForLink = 5

// linkWaitsUntil returns until when a signed link is repeated after the verdict e, or zero.
func (s *State) linkWaitsUntil(e *Event) time.Time {
	return timing.Earliest(s.Deadline, e.LinkTests.Until)
}

// testsLink reports whether the verdict e asks for a further try of a signed link (rules.LinkTests). A
// subresource gets none, because it would hold up its page.
func (s *State) testsLink(e *Event) bool {
	moves := e.LinkTests.Elsewhere && s.tries.used(exploringTries) < otherExitsForLink
	return (e.Now.Before(s.linkWaitsUntil(e)) || moves) && !s.IsSubresource && !s.Decoration
}

// testLink repeats a signed link at three times its age, and then tries other exits. A higher tier gets
// one try before that, and none afterwards.
func (s *State) testLink(e *Event) Action {
	s.spend(e)
	s.late.mayPass = false
	if e.HasDearer {
		return s.moveUp(e, retryNetworkMayBeRefused)
	}

	s.need.Wait, s.need.Tiers.Floor, s.need.Tiers.Dearer = exits.NoWait, 0, policy.Above(s.late.tier)
	if until := s.linkWaitsUntil(e); e.Now.Before(until) {
		s.need.Exclusions.Passed = nil
		pause := max(lastPause, 2*e.Now.Sub(s.late.rejected))
		return retryAt(timing.Earliest(e.Now.Add(pause), until), retryLinkLater)
	}

	s.tries.charge(exploringTries)
	if s.inSession() && !e.Rotating {
		s.exclude(e.Try, exits.RequestEnds)
	} else {
		s.pass(e)
	}
	return retryBy(retryLinkElsewhere)
}
