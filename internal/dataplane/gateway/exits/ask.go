package exits

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// heldBackQueueWait bounds a request's time in the operator's queue for leases while the gateway
// itself excludes some exits, for example because of a pause. The operator cannot see when those
// exits become usable again.
const heldBackQueueWait = time.Second

// leaseCall is a request for a lease that is on its way to the operator.
type leaseCall struct {
	*inventory.LeaseCall
	// changed is closed with the first change of the view after the call was made.
	changed <-chan struct{}
	// budgeted says that the lease request excludes the proxies that some Budget covers.
	budgeted bool
}

// mayQueue reports whether the request may wait in the operator's queue. Otherwise it waits in the
// gateway.
func (c *chooser) mayQueue() bool {
	return c.m.queued.HasRoom(c.client.Principal, operatorclient.MaxQueued, c.m.Shared())
}

// prepareCall builds the request for a lease. It takes a slot in the operator's queue if the request may
// wait and a slot is free, and makes other connections of the session wait for the response. The method
// settle undoes both. avoid names further proxies that the operator must not choose.
func (c *chooser) prepareCall(login *gatewayapi.Principal, avoid []string) *leaseCall {
	client, left := c.client, c.left()
	budgets := c.m.o.Budgets.Bars(client.Payer(), c.now)
	req := gatewayapi.LeaseRequest{
		Principal: *login, Filter: client.Filter, Host: c.request.Host,
		Avoid: slices.Concat(avoid, c.failedProxies()), Bars: append(budgets, c.tierBars()...),
		PerRequest: asksForPerRequest(&c.candidates),
	}
	if !c.inSession() {
		req.Avoid = append(req.Avoid, c.passedProxies()...)
	}
	if len(avoid) > 0 || len(budgets) > 0 {
		left = min(left, heldBackQueueWait)
	}

	if left > 0 && client.Pin == "" && c.mayQueue() {
		c.m.queued.Add(client.Principal, 1)
		req.Wait = gatewayapi.MillisOf(left) + 1
		req.WaitForOther = c.inspected()
	}

	if client.Pin != "" { // without a host, no site's cooldown applies
		req.Host = ""
		req.MoveTo = client.Pin
	}

	if p := cmp.Or(c.following.exit.Proxy, c.favorite.Proxy); p != nil {
		req.MoveTo = p.Spec.Name
	}
	if c.inSession() {
		c.noteReasonToLeave()
		req.PassOver = poorExits(&c.candidates)
		req.AnyCountry = c.mayLeaveCountry()
	}

	if t := c.request.successor; t != nil && c.inSession() {
		req.MoveTo = t.spec.Name
		if t.lease != nil {
			req.Replaces = t.lease.ID
		}
	}

	return &leaseCall{
		LeaseCall: c.m.inventory.Leases.BeginCall(client, &req, c.now),
		changed:   c.m.waiting.changed,
		budgeted:  len(budgets) > 0,
	}
}

// tierBars returns the tiers and namespaces that the operator must exclude for the request (the
// obstacle wrongTier). It leaves out the maxTier of Sites, which the operator knows itself.
func (c *chooser) tierBars() (bars []policy.Bar) {
	if floor := c.need.Tiers.Floor; floor > 0 {
		bars = append(bars, policy.Bar{Tiers: policy.Below(floor)})
	}
	if dearer := c.need.Tiers.Dearer; dearer != 0 {
		bars = append(bars, policy.Bar{Tiers: dearer})
	}

	for _, namespace := range c.request.Barred {
		bars = append(bars, policy.Bar{Namespace: namespace, Tiers: policy.AllTiers})
	}
	return bars
}

// ask sends call to the operator, and returns what the request does next. The returned action is
// never ask.
func (s *Search) ask(ctx context.Context, call *leaseCall) choice {
	resp, err := s.send(ctx, call)
	if call.Request.Wait > 0 {
		s.noteWait(LeasePending, call.Sent)
	}
	c := s.lock()
	defer s.unlock()
	c.asked = true
	return c.settle(call, resp, err)
}

// send makes the lease call. If the client leaves, send cancels the call, which removes it from the
// operator's queue.
func (s *Search) send(ctx context.Context, call *leaseCall) (*gatewayapi.LeaseResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	m, peer, received := s.m, s.request.Peer, s.request.Received
	queued, latest := call.Request.Wait > 0, call.Sent.Add(inventory.LongestCall)
	go func() {
		defer cancel()
		for timing.Wait(ctx, m.o.Clock, nil, latest) && !peer.Left() {
			if queued && m.delaysStop(received) {
				return
			}
		}
	}()
	return m.o.Lease(ctx, &call.Request)
}

// settle ends a lease call, and turns the operator's response or err into the request's next action.
func (c *chooser) settle(call *leaseCall, resp *gatewayapi.LeaseResponse, err error) choice {
	if call.Request.Wait > 0 {
		c.m.queued.Add(c.client.Principal, -1)
	}
	c.m.inventory.Leases.EndCall(call.LeaseCall)

	switch {
	case errors.Is(err, context.Canceled):
		return refuse(NothingFree)
	case err != nil && c.inSession():
		if resumed := c.resume(false); resumed.action != ask {
			return resumed
		}
		return c.withoutOperator(call.changed)
	case err != nil:
		return c.withoutOperator(call.changed)
	case resp.Refusal == "":
		return c.granted(call, resp)
	case resp.Refusal == gatewayapi.NothingMatches:
		return c.nothingMatches(call, resp.CountryHint)
	case resp.Refusal == gatewayapi.NothingFree:
		return c.waitFor(call.changed, NothingFree)
	}
	return refuse(cmp.Or(operatorReasons[resp.Refusal], NothingFree)) // only a newer operator has other refusals
}

func (c *chooser) granted(call *leaseCall, resp *gatewayapi.LeaseResponse) choice {
	leases, followed := c.m.inventory.Leases, c.following.exit.Proxy
	c.noteReasonToLeave()
	l, move := leases.Accept(call.LeaseCall, resp, c.now)
	if l != nil && move.Cause == "" && resp.MovedFrom != "" {
		move = unseenMove(&c.candidates, l, resp.MovedFrom)
		l.Session.HasMoved(move.Cause)
	}

	c.countMove(move, resp)
	switch {
	case l == nil:
	case !c.mayUseLease(l), followed != nil && followed != l.Exit.Proxy:
		// Either the lease is unusable, or the proxy that the request must stay on is full and the
		// lease is for another proxy.
		leases.DropIfUnused(l)
	default:
		surveyed := c.metHeldBackExit
		if used := c.useLease(l); used.action != ask {
			return used
		}
		if !surveyed { // the next lease request will exclude the exits that are held back
			atOnce := make(chan struct{})
			close(atOnce)
			return c.waitFor(atOnce, LeasePending)
		}
	}

	// The operator's ledger is ahead of the gateway's view or behind it, so wait for the update
	// that is on its way.
	return c.waitFor(call.changed, LeasePending)
}
