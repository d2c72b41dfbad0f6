package retry

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"

// isVendorsLimit reports whether the vendor has turned the try away because of a limit of its own.
func (e *Event) isVendorsLimit() bool {
	return e.Fault.Vendor != nil && e.Fault.Vendor.Meaning.IsLimit()
}

// afterVendorsLimit handles a try that the vendor has rejected because of its own limit. The try
// counts against no limit on tries, because the site has not received it. Package exits delays the
// next try through that vendor by vendorPause, or for as long as the vendor is paused, and refuses
// that try once the request's wait is over.
func afterVendorsLimit(s *State, e *Event) Action {
	s.history.limit = exits.EarlierLimit{Try: e.Try, Until: e.Now.Add(vendorPause)}

	t := s.assess(e)
	a := Action{Step: Retry, Rule: retryVendorLimit}
	switch {
	case t.isFinal():
		// A site can imitate the vendor's response, so a request with side effects is not sent again.
		a = s.giveUp(e, stopNotRepeatable, t.cause)
	case s.Binding == Pinned:
		a = s.giveUp(e, stopPinned, t.cause)
	}
	a.Cause = t.cause
	a.Blame = exits.BlameLimit
	return a
}
