package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// maxOrdinary limits how many failed tries of a request in a row are treated as random failures of
// a working proxy. Even if every second try fails, only one request in 256 has that many failures
// in a row.
const maxOrdinary = 8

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
func (s *State) mayBlameChance(step quality.Step, progress transport.Progress, maxTries int) bool {
	switch {
	case !s.inspected(), s.Binding == Pinned, s.BestEffort:
		return false
	case s.failures.ordinary >= maxOrdinary:
		return false
	case progress < transport.Sent:
		return true
	case step == quality.Receiving:
		return s.blocked.broken < maxTries/2
	}

	// If the request keeps failing, the site or the URL is the likelier cause.
	return progress == transport.Sent && s.mayRepeat(maxTries) && s.blocked.unanswered < maxTries/2
}

// afterOrdinary handles a failure that is considered random. It retries at once, in the same tier
// of proxies, and concludes nothing about the site.
func (s *State) afterOrdinary(e *Event) Action {
	t := s.assess(e)
	if e.Kind == BrokenOff {
		// The site has certainly processed the request, so the try counts against maxTries.
		s.blocked.broken++
		s.blocked.spent++
	} else if t.sent {
		s.blocked.unanswered++
	}

	f := &s.failures
	f.ordinary++
	f.last = t.cause
	f.wait = exits.WaitForAny
	return Action{Step: Retry, Rule: retryRandomFailure, Cause: t.cause, Blame: exits.BlameChance}
}

// isWorthRepeating reports whether the proxy of t may do better on a new connection. This matters
// if the request has no other proxy to try.
func (t *failedTry) isWorthRepeating() bool {
	switch f := &t.Fault; f.Cause {
	case transport.Closed:
		return f.Progress >= transport.Connected || t.Rotating
	case transport.TunnelRefused:
		return f.Sign() == site.NoConnection
	case transport.HandshakeFailed:
		return true
	case transport.Untrusted:
		// An entry of a proxy list may rotate, so that the next connection has another exit.
		return t.Listed
	default:
		return false
	}
}
