package exits

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// reasonToLeave says why the session of the request cannot stay on e. It returns "" if the gateway
// knows of no reason.
func (c *candidates) reasonToLeave(e inventory.Exit) gatewayapi.MoveCause {
	p, id := e.Proxy, e.Vendor
	switch {
	case id != nil && id.IsBroken():
		return gatewayapi.MovedBroken
	case isRefused(c.standing(e)):
		return gatewayapi.MovedRejected
	case !c.isEligible(e, inCooldown):
		return gatewayapi.MovedCooldown
	case p.Removed:
		return gatewayapi.MovedGone
	case p.Spec.Unhealthy:
		return gatewayapi.MovedBroken
	case !c.isEligible(e, outOfService):
		return gatewayapi.MovedDraining
	case id != nil && id.HasExpired(c.now):
		return gatewayapi.MovedExpired
	case !c.isEligible(e, unpaid):
		return gatewayapi.MovedBudget
	case id != nil && id.WasGivenUp():
		return gatewayapi.MovedRejected
	case c.need.Leaving != nil && c.need.Leaving.exit == e && !c.isEligible(e, failed):
		return gatewayapi.MovedBroken
	case !c.isEligible(e, failed|wrongTier) && c.need.Responded:
		return gatewayapi.MovedRejected
	case !c.isEligible(e, failed):
		return gatewayapi.MovedBroken
	}
	return ""
}

// noteReasonToLeave precedes and follows each call for a lease that can move a session.
func (c *chooser) noteReasonToLeave() {
	if s := c.m.inventory.Leases.SessionOf(c.client, c.now); s != nil {
		s.Leaves(c.reasonToLeave(s.Exit))
	}
}

// unseenMove describes the move to l of a session that only other gateways have seen on the named
// proxy, as after a rollout.
func unseenMove(c *candidates, l *inventory.Lease, from string) inventory.Move {
	p := c.m.view.Proxy(from)
	if p == nil { // the usage needs a proxy that exists
		return inventory.Move{From: l.Exit, Cause: gatewayapi.MovedGone}
	}
	return inventory.Move{From: anyExitOf(p), Cause: cmp.Or(c.reasonToLeave(anyExitOf(p)), gatewayapi.MovedOther)}
}

// countMove adds a move to the usage and to the request. Each gateway of a session sees the move,
// but only the one whose call has made it counts it.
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

// Moved returns the cause of the last move that the session has made for the request, or "".
func (s *Search) Moved() gatewayapi.MoveCause { return s.request.moved }

// TellMove returns the cause of a move that the session of t has made, unless its client has been
// told. With isNoticed, the client counts as told from now on. The try can have ended.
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
// whether it is for a page, so only the session's site counts then. A browser's session would
// otherwise move for any advertiser that its proxy forbids.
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

// mayRefuseOldCookies reports whether sign may only mean that the site ties the cookies of t to an
// address that its session or its login has left.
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

// noteServed follows a normal response for the session or the login of t.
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
