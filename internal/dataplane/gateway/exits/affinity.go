package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// Affinity keeps requests without a session on the exit of an earlier request, while that exit
// works. Several requests share one Affinity through a pointer.
type Affinity struct {
	// until is the latest time until which a request may wait for the exit. It is zero for the
	// Affinity of a login, whose requests wait as those of a session do.
	until time.Time
	// exit names the exit that the requests should use, and is guarded by the Manager's mutex. If
	// the exit stops working, the next exit that a request gets replaces it.
	exit exitName
	// cookiesInDoubt says that the Affinity has moved to another exit, and that no request with
	// cookies has got a page since. It is guarded by the Manager's mutex.
	cookiesInDoubt bool
}

// Ref refers to an exit without keeping it in memory. Equal values are the same exit, and the zero
// value is none.
type Ref struct {
	name exitName
	Tier policy.Tier
}

// exitName identifies an exit without keeping it in memory.
type exitName struct{ proxy, proxyID, vendor string }

func nameOf(e inventory.Exit) exitName {
	return exitName{e.Proxy.Spec.Name, e.Proxy.Spec.ID, e.VendorName()}
}

// Ref returns the exit of t.
func (t *Try) Ref() Ref {
	return Ref{name: exitName{proxy: t.spec.Name, proxyID: t.spec.ID, vendor: t.ExitName()}, Tier: t.spec.Tier}
}

// Affinity returns an Affinity for the exit r. Its requests wait for that exit no later than until.
// If until is zero, they wait as the requests of a session do.
func (r Ref) Affinity(until time.Time) *Affinity { return &Affinity{until: until, exit: r.name} }

// IsLogin reports whether a keeps a client that has logged in to a site on one exit. a can be nil.
func (a *Affinity) IsLogin() bool { return a != nil && a.until.IsZero() }

// SharesExit reports whether a and other name the same exit. Neither Affinity may have been given
// to a request that could change its exit.
func (a *Affinity) SharesExit(other *Affinity) bool { return a.exit == other.exit }

// affinityResult records how the last choice of an exit has dealt with the request's Affinity.
type affinityResult struct {
	// exit is the exit that the request must use, or zero.
	exit inventory.Exit
	// lost is the exit that the request's Affinity names, if that exit does not work any more.
	// Otherwise it is zero.
	lost exitName
}

// find returns the exit with that name. It reports false if the proxy is gone, or if the vendor no
// longer keeps the exit.
func (c *chooser) find(name exitName) (e inventory.Exit, found bool) {
	e = inventory.Exit{
		Proxy:  c.m.view.Instance(name.proxy, name.proxyID),
		Vendor: c.m.inventory.Vendor.Find(name.vendor),
	}
	hasLostID := name.vendor != "" && (e.Vendor == nil || e.Vendor.HasExpired(c.now))
	return e, e.Proxy != nil && !hasLostID && e.IsCurrent()
}

// affinity returns the Affinity whose exit the next try must use, or nil.
func (c *chooser) affinity() *Affinity {
	if c.need.Returns {
		return c.request.LastExit.Affinity(c.now)
	}
	return c.request.Affinity
}

// follow chooses to use the exit of a, or to wait for that exit. If decided is false, the request
// may use any exit.
func (c *chooser) follow(a *Affinity) (_ choice, decided bool) {
	c.following = affinityResult{}
	e, found := c.find(a.exit)
	if !found || !c.isOpen(e, forReturn) {
		c.lose(a)
		return choice{}, false
	}
	if !c.isOpen(e, wrongTier|tooCostly|passed|passedID) { // the exit works, and only this URL is tried elsewhere
		return choice{}, false
	}

	closed := e.Proxy.ClosedBudget(c.client.Payer(), c.now)
	s := c.standing(e, heldBack, forTry)
	pause := c.pauseOf(e.Proxy, s)
	mayWait := a.until.IsZero() || s.until.Before(a.until)
	switch {
	case closed != nil && closed.Status(c.now).State == budget.Unfunded:
		return c.awaitBudget(closed), true
	case closed != nil:
	case s.access == open && !e.Proxy.Capped:
		c.following.exit = e
		return useTry(c.begin(e.Proxy, nil)), true
	case c.request.Page.BestEffort, !mayWait:
	case s.access == open:
		c.following.exit = e
		return choice{action: ask}, true
	case s.obstacle == checking:
		return c.awaitCheck(), true
	case s.obstacle == paused && !s.neverWorked && !s.until.After(c.forPause(pause)):
		return c.awaitPause(pause), true
	}

	c.lose(a)
	return choice{}, false
}

// followWithin is for a request of the gateway's own that is pinned to the proxy p. It keeps the
// request on the exit of its Affinity, if p still has that exit. It reports false if the exit is
// banned or paused.
func (c *chooser) followWithin(p *inventory.Proxy) bool {
	e, found := c.find(c.request.Affinity.exit)
	if !found {
		e = anyExitOf(p)
	}
	c.following = affinityResult{exit: e}
	return c.isOpen(e, forReturn|heldBack)
}

func (c *chooser) lose(a *Affinity) {
	if !c.request.Page.BestEffort {
		c.following.lost = a.exit
	}
}

// moveAffinity makes e the exit of the request's Affinity if the Affinity has lost its own exit,
// unless another request has already replaced the lost exit.
func (c *chooser) moveAffinity(e inventory.Exit) {
	if a := c.request.Affinity; a != nil && a.exit == c.following.lost {
		a.cookiesInDoubt = a.cookiesInDoubt || a.exit != nameOf(e)
		a.exit = nameOf(e)
		c.following = affinityResult{exit: e}
	}
}
