// Package send is the only way to a site. Tries, second tries, resumes, control requests, page
// checks and robots.txt all pass Sender.Send, which withholds what the promises R55 to R57 forbid,
// takes the request's turn at a paced site, and counts it by its reason. Its bytes and its price
// are billed to the exit that it is sent through.
//
// The callers decide what is worth sending, and normally ask for nothing that is forbidden. This
// package keeps a mistake in one of their rules from reaching the site.
package send

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Reason says why a request is sent.
type Reason uint8

// The reasons. Those from Control on are for the gateway's own requests.
const (
	// First is the first try of a client's request that is sent. Retry follows one that has ended,
	// and SecondTry joins one that has not.
	First Reason = iota
	Retry
	SecondTry
	// Resume asks for the rest of a body, or for a whole page of which the client has the beginning.
	Resume
	// Control follows a rejection or a silence. PageCheck needs neither, so it can also go to a
	// healthy site.
	Control
	PageCheck
	Robots
	reasons
)

// reasonNames are the values of a metric's label.
var reasonNames = [reasons]string{"first", "retry", "second_try", "resume", "control", "page_check", "robots"}

// Again returns the reason for a further try of a request that was sent for r, after the earlier
// try has ended.
func (r Reason) Again() Reason {
	if r == First {
		return Retry
	}
	return r
}

// Beside is Again for a try that joins one which is still running.
func (r Reason) Beside() Reason {
	if r <= Retry {
		return SecondTry
	}
	return r
}

// MayPayPerRequest reports whether a request with that reason may use a proxy with a price per
// request. Without robots.txt, a Site that obeys that file would get no page.
func (r Reason) MayPayPerRequest() bool { return r == First || r == Retry || r == Robots }

// Order is one request for Send.
type Order struct {
	Reason  Reason
	Request *message.Request
	// Exit carries the request, and Attempt has its limits. Send sets the route.
	Exit    *exits.Try
	Attempt *transport.Attempt
	// Page is the path of a control request or a page check, without the parameter that bypasses caches.
	Page string
	// Overlap is the rule for a SecondTry.
	Overlap ownership.Overlap
}

// Sender is safe for concurrent use.
type Sender struct {
	transport transport.Sender
	history   *ownership.History
	checks    checkBudget
	sent      [reasons]atomic.Int64
}

// New returns a Sender that nothing else shares its transport with.
func New(t transport.Sender, history *ownership.History) *Sender {
	return &Sender{transport: t, history: history}
}

// SetReplicas takes the number of gateways from the response to a report.
func (s *Sender) SetReplicas(n int) { s.checks.replicas.Store(int64(n)) }

// Send is like transport.Transport.RoundTrip. It also blocks for a turn, unless the exit has one that no
// request has used. The fault of a request that it does not send has the cause transport.Withheld.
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

	resp, fault := s.roundTrip(ctx, &o)
	if cost := exits.FeeOf(o.Exit).Settle(fault); cost > 0 && isObserved {
		observer.AddCost(cost)
	}
	return resp, fault
}

// roundTrip returns the vendor's own errors as faults.
func (s *Sender) roundTrip(ctx context.Context, o *Order) (*message.Response, *transport.Fault) {
	req := withVendorsFields(o.Request, o.Exit.Proxy())
	resp, fault := s.transport.RoundTrip(ctx, req, o.Attempt)
	if req != o.Request { // the transport clears Inform once the client has had interim responses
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

// admit reports whether o may be sent now, after its turn.
func (s *Sender) admit(ctx context.Context, o *Order) bool {
	if !s.allows(o) || o.Reason == PageCheck && !s.checks.spend(accountOf(o.Exit)) {
		return false
	}
	// A client can repeat the page while o waits for its turn.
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

// mayFetch reports whether the gateway may use the page of o on its own.
func (s *Sender) mayFetch(o *Order) bool {
	switch stated := o.Exit.Site().ControlPath(); {
	case o.Page == "/robots.txt":
		return true
	case stated != "":
		return o.Page == stated
	}
	return s.history.MayRefetch(accountOf(o.Exit).principal, o.Request.Address, o.Page)
}

// countOnceConnected counts the request right before it is written, because the site may get it
// although it is cancelled afterwards.
func (s *Sender) countOnceConnected(a *transport.Attempt, exit *exits.Try, reason Reason) {
	connected := a.Connected
	a.Connected = func() {
		if connected != nil {
			connected()
		}
		exits.FeeOf(exit).Reserve()
		if exit.WasCut() { // another try has connected first, or a Budget is spent
			return
		}

		s.sent[reason].Add(1)
		if reason == First {
			s.checks.earn(accountOf(exit))
		}
		reason = reason.Again() // the transport repeats a request that the site has not processed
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
