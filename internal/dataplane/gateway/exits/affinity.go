package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// Affinity keeps requests without a session on the exit of an earlier one, while that works. Requests share it by its pointer.
type Affinity struct {
	// until is how long a request may wait for the exit. It is zero for a login, which waits like a session.
	until time.Time
	// exit is guarded by the Manager's mutex. If it stops working, the next exit that a request gets replaces it.
	exit exitName
}

// exitName identifies an exit without keeping it in memory.
type exitName struct{ proxy, proxyID, vendor string }

func nameOf(e exit) exitName { return exitName{e.proxy.spec.Name, e.proxy.spec.ID, e.ExitName()} }

// Affinity returns one for the exit of t. Its requests wait for that exit at most until then, or like a session if until is zero.
func (t *Try) Affinity(until time.Time) *Affinity {
	return &Affinity{until: until, exit: exitName{proxy: t.spec.Name, proxyID: t.spec.ID, vendor: t.ExitName()}}
}

// IsLogin reports whether a, which can be nil, is for a login.
func (a *Affinity) IsLogin() bool { return a != nil && a.until.IsZero() }

// SharesExit reports whether a and other name the same exit. Neither may have been given to a request that could move it.
func (a *Affinity) SharesExit(other *Affinity) bool { return a.exit == other.exit }

// following is what a request has last made of its Affinity.
type following struct {
	// exit is the one that the request must use, or zero.
	exit exit
	// lost is the exit of the Affinity if that does not work any more, and otherwise zero.
	lost exitName
}

// find returns the exit with that name, and false if that is gone, or if the vendor no longer keeps it.
func (m *Manager) find(name exitName, now time.Time) (e exit, found bool) {
	e = exit{m.view.picker.instance(name.proxy, name.proxyID), m.vendor.byName[name.vendor]}
	return e, e.proxy != nil && (name.vendor == "" || e.vendor != nil && e.vendor.expires.After(now)) && e.current()
}

// follow uses the exit of the request's Affinity, or waits for it. If it decides nothing, any exit will do.
func (c *chooser) follow() (_ choice, decided bool) {
	r, a := c.r, c.r.query.Affinity
	r.following = following{}
	e, found := r.m.find(a.exit, c.now)
	if !found || !r.mayReturnTo(e, c.now) {
		r.lose(a)
		return choice{}, false
	}
	if !r.mayUseTier(e.proxy.spec.Namespace, e.proxy.tier) || r.hasPassed(e) { // the exit works, and only this URL is tried elsewhere
		return choice{}, false
	}
	closed := e.proxy.closedBudget(r.client.Principal, c.now)
	standing := r.standing(e, c.now)
	pause := r.pauseOf(e.proxy, standing)
	mayWait := a.until.IsZero() || standing.Until.Before(a.until)
	switch {
	case closed != nil && closed.Status(c.now).State == budget.Unfunded:
		return c.unpaid(closed), true
	case closed != nil:
	case standing.Access == blocks.Open && !e.proxy.capped:
		r.following.exit = e
		return useTry(r.begin(e.proxy, nil, c.now)), true
	case r.query.Page.BestEffort, !mayWait:
	case standing.Access == blocks.Open:
		r.following.exit = e
		return choice{action: ask}, true
	case standing.Access == blocks.AwaitsControl:
		return c.awaitCheck(), true
	case standing.Access == blocks.AwaitsTest && !standing.Unusable && standing.Until.Sub(c.now) <= c.forPause(pause):
		return c.awaitPause(pause), true
	}
	r.lose(a)
	return choice{}, false
}

// followWithin keeps a pinned request of the gateway's own on the exit of its Affinity, if p still has that. It reports false if the exit
// is banned or paused.
func (r *request) followWithin(p *proxy, now time.Time) bool {
	e, found := r.m.find(r.query.Affinity.exit, now)
	if !found {
		e = exit{proxy: p}
	}
	r.following = following{exit: e}
	return r.mayReturnTo(e, now) && r.isOpen(e, now)
}

// mayReturnTo reports whether e still works for r, apart from Budgets and the evidence about the site.
func (r *request) mayReturnTo(e exit, now time.Time) bool {
	p, v := e.proxy, r.m.view
	allowed := v.sees(r.client, p) && r.client.wants(p)
	return allowed && p.spec.Available && !r.hasFailed(p) && !v.cooldownFor(r.client, e, r.query.Host, now).Active()
}

func (r *request) lose(a *Affinity) {
	if !r.query.Page.BestEffort {
		r.following.lost = a.exit
	}
}

// moveAffinity makes e the exit of the request's Affinity if that has lost its own, unless another request has been quicker.
func (r *request) moveAffinity(e exit) {
	if a := r.query.Affinity; a != nil && a.exit == r.following.lost {
		a.exit = nameOf(e)
		r.following = following{exit: e}
	}
}
