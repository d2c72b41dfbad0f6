package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// mayBeChance reports whether e is a failure that working proxies have now and then. A timeout of
// the gateway does not count, because parallel second tries have already had their chance by then.
func mayBeChance(e *Event) bool {
	if e.wasInterrupted() {
		return false
	}
	gaveUp := e.Fault.Cause == transport.TunnelRefused && e.Sign == site.Timeout
	return e.Kind == BrokenOff || e.Sign == site.NoConnection ||
		e.Sign == site.Reset || closedTunnel(&e.Fault) || gaveUp
}

// mayBlameChance reports whether a failed try may be treated as a random failure, so that the
// request is simply tried again. step and progress say how far the try had got.
func (s *State) mayBlameChance(step quality.Step, progress transport.Progress) bool {
	switch {
	case !s.inspected(), s.Binding == Pinned, s.BestEffort, s.left(randomFailures) <= 0:
		return false
	case progress < transport.Sent:
		return true
	case step == quality.Receiving:
		return s.left(brokenTries) > 0
	}

	// If the request keeps failing, the site or the URL is the likelier cause.
	return progress == transport.Sent && s.mayRepeat() && s.left(unansweredTries) > 0
}

// afterOrdinary handles a failure that is considered random. It retries at once, in the same tier
// of proxies, and concludes nothing about the site.
func (s *State) afterOrdinary(e *Event) Action {
	s.tries.charge(randomFailures)
	if e.Kind == BrokenOff {
		// The site has certainly processed the request, so the try counts against maxTries.
		s.tries.charge(brokenTries)
		s.spend(e)
	} else if e.sent {
		s.tries.charge(unansweredTries)
	}
	return s.blameChance(e, retryRandomFailure)
}

// blameChance repeats the failed try e at once, and holds nothing against its exit.
func (s *State) blameChance(e *Event, rule Rule) Action {
	e.blame = exits.BlameChance
	s.failures.last = e.cause
	s.need.Wait = exits.WaitForAny
	return retryBy(rule)
}

// isWorthRepeating reports whether the proxy of e may do better on a new connection. This matters
// if the request has no other proxy to try.
func (e *Event) isWorthRepeating() bool {
	switch f := &e.Fault; f.Cause {
	case transport.Closed:
		return f.Progress >= transport.Connected || e.Rotating
	case transport.TunnelRefused:
		return f.Sign() == site.NoConnection
	case transport.HandshakeFailed:
		return true
	case transport.Untrusted:
		// An entry of a proxy list may rotate, so that the next connection has another exit.
		return e.Listed
	default:
		return false
	}
}
