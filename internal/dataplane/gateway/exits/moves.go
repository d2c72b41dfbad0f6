package exits

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

// reasonToLeave says why the session of the request cannot stay on e. It returns "" if the gateway
// knows of no reason.
func (c *candidates) reasonToLeave(e inventory.Exit) gatewayapi.MoveCause {
	p, id := e.Proxy, e.Vendor
	switch {
	case id != nil && id.IsBroken():
		return gatewayapi.MovedBroken
	case !c.isOpen(e, refusedBySite):
		return gatewayapi.MovedRejected
	case !c.isOpen(e, inCooldown):
		return gatewayapi.MovedCooldown
	case p.Removed:
		return gatewayapi.MovedGone
	case p.Spec.Unhealthy:
		return gatewayapi.MovedBroken
	case !c.isOpen(e, outOfService):
		return gatewayapi.MovedDraining
	case id != nil && id.HasExpired(c.now):
		return gatewayapi.MovedExpired
	case !c.isOpen(e, unpaid):
		return gatewayapi.MovedBudget
	case id != nil && id.WasGivenUp():
		return gatewayapi.MovedRejected
	case c.request.leaving != nil && c.request.leaving.exit == e && !c.isOpen(e, failed):
		return gatewayapi.MovedBroken
	case !c.isOpen(e, failed|wrongTier) && c.need.Responded:
		return gatewayapi.MovedRejected
	case !c.isOpen(e, failed):
		return gatewayapi.MovedBroken
	}
	return ""
}

// noteReasonToLeave records why the request's session must leave its exit, if there is a reason. It
// is called before and after each lease call that can move a session.
func (c *chooser) noteReasonToLeave() {
	if s := c.m.inventory.Leases.SessionOf(c.client, c.now); s != nil {
		s.Leaves(c.reasonToLeave(s.Exit))
	}
}

// unseenMove describes a session's move from the named proxy to the lease l, when only other
// gateways have seen the session on that proxy. This happens after a rollout, for example.
func unseenMove(c *candidates, l *inventory.Lease, from string) inventory.Move {
	p := c.m.view.Proxy(from)
	if p == nil { // the usage statistics need a proxy that exists
		return inventory.Move{From: l.Exit, Cause: gatewayapi.MovedGone}
	}
	return inventory.Move{From: anyExitOf(p), Cause: cmp.Or(c.reasonToLeave(anyExitOf(p)), gatewayapi.MovedOther)}
}

// countMove records a session's move in the request and in the usage statistics. Every gateway that
// serves the session sees the move, but only the gateway whose lease call has made the move counts
// it in the statistics.
func (c *chooser) countMove(move inventory.Move, resp *gatewayapi.LeaseResponse) {
	if move.Cause == "" {
		return
	}

	c.request.moved = move.Cause
	if left := move.From.Proxy.Spec; !resp.Resumed {
		key := accounting.Key{
			Proxy:     left.Name,
			Group:     left.GroupKey,
			Principal: c.client.Principal,
			Target:    c.request.Host,
		}
		c.m.o.Usage.AddSessionMove(key, move.Cause)
	}
}

// Moved returns why the session last changed its exit during this request, or "" if it has not.
func (s *Search) Moved() gatewayapi.MoveCause { return s.request.moved }

// TellMove returns why the session of t last moved to another exit, or "" if the client has already been
// told of that move. If isNoticed is true, the client counts as told from now on. t may have ended.
func TellMove(t *Try, isNoticed bool) gatewayapi.MoveCause {
	s := t.session
	if s == nil {
		return ""
	}

	t.m.mu.Lock()
	defer t.m.mu.Unlock()

	cause := s.Untold()
	if isNoticed {
		s.Told()
	}
	return cause
}

// isOutsideSession reports whether the host of t is not the session's own. A tunnel does not show
// whether it is for a page, so for a tunnel only the session's site counts as its own. A browser's
// session would otherwise move for any advertiser that its proxy forbids.
func isOutsideSession(t *Try) bool {
	switch s := t.session; {
	case s == nil:
		return false
	case t.purpose == forInspection:
		return t.request().Page.BestEffort
	default:
		return !site.CanShareCookies(t.subject.Host, s.Site)
	}
}

// mayRefuseOldCookies reports whether a rejection of that kind may only mean that the site ties the
// request's cookies to an earlier address, from which the session or the login has since moved.
func mayRefuseOldCookies(t *Try, sign site.Sign) bool {
	r, s := t.request(), t.session
	if !r.Page.HasCookies || sign.Outcome != site.Refused || sign.HasRetryAfter {
		return false
	}
	if s != nil {
		return s.HasCookiesInDoubt()
	}
	return r.Affinity.IsLogin() && r.Affinity.cookiesInDoubt
}

// noteServed records that the site has given t a normal response. It updates the state of the
// request's session, or of the Affinity that keeps its login to the site on one exit.
func noteServed(t *Try, response *site.Summary) {
	r := t.request()
	provesCookies := r.Page.HasCookies && response.Grade == site.Served && !response.Static && !r.Page.BestEffort
	if s := t.session; s != nil {
		s.Served(t.exit, provesCookies)
	}
	if provesCookies && r.Affinity.IsLogin() && r.Affinity.exit == nameOf(t.exit) {
		r.Affinity.cookiesInDoubt = false
	}
}
