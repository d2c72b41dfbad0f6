package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// isVendorsLimit reports whether the vendor has turned the try away because of a limit of its own.
func (e *Event) isVendorsLimit() bool {
	return e.Fault.Vendor != nil && e.Fault.Vendor.Meaning.IsLimit()
}

// afterVendorsLimit handles a try that the vendor has rejected because of its own limit. The try
// counts against no limit on tries, because the site has not received it. Package exits delays the
// next try through that vendor by vendorPause, or for as long as the vendor is paused, and refuses
// that try once the request's wait is over.
func (s *State) afterVendorsLimit(e *Event) Action {
	s.history.Limit = exits.EarlierLimit{Try: e.Try, Until: e.Now.Add(vendorPause)}
	switch {
	case e.isFinal():
		// A site can imitate the vendor's response, so a request with side effects is not sent again.
		return stop(stopNotRepeatable)
	case s.Binding == Pinned:
		return stop(stopPinned)
	}
	return retryBy(retryVendorLimit)
}

// isVendorsRefusal reports whether the vendor will never take this request, although it takes others
// for the same site.
func (e *Event) isVendorsRefusal() bool {
	return e.Fault.Vendor != nil && e.Fault.Vendor.Meaning == proxyspec.RequestRefused
}

// afterVendorsRefusal sends the request through another proxy, which may be in a higher tier.
func (s *State) afterVendorsRefusal(e *Event) Action {
	s.addFailure(e, otherExit, exits.NoWait)
	switch {
	case e.isFinal():
		return stop(stopNotRepeatable)
	case s.Binding != Unbound:
		// A vendor's refusal of a single request is no reason to move a session or a login to
		// another exit.
		return stop(stopKeepsExit)
	case s.left(failedExits) <= 0:
		return stop(stopFailedExits)
	}
	return retryBy(retryVendorRefusal)
}
