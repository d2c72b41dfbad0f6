package exits

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// session resumes the session, or waits for another of its connections that is asking the operator
// already. That wait is worthwhile even if the client has set wait=0.
func (c *chooser) session() choice {
	resumed := c.resume(c.m.view.IsConnected())
	if pending := c.m.inventory.Leases.PendingCall(c.client); resumed.action == ask && pending != nil {
		return waitFor(pending, callTimeout, because(NothingFree))
	}
	return resumed
}

// resume uses the cached lease of the session. mayAsk says that the operator could confirm the
// lease first.
func (c *chooser) resume(mayAsk bool) choice {
	leases := c.m.inventory.Leases
	l := leases.OfSession(c.client)
	if l == nil && leases.SessionsOf(c.client.Principal) >= c.m.o.MaxSessions {
		return rejectWith(because(TooManySessions))
	}
	if l == nil || !l.IsAlive(c.now) {
		return choice{action: ask}
	}

	p := l.Exit.Proxy
	closed := p.ClosedBudget(c.client.Principal, c.now)
	switch {
	case closed != nil && (c.client.Strict || closed.Status(c.now).State == budget.Unfunded):
		// the session stays on its proxy
		return c.awaitBudget(closed)
	case slices.Contains(c.request.Barred, p.Spec.Namespace): // one refused URL is no reason to move
		return rejectWith(because(Barred))
	case c.eligible(l.Exit, outOfService|tooCostly) == tooCostly: // one tunnel is no reason to move
		return rejectWith(because(PricedPerRequest))
	case c.mustNotMove(p):
		return rejectWith(because(NothingFree))
	case mayAsk && l.NeedsConfirmation(c.now):
	case l.Selector != c.client.Selector:
		return rejectWith(because(SessionMismatch))
	case c.mayUseLease(l):
		l.SetTTL(c.client.TTL)
		return c.useLease(l)
	}
	return choice{action: ask}
}

// mustNotMove reports whether the request is best effort, and would move its session away from p
// only because p cannot be used for the request's own host.
func (c *chooser) mustNotMove(p *inventory.Proxy) bool {
	if !c.request.Page.BestEffort {
		return false
	}
	worksForOtherHosts := c.isEligible(anyExitOf(p), outOfService) && !c.m.view.CooldownOf(p, "", c.now).Active()
	return worksForOtherHosts && !c.isEligible(anyExitOf(p), wrongTier|inCooldown)
}

// mayUseLease reports whether l is valid and its exit is eligible. The exit can still be held back.
func (c *candidates) mayUseLease(l *inventory.Lease) bool {
	hasOutdatedID := c.inSession() && !l.Exit.IsCurrent()
	return !l.HasExpired(c.now) && !hasOutdatedID && c.isEligible(l.Exit, forLease)
}

// useLease starts a try under l, unless its exit is held back for an inspected request.
func (c *chooser) useLease(l *inventory.Lease) choice {
	switch standing := c.standing(l.Exit); {
	case standing.Access == blocks.Open:
		return useTry(c.begin(l.Exit.Proxy, l))
	case !c.inSession(), isRefused(standing):
		c.m.inventory.Leases.DropIfUnused(l)
		return choice{action: ask}
	case standing.Access == blocks.AwaitsControl:
		return c.awaitCheck()
	default:
		return c.awaitPause(c.pauseOf(l.Exit.Proxy, standing))
	}
}
