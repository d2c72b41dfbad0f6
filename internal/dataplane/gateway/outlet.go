package gateway

import (
	"container/list"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/rotating"
)

// maxTraces bounds the sites and the kinds of idle connection that an exit cleans up after itself. Further ones expire by themselves.
const maxTraces = 8

// outlet is where a request leaves: a proxy and, if that rotates, one of its exits.
type outlet struct {
	proxy *proxy
	exit  *vendorExit
}

// id is equal for outlets that a site cannot tell apart.
func (o outlet) id() string {
	if o.exit != nil {
		return o.exit.Name
	}
	return o.proxy.spec.ID
}

// current reports whether o fits its proxy, which may have begun or ceased to rotate, or changed the form of its IDs.
func (o outlet) current() bool {
	if o.exit == nil {
		return o.proxy.spec.Rotating == nil
	}
	return o.proxy.spec.Rotating.Has(o.exit.Exit)
}

// vendorExit is one exit of a rotating proxy. A session gets its exit from the operator, and the gateway makes all others. The gateway's
// mutex guards it.
type vendorExit struct {
	rotating.Exit
	proxy     *proxy
	principal string
	// host is the one that the exit was made for, or empty if it is a session's.
	host    string
	expires time.Time
	// users counts the tries and leases that have the exit.
	users int
	// spent says that it must not be used again, and banned that its connections must be closed at once.
	spent, banned bool
	// shelf is where the exit waits for another inspected request. It is zero if the exit is not reused, and idle is nil while it is in use.
	shelf shelfKey
	idle  *list.Element
	// sites have evidence about the exit, and poolKeys may have idle connections through it.
	sites    []blocks.Key
	poolKeys []string
	// spec is base with the finished credentials.
	base, spec *spec
}

// vendorExits are the exits that are in use or idle. The gateway's mutex guards them.
type vendorExits struct {
	byName  map[string]*vendorExit
	shelves shelves
	// spent has the exits of sessions that the next report gives up, and notices counts those that the operator has announced.
	spent   []gatewayapi.SpentExit
	notices uint64
}

func newVendorExits() vendorExits {
	return vendorExits{byName: map[string]*vendorExit{}, shelves: newShelves()}
}

func (all *vendorExits) add(e *vendorExit) *vendorExit {
	all.byName[e.Name] = e
	e.proxy.ids.Hold(e.Number)
	return e
}

// use counts a user of e, which can be nil.
func (all *vendorExits) use(e *vendorExit) {
	if e != nil {
		all.shelves.remove(e)
		e.users++
	}
}

// currentSpec returns the state of the proxy, as it applies to o.
func (o outlet) currentSpec() *spec {
	e, base := o.exit, o.proxy.spec
	if e == nil {
		return base
	}
	if e.base != base {
		s := *base
		s.Upstream = base.Rotating.Finish(base.Upstream, e.Exit)
		s.authorization = s.Upstream.Authorization()
		s.responseFields += "X-Egress-Exit: " + e.Name + "\r\n"
		e.base = base
		e.spec = &s
	}
	return e.spec
}

func addTrace[T comparable](traces []T, trace T) []T {
	if len(traces) == maxTraces || slices.Contains(traces, trace) {
		return traces
	}
	return append(traces, trace)
}

// outletLocked returns the outlet of a new try of r through p, under h if that is not nil.
func (g *Gateway) outletLocked(r *route, p *proxy, h *hold, now time.Time) outlet {
	spec := p.spec.Rotating
	switch {
	case spec == nil:
		return outlet{proxy: p}
	case r.session != "":
		return h.outlet
	}
	var shelf shelfKey
	if r.page != nil && r.pin == "" {
		shelf = shelfKey{proxy: p, login: r.digest, selector: r.selector, site: g.sites.Load().Find(p.spec.Namespace, r.host).Key}
		if e := g.reusableLocked(r, shelf, now); e != nil {
			return outlet{p, e}
		}
	}
	selectors := []map[string]string{r.filter.Selector}
	if login := g.loginOf(r.client); login != nil {
		selectors = append(selectors, login.Selector)
	}
	made := spec.NewExit(p.ids.Next(spec.IDs), selectors...)
	return outlet{p, g.exits.add(&vendorExit{Exit: made, proxy: p, principal: r.principal, host: r.host, expires: now.Add(spec.MaxAge()), shelf: shelf})}
}

// reusableLocked returns the idle exit on that shelf that was used last and suits r, or nil.
func (g *Gateway) reusableLocked(r *route, shelf shelfKey, now time.Time) *vendorExit {
	known := g.knownLocked(shelf.proxy.spec.Namespace, r.host)
	for _, e := range slices.Backward(g.exits.shelves.byKey[shelf]) {
		o := outlet{e.proxy, e}
		standing, _ := known.Standing(g.exitOf(o), now)
		if e.expires.After(now) && o.current() && standing != blocks.Paused && !slices.Contains(r.page.passedExits, e) {
			return e
		}
	}
	return nil
}

// sessionExitLocked returns the exit that the operator has given a session on p, and counts a user of it.
func (g *Gateway) sessionExitLocked(granted *gatewayapi.VendorExit, p *proxy, principal string, now time.Time) *vendorExit {
	e := g.exits.byName[granted.Name]
	if e == nil {
		e = g.exits.add(&vendorExit{Exit: granted.Exit, proxy: p, principal: principal, expires: now.Add(granted.Left.Duration())})
	}
	g.exits.use(e)
	return e
}

// releaseExitLocked undoes vendorExits.use. An exit without users is shelved or forgotten.
func (g *Gateway) releaseExitLocked(e *vendorExit, now time.Time) {
	if e == nil {
		return
	}
	e.users--
	switch {
	case e.users > 0:
	case e.spent || e.shelf == (shelfKey{}) || !e.expires.After(now):
		g.forgetExitLocked(e)
	default:
		if oldest := g.exits.shelves.put(e); oldest != nil {
			g.forgetExitLocked(oldest)
		}
	}
}

// forgetExitLocked removes all that is kept about e, which has no users.
func (g *Gateway) forgetExitLocked(e *vendorExit) {
	e.spent = true
	g.exits.shelves.remove(e)
	delete(g.exits.byName, e.Name)
	e.proxy.ids.Release(e.Number)
	for _, key := range e.sites {
		g.known.Get(key).Forget(e.Name)
	}
	for _, key := range e.poolKeys {
		g.pool.DropKey(key)
		g.sitePool.DropKey(key)
	}
}

// sweepExitsLocked forgets the idle exits that are too old.
func (g *Gateway) sweepExitsLocked(now time.Time) {
	for _, e := range g.exits.byName {
		if e.idle != nil && !e.expires.After(now) {
			g.forgetExitLocked(e)
		}
	}
}

// giveUpLocked takes e, which can be nil, out of use because of what this gateway has seen. The operator then moves its session, if any.
func (g *Gateway) giveUpLocked(e *vendorExit) {
	if e == nil || e.spent {
		return
	}
	g.spendLocked(e)
	if e.host == "" {
		g.exits.spent = append(g.exits.spent, gatewayapi.SpentExit{Name: e.Name, Principal: e.principal})
		g.reportSoon()
	}
}

func (g *Gateway) spendLocked(e *vendorExit) {
	e.spent = true
	if e.idle != nil {
		g.forgetExitLocked(e)
	}
}

// applySpentLocked takes the exits that the operator has announced out of use.
func (g *Gateway) applySpentLocked(s gatewayapi.SpentExit) {
	g.exits.notices++
	spend := func(e *vendorExit) {
		if e != nil && e.principal == s.Principal {
			e.banned = e.banned || s.Banned
			g.spendLocked(e)
		}
	}
	if s.Name != "" {
		spend(g.exits.byName[s.Name])
		return
	}
	for _, e := range g.exits.byName {
		if e.host != "" && e.proxy.spec.Name == s.Proxy && (policy.Target{Host: e.host}).CoveredBy(s.Target) {
			spend(e)
		}
	}
}

// cooldownOn returns the sum of the cooldowns that apply to o for host. A spent exit is in one that does not end.
func (v *view) cooldownOn(o outlet, host string, now time.Time) policy.Cooldown {
	sum := v.cooldownOf(o.proxy, host, now)
	if e := o.exit; e != nil && e.spent {
		return sum.Add(policy.Cooldown{Until: now.Add(longestTTL), Banned: e.banned}, now)
	}
	return sum
}
