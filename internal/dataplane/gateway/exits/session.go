package exits

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// session lets the request use the cached lease of its session, or makes it wait for another
// connection of the session that is already asking the operator for a lease. That wait is
// worthwhile even if the client has set wait=0.
func (c *chooser) session() choice {
	resumed := c.resume(c.m.view.IsConnected())
	if pending := c.m.inventory.Leases.PendingCall(c.client); resumed.action == ask && pending != nil {
		return c.waitFor(pending, LeasePending)
	}
	return resumed
}

// resume lets the request use the cached lease of its session, if possible. mayAsk says that the
// operator can be asked first whether the lease is still valid.
func (c *chooser) resume(mayAsk bool) choice {
	leases := c.m.inventory.Leases
	l := leases.OfSession(c.client)
	if l == nil && leases.SessionsOf(c.client.Principal) >= c.m.o.MaxSessions {
		return refuse(TooManySessions)
	}
	if l == nil || !l.IsAlive(c.now) {
		return choice{action: ask}
	}

	p := l.Exit.Proxy
	closed := p.ClosedBudget(c.client.Payer(), c.now)
	switch {
	case closed != nil && (c.client.Strict || closed.Status(c.now).State == budget.Unfunded):
		// the session stays on its proxy
		return c.awaitBudget(closed)
	case slices.Contains(c.request.Barred, p.Spec.Namespace): // one refused URL must not move the session
		return refuse(Barred)
	case c.firstObstacle(l.Exit, outOfService|tooCostly) == tooCostly: // one tunnel must not move the session
		return refuse(PricedPerRequest)
	case c.mustNotMove(p):
		return refuse(NothingFree)
	case mayAsk && l.NeedsConfirmation(c.now):
	case l.Selector != c.client.Selector:
		return refuse(SessionMismatch)
	case c.mayUseLease(l):
		l.SetTTL(c.client.TTL)
		return c.useLease(l)
	}
	return choice{action: ask}
}

// mustNotMove reports whether the request is best effort (Page.BestEffort), and would move its
// session away from p although p is unusable only for this request's host.
func (c *chooser) mustNotMove(p *inventory.Proxy) bool {
	if !c.request.Page.BestEffort {
		return false
	}
	worksForOtherHosts := c.isOpen(anyExitOf(p), outOfService) && !c.m.view.CooldownOf(p, "", c.now).Active()
	return worksForOtherHosts && !c.isOpen(anyExitOf(p), wrongTier|inCooldown)
}

// mayUseLease reports whether l is valid and the request may use its exit. The exit can still be
// held back for the site, for example by a pause, a block or a pending check.
func (c *candidates) mayUseLease(l *inventory.Lease) bool {
	hasOutdatedID := c.inSession() && !l.Exit.IsCurrent()
	return !l.HasExpired(c.now) && !hasOutdatedID && c.isOpen(l.Exit, forLease)
}

// useLease starts a try under l, unless the request is inspected and the exit of l is held back for
// its site, for example by a pause, a block or a pending check.
func (c *chooser) useLease(l *inventory.Lease) choice {
	switch s := c.standing(l.Exit, heldBack, forTry); {
	case s.access == open:
		return useTry(c.begin(l.Exit.Proxy, l))
	case !c.inSession(), s.obstacle&refusedBySite != 0:
		c.m.inventory.Leases.DropIfUnused(l)
		return choice{action: ask}
	case s.obstacle == checking:
		return c.awaitCheck()
	default:
		return c.awaitPause(c.pauseOf(l.Exit.Proxy, s))
	}
}
