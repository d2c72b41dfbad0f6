package exits

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// hinderedWait bounds the time in the operator's queue while some exits are held back, because the operator cannot see them return.
const hinderedWait = time.Second

// leaseCall is a request for a lease that is on its way to the operator.
type leaseCall struct {
	request gatewayapi.LeaseRequest
	sent    time.Time
	// changed is closed with the first change of the view after it was made.
	changed <-chan struct{}
	// notices is vendorExits.notices at that time.
	notices uint64
	// budgeted says that the request leaves out the proxies of some Budget.
	budgeted bool
}

// mayQueue reports whether the request may wait in the operator's queue. Otherwise it waits here.
func (c *chooser) mayQueue() bool {
	return c.r.m.queued.HasRoom(c.r.client.Principal, operatorclient.MaxQueued, c.r.m.Shared())
}

// prepareCall takes a slot of the operator's queue if the request may wait and one is free, and makes other connections of the session
// wait for the response. settle undoes that. avoid names further proxies to leave out.
func (c *chooser) prepareCall(login *gatewayapi.Principal, avoid []string) *leaseCall {
	r, m, client, left := c.r, c.r.m, c.r.client, c.left()
	bars := m.o.Budgets.Bars(client.Principal, c.now)
	budgeted := len(bars) > 0
	if r.floor > 0 {
		bars = append(bars, policy.Bar{Tiers: policy.Below(r.floor)})
	}
	if r.dearer != 0 {
		bars = append(bars, policy.Bar{Tiers: r.dearer})
	}
	for _, namespace := range r.query.Barred {
		bars = append(bars, policy.Bar{Namespace: namespace, Tiers: policy.AllTiers})
	}
	if len(avoid) > 0 || budgeted {
		left = min(left, hinderedWait)
	}
	avoid = slices.Concat(avoid, r.failed.proxies)
	if r.inspected() && client.Session == "" {
		avoid = append(avoid, r.passed.proxies...)
	}
	req := gatewayapi.LeaseRequest{
		Principal: *login, Filter: client.Filter, Host: r.query.Host, Avoid: avoid, Bars: bars, TTL: gatewayapi.MillisOf(connectionTTL),
	}
	if left > 0 && client.Pin == "" && c.mayQueue() {
		m.queued.Add(client.Principal, 1)
		req.Wait = gatewayapi.MillisOf(left) + 1
		req.WaitForOther = r.inspected()
	}
	if client.Pin != "" { // without a host, no site's cooldown applies
		req.Host = ""
		req.MoveTo = client.Pin
	}
	if p := r.following.exit.proxy; p != nil {
		req.MoveTo = p.spec.Name
	}
	if client.Session != "" {
		c.addSession(&req)
		m.leases.binding[client.sessionKey()] = make(chan struct{})
	}
	return &leaseCall{request: req, sent: c.now, changed: c.v.changed, notices: m.vendor.notices, budgeted: budgeted}
}

func (c *chooser) addSession(req *gatewayapi.LeaseRequest) {
	client := c.r.client
	req.Session = client.Session
	req.Target = client.Target
	req.Strict = client.Strict
	req.TTL = gatewayapi.MillisOf(max(client.TTL, shortestTTL))
	if l := c.r.m.leases.sessions[client.sessionKey()]; l != nil && l.selector == client.Selector && l.alive(c.now) {
		req.Previous = l.proxy.spec.Name
		if e := l.vendor; e != nil && e.state == usable {
			req.PreviousExit = &gatewayapi.VendorExit{Exit: e.Exit, Left: gatewayapi.MillisOf(e.expires.Sub(c.now))}
		}
	}
	if t := c.r.successor; t != nil {
		req.MoveTo = t.spec.Name
		if t.lease != nil {
			req.Replaces = t.lease.id
		}
	}
}

// ask sends call to the operator, and returns a choice that is never to ask.
func (s *Search) ask(ctx context.Context, c *chooser, call *leaseCall) choice {
	resp, err := s.send(ctx, call)
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	c.now = s.m.o.Clock.Now()
	c.asked = true
	return c.settle(call, resp, err)
}

// send leaves the operator's queue if the client leaves.
func (s *Search) send(ctx context.Context, call *leaseCall) (*gatewayapi.LeaseResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	clock, peer := s.m.o.Clock, s.query.Peer
	m, received, queued := s.m, s.query.Received, call.request.Wait > 0
	go func() {
		defer cancel()
		for timing.Wait(ctx, clock, nil, call.sent.Add(longestCall)) && !peer.Left() {
			if queued && m.delaysStop(received) {
				return
			}
		}
	}()
	return s.m.o.Lease(ctx, &call.request)
}

// settle turns the operator's response or err into a choice.
func (c *chooser) settle(call *leaseCall, resp *gatewayapi.LeaseResponse, err error) choice {
	m, client := c.r.m, c.r.client
	if call.request.Wait > 0 {
		m.queued.Add(client.Principal, -1)
	}
	if client.Session != "" {
		close(m.leases.binding[client.sessionKey()])
		delete(m.leases.binding, client.sessionKey())
	}
	switch {
	case errors.Is(err, context.Canceled):
		return rejectWith(because(NothingFree))
	case err != nil && client.Session != "":
		if resumed := c.resume(false); resumed.action != ask {
			return resumed
		}
		return c.alone(call.changed)
	case err != nil:
		return c.alone(call.changed)
	case resp.Refusal == "":
		return c.granted(call, resp)
	case resp.Refusal == gatewayapi.NothingMatches:
		return c.nothingMatches(call)
	case resp.Refusal == gatewayapi.NothingFree:
		return waitFor(call.changed, 0, because(NothingFree))
	}
	return rejectWith(because(operatorReasons[resp.Refusal]))
}

func (c *chooser) granted(call *leaseCall, resp *gatewayapi.LeaseResponse) choice {
	r := c.r
	switch l := r.m.leases.accept(c.v, r.client, call, resp, c.now); {
	case l == nil:
	case !r.mayUse(l, c.now), r.following.exit.proxy != nil && r.following.exit.proxy != l.proxy: // the proxy that it follows is full
		r.m.leases.dropIfUnused(l)
	default:
		surveyed := r.inspected() && r.hindered
		if used := c.useLease(l); used.action != ask {
			return used
		}
		if !surveyed { // the next call names the exits that are held back
			return again
		}
	}
	// The ledger is ahead of the view, or behind it, and the update is on its way.
	return waitFor(call.changed, callTimeout, because(NothingFree))
}
