// Package send is the only path by which a request reaches a site. Tries, second tries, resumes,
// control requests, page checks and requests for robots.txt all pass Sender.Send. That method
// withholds the requests that the promises R55 to R57 in docs/reference/guarantees.md forbid, takes
// the request's turn at a paced site, and counts the request by its reason. The bytes and the price
// of a request are billed to the exit that it is sent through. If the proxy refuses the form of
// a request for an http:// URL, Send tries the other form (forms.go).
//
// The callers decide what is worth sending, and normally ask for nothing that is forbidden. This
// package keeps a mistake in one of their rules from reaching the site.
package send

import (
	"context"
	"slices"
	"sync/atomic"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// Reason says why a request is sent.
type Reason uint8

// These are the reasons for which a request is sent to a site. Control and the reasons after it are
// for the gateway's own requests.
const (
	// First is for the first try of a client's request that is sent.
	First Reason = iota
	// Retry is for a try that is sent after an earlier try has ended.
	Retry
	// SecondTry is for a try that is sent while an earlier try is still running.
	SecondTry
	// Resume asks for the rest of a body, or for a whole page of which the client has the beginning.
	Resume
	// Control is for a control request, which the gateway sends on its own to test an exit after a
	// try was rejected or got no response.
	Control
	// PageCheck is for a page that the gateway fetches on its own to check it. Unlike a control request,
	// it need not follow a rejection or a missing response, so it can also go to a healthy site.
	PageCheck
	Robots
	reasons
)

// reasonNames has the name of each reason, for use as the value of a metric's label.
var reasonNames = [reasons]string{"first", "retry", "second_try", "resume", "control", "page_check", "robots"}

// Again returns the reason for a further try of a request that was sent for r, after the earlier
// try has ended.
func (r Reason) Again() Reason {
	if r == First {
		return Retry
	}
	return r
}

// Beside is like Again, but for a further try that is sent while the earlier try is still running.
func (r Reason) Beside() Reason {
	if r <= Retry {
		return SecondTry
	}
	return r
}

// MayPayPerRequest reports whether a request with that reason may use a proxy with a price per
// request. A request for robots.txt may, because a Site that obeys that file would otherwise get no
// page.
func (r Reason) MayPayPerRequest() bool { return r == First || r == Retry || r == Robots }

// Order is one request for Send.
type Order struct {
	Reason  Reason
	Request *message.Request
	// Exit is the try through whose exit the request is sent.
	Exit *exits.Try
	// Attempt has the timeouts and other settings of the request. Send sets its Route.
	Attempt *transport.Attempt
	// Page is the path that a control request or a page check asks for, without the query parameter
	// that bypasses caches.
	Page string
	// Overlap says whether a request with the reason SecondTry may be sent while the first try is
	// running.
	Overlap ownership.Overlap
	// MayResend says that the site may get the request a second time, so that Send may repeat it
	// after a response that can be the proxy's or the site's.
	MayResend bool
}

// Sender sends every request that goes to a site. It is safe for concurrent use.
type Sender struct {
	transport transport.Sender
	history   *ownership.History
	checks    checkBudget
	forms     *formMemory
	sent      [reasons]atomic.Int64
}

// New returns a Sender that uses the transport t. Nothing else may use that transport.
func New(t transport.Sender, history *ownership.History, c clock.PassiveClock) *Sender {
	return &Sender{transport: t, history: history, forms: newFormMemory(c)}
}

// SetReplicas sets the number of gateways, which the operator states in its response to a report.
func (s *Sender) SetReplicas(n int) { s.checks.replicas.Store(int64(n)) }

// Send is like transport.Transport.RoundTrip. At a site whose request rate is limited, it also blocks
// until the rate allows the request, unless the exit has already waited for a request that was not sent
// yet. If Send does not send the request, it returns a fault with the cause transport.Withheld.
func (s *Sender) Send(ctx context.Context, o Order) (*message.Response, *transport.Fault) {
	if !s.admit(ctx, &o) {
		return nil, &transport.Fault{Cause: transport.Withheld}
	}

	o.Attempt.Route = o.Exit.Route()
	if !o.Request.IsTunnel() {
		s.countOnceConnected(o.Attempt, o.Exit, o.Reason)
	}

	observer, isObserved := o.Request.Client.(Observer)
	if isObserved {
		observer.Sending()
		o.Attempt.User = &observedUser{User: o.Attempt.User, observer: observer, perGB: o.Exit.Proxy().PerGB}
	}

	var resp *message.Response
	var fault *transport.Fault
	if hasTwoForms(&o) {
		resp, fault = s.sendInEitherForm(ctx, &o)
	} else {
		resp, fault = s.roundTrip(ctx, &o)
	}

	if cost := exits.FeeOf(o.Exit).Settle(fault); cost > 0 && isObserved {
		observer.AddCost(cost)
	}
	return resp, fault
}

// roundTrip sends the request through the transport. It returns an error response of the proxy's
// vendor as a fault.
func (s *Sender) roundTrip(ctx context.Context, o *Order) (*message.Response, *transport.Fault) {
	req := withVendorsFields(inForm(o.Request, o.Attempt.Form), o.Exit.Proxy())
	resp, fault := s.transport.RoundTrip(ctx, req, o.Attempt)
	if o.Attempt.OpenedAhead {
		o.Exit.UsedAhead(fault)
	}
	if req != o.Request {
		// Inform is copied back, because the transport clears it once the client has had interim
		// responses.
		o.Request.Inform = req.Inform
	}

	if fault != nil {
		return nil, fault
	}
	if explained := vendorsError(o, resp); explained != nil {
		resp.Body.Close()
		return nil, &transport.Fault{Cause: transport.Explained, Progress: transport.Sent, Vendor: explained}
	}
	return resp, nil
}

// admit waits until the site's pace allows the request o, and reports whether the request may then
// be sent.
func (s *Sender) admit(ctx context.Context, o *Order) bool {
	if !s.allows(o) || o.Reason == PageCheck && !s.checks.spend(accountOf(o.Exit)) {
		return false
	}
	// The rules are checked again after the wait. Meanwhile, a client's further request for the
	// page can show that the gateway must not fetch that page on its own.
	return o.Exit.TakeTurn(ctx) && s.allows(o)
}

func (s *Sender) allows(o *Order) bool {
	switch {
	case exits.FeeOf(o.Exit).Applies() && !o.Reason.MayPayPerRequest():
		return false
	case o.Reason == SecondTry:
		return o.Overlap.Allowed()
	case o.Reason < Control:
		return true
	case slices.ContainsFunc(o.Request.Fields, ownership.IsPersonal):
		return false
	}
	return o.Reason == Robots || s.mayFetch(o)
}

// mayFetch reports whether the gateway may request o.Page on its own initiative, as for a control
// request.
func (s *Sender) mayFetch(o *Order) bool {
	switch stated := o.Exit.Site().ControlPath(); {
	case o.Page == "/robots.txt":
		return true
	case stated != "":
		return o.Page == stated
	}
	return s.history.MayRefetch(accountOf(o.Exit).principal, o.Request.Address, o.Page)
}

// countOnceConnected arranges for the request to be counted right before it is written, because the
// site may get the request even if it is cancelled afterwards.
func (s *Sender) countOnceConnected(a *transport.Attempt, exit *exits.Try, reason Reason) {
	connected := a.Connected
	a.Connected = func() {
		if connected != nil {
			connected()
		}
		exits.FeeOf(exit).Reserve()
		if exit.WasCut() {
			// The try was aborted, because another try has connected first or a Budget is spent.
			return
		}

		s.sent[reason].Add(1)
		if reason == First {
			s.checks.earn(accountOf(exit))
			exit.Connected(a)
		}
		// A further call counts as a retry, because the transport repeats a request that the site
		// has not processed, or the request is sent in its other form.
		reason = reason.Again()
	}
}

// Sent returns how many requests have been sent, by the name of their reason. It has every reason.
// The counts only grow.
func (s *Sender) Sent() map[string]int64 {
	counts := make(map[string]int64, reasons)
	for reason, name := range reasonNames {
		counts[name] = s.sent[reason].Load()
	}
	return counts
}
