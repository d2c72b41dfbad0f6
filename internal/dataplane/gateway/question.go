package gateway

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// maxQueued bounds the requests that wait in the operator's queue, where each takes a connection. Further ones wait here.
const maxQueued = 256

// question is a request for a lease that is on its way to the operator.
type question struct {
	request gatewayapi.LeaseRequest
	sent    time.Time
	// changed is closed with the first change of the view after it was made.
	changed <-chan struct{}
	// notices is vendorExits.notices at that time.
	notices uint64
	// budgeted says that the request leaves out the proxies of some Budget.
	budgeted bool
}

func (g *Gateway) mayQueueLocked(c *client) bool {
	return g.queued.HasRoom(c.principal, maxQueued, g.shared)
}

// questionLocked prepares the request for a lease for r. It takes a slot of the operator's queue if r may wait and one is free, and makes
// other connections of the session wait for the response. avoid names further proxies to leave out.
func (g *Gateway) questionLocked(r *route, login *gatewayapi.Principal, avoid []string, left time.Duration, now time.Time) *question {
	bars := g.budgetBarsLocked(r.principal, now)
	budgeted := len(bars) > 0
	if r.floor > 0 {
		bars = append(bars, policy.Bar{Tiers: policy.Below(r.floor)})
	}
	if len(avoid) > 0 || budgeted {
		left = min(left, hinderedWait)
	}
	avoid = append(avoid, r.tried...)
	if r.page != nil && r.session == "" {
		avoid = append(avoid, r.page.passed...)
	}
	req := gatewayapi.LeaseRequest{Principal: *login, Filter: r.filter, Host: r.host, Avoid: avoid, Bars: bars, TTL: gatewayapi.MillisOf(connectionTTL)}
	if left > 0 && r.pin == "" && g.mayQueueLocked(r.client) {
		g.queued.Add(r.principal, 1)
		req.Wait = gatewayapi.MillisOf(left) + 1
		req.WaitForOther = r.page != nil
	}
	if r.pin != "" { // without a host, no site's cooldown applies
		req.Host = ""
		req.MoveTo = r.pin
	}
	if r.session != "" {
		req.Session = r.session
		req.Target = r.target
		req.Strict = r.strict
		req.TTL = gatewayapi.MillisOf(max(r.ttl, shortestTTL))
		if h := g.sessions[r.sessionKey()]; h != nil && h.selector == r.selector && h.alive(now) {
			req.Previous = h.proxy.spec.Name
			if e := h.exit; e != nil && !e.spent {
				req.PreviousExit = &gatewayapi.VendorExit{Exit: e.Exit, Left: gatewayapi.MillisOf(e.expires.Sub(now))}
			}
		}
		if t := r.scouted; t != nil {
			req.MoveTo = t.spec.Name
			if t.hold != nil {
				req.Replaces = t.hold.id
			}
		}
		g.binding[r.sessionKey()] = make(chan struct{})
	}
	return &question{request: req, sent: now, changed: g.changed, notices: g.exits.notices, budgeted: budgeted}
}

// put sends q to the operator. It leaves the operator's queue if the client leaves.
func (r *route) put(ctx context.Context, q *question) (*gatewayapi.LeaseResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	from, ticker := r.from, r.g.o.Clock.NewTicker(recheck)
	defer ticker.Stop()
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C():
				if from.Left() {
					cancel()
				}
			}
		}
	}()
	return r.g.operator.lease(ctx, &q.request)
}

// settle undoes what questionLocked has reserved, and turns the operator's response or err into a choice, which is never to ask.
func (g *Gateway) settle(r *route, q *question, resp *gatewayapi.LeaseResponse, err error, deadline time.Time) choice {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	if q.request.Wait > 0 {
		g.queued.Add(r.principal, -1)
	}
	if r.session != "" {
		close(g.binding[r.sessionKey()])
		delete(g.binding, r.sessionKey())
	}
	if errors.Is(err, context.Canceled) {
		return rejectWith(nothingFree)
	}
	if err != nil {
		if r.session != "" {
			if c := g.resumeLocked(r, true, deadline.Sub(now), now); c.action != ask {
				return c
			}
		}
		return g.aloneLocked(r, q.changed, now)
	}
	switch resp.Refusal {
	case "":
		if h := g.acceptLocked(r, q, resp, now); h != nil {
			surveyed := r.page != nil && r.page.hindered
			if c := g.useLeaseLocked(r, h, deadline.Sub(now), now); c.action != ask {
				return c
			}
			if !surveyed { // the next question names the exits that are held back
				return again
			}
		}
		// The ledger is ahead of the view, or behind it, and the update is on its way.
		return waitFor(q.changed, callTimeout, nothingFree)
	case gatewayapi.NothingMatches:
		return g.nothingMatchesLocked(r, q, now)
	case gatewayapi.NothingFree:
		return waitFor(q.changed, 0, nothingFree)
	default:
		return rejectWith(cmp.Or(refusals[resp.Refusal], nothingFree)) // a newer operator can have further refusals
	}
}
