package inventory

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// LeaseCall is a request for a lease that is on its way to the operator.
type LeaseCall struct {
	Request gatewayapi.LeaseRequest
	Sent    time.Time
	client  *Client
	// session is nil unless the call continues an existing session.
	session *Session
	// notices is how many notices of exits that must not be used again had come from the operator
	// when the call was made (VendorExits.notices).
	notices uint64
}

// pendingMove is a session's move to a lease that could not be accepted, usually because the view did
// not have its proxy yet. The operator announces a move only once.
type pendingMove struct {
	// from is as in gatewayapi.LeaseResponse.MovedFrom.
	from string
	// ends is when the session ends unless it is used.
	ends time.Time
}

// BeginCall begins a lease call, whose request is req with the lifetime and the session of c added.
// Further connections of the session wait for the response until EndCall.
func (all *Leases) BeginCall(c *Client, req *gatewayapi.LeaseRequest, now time.Time) *LeaseCall {
	call := &LeaseCall{Request: *req, Sent: now, client: c, notices: all.vendor.notices}
	call.Request.TTL = gatewayapi.MillisOf(connectionTTL)
	if c.Session != "" {
		call.session = all.SessionOf(c, now)
		all.addSession(c, &call.Request, now)
		all.pendingCalls[c.sessionKey()] = make(chan struct{})
	}
	return call
}

func (all *Leases) addSession(c *Client, req *gatewayapi.LeaseRequest, now time.Time) {
	req.Session = c.Session
	req.Target = c.Target
	req.Strict = c.Strict
	req.TTL = gatewayapi.MillisOf(max(c.TTL, shortestTTL))
	l := all.OfSession(c)
	if l == nil || l.Selector != c.Selector || !l.IsAlive(now) {
		return
	}

	req.Previous = l.Exit.Proxy.Spec.Name
	if e := l.Exit.Vendor; e != nil && e.IsUsable() {
		req.PreviousExit = &gatewayapi.VendorExit{Exit: e.Exit, Left: gatewayapi.MillisOf(e.expires.Sub(now))}
	}
}

// PendingCall returns a channel that is closed once the operator has responded for the session of
// c, or nil if no call for that session is under way.
func (all *Leases) PendingCall(c *Client) <-chan struct{} { return all.pendingCalls[c.sessionKey()] }

// EndCall must follow each BeginCall, whatever the response.
func (all *Leases) EndCall(call *LeaseCall) {
	if c := call.client; c.Session != "" {
		close(all.pendingCalls[c.sessionKey()])
		delete(all.pendingCalls, c.sessionKey())
	}
}

// Accept records the lease that was granted for call. It returns nil if the lease has been retired,
// or if the view does not have its proxy. The Move is zero unless the lease has given a session
// another exit. If an earlier response has announced a move to that lease in vain, Accept adds it to resp.
func (all *Leases) Accept(call *LeaseCall, resp *gatewayapi.LeaseResponse, now time.Time) (_ *Lease, move Move) {
	c, p, l := call.client, all.view.Instance(resp.Name, resp.Proxy), all.byID[resp.ID]
	_, retired := all.retired[resp.ID]
	if retired || resp.Epoch != all.view.epoch || p == nil {
		if l == nil && (retired || c.Session == "") {
			all.release(resp.ID)
		}
		if resp.MovedFrom != "" {
			all.pendingMoves[resp.ID] = pendingMove{from: resp.MovedFrom, ends: now.Add(call.Request.TTL.Duration())}
		}
		return nil, Move{}
	}

	if pending, found := all.pendingMoves[resp.ID]; found {
		delete(all.pendingMoves, resp.ID)
		resp.MovedFrom, resp.Resumed = pending.from, false
	}

	if l == nil {
		l = &Lease{ID: resp.ID}
		all.byID[l.ID] = l
	}

	l.Exit.Proxy = p
	if resp.Exit != nil && l.Exit.Vendor == nil {
		l.Exit.Vendor = all.vendor.useGranted(resp.Exit, p, c.Principal, now)
	}

	// The operator's notice that the exit is spent can have arrived before this response.
	l.doubted = l.Exit.Vendor != nil && call.notices != all.vendor.notices
	if c.Session != "" {
		move = all.continueSession(l, call, resp.Target)
		all.joinSession(l, c, now)
	}
	all.grant(l, call.Sent, call.Request.TTL, resp.Valid, now)
	return l, move
}
