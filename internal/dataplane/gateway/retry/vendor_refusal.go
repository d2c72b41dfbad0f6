package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// isVendorsRefusal reports whether the vendor will never take this request, although it takes others
// for the same site.
func (e *Event) isVendorsRefusal() bool {
	return e.Fault.Vendor != nil && e.Fault.Vendor.Meaning == proxyspec.RequestRefused
}

// afterVendorsRefusal sends the request through another proxy, which may be in a higher tier.
func afterVendorsRefusal(s *State, e *Event) Action {
	t := s.assess(e)
	s.failures.add(&t, otherExit, exits.NoWait)
	a := Action{Step: Retry, Rule: retryVendorRefusal}

	switch {
	case t.isFinal():
		a = s.giveUp(e, stopNotRepeatable, t.cause)
	case s.Binding != Unbound:
		// A vendor's refusal of a single request is no reason to move a session or a login to
		// another exit.
		a = s.giveUp(e, stopKeepsExit, t.cause)
	case s.failures.exits >= maxFailedExits:
		a = s.giveUp(e, stopFailedExits, t.cause)
	}
	a.Cause = t.cause
	a.Blame = t.blame
	return a
}
