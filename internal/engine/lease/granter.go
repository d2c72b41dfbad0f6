package lease

import (
	"cmp"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// maxPicks limits how often one request for a lease picks a proxy again because the fleet has
// changed meanwhile.
const maxPicks = 32

// granter decides which lease a request gets. It has no state of its own.
type granter struct {
	o        *Options
	roster   *roster
	leases   *leaseTable
	sessions *sessionTable
	waiters  *waiters
	demand   *demandTable
	journal  *journal
}

// claim is a request for a lease, together with the target hosts that follow from the request and
// from its session. Its Bars, which exclude proxies because of what they cost, include those that
// the Site objects of these hosts impose.
type claim struct {
	Request
	// target is the target for which a newly picked proxy must be usable. The proxy that a session
	// already has must be usable only for target.Host.
	target policy.Target
	// leaseTarget is the default target of reports on the lease.
	leaseTarget string
	// restored is the exit of a rotating proxy that a restored session must get back. It is nil if
	// the lease gets a new exit.
	restored *VendorExit
}

func (c *claim) query() picker.Query { return picker.Query{Class: c.class(), Target: c.target} }

func (c *claim) need() need { return need{class: c.class(), target: c.target, count: 1} }

func (c *claim) matches(p *fleet.Proxy) bool {
	class := c.class()
	return class.Matches(p)
}

// outcome is the response to a request: a lease or an error.
type outcome struct {
	lease Lease
	err   error
}

// claimOf completes req with its targets, and with the restrictions on cost (Bars) that their Sites
// impose.
func (g *granter) claimOf(req Request, now time.Time) claim {
	c := claim{Request: req, leaseTarget: cmp.Or(req.Session.Target, req.Target)}
	if s := g.sessions.alive(req.keyName(), now); s != nil {
		c.leaseTarget = cmp.Or(s.target, c.leaseTarget)
	}
	c.target.Host = cmp.Or(req.Target, c.leaseTarget)
	if req.Gateway != "" && c.leaseTarget != c.target.Host {
		c.target.Site = c.leaseTarget
	}

	c.Bars = withSiteBars(c.Bars, g.o.Sites(), c.target)
	return c
}

// withSiteBars returns bars, which exclude proxies because of what they cost, plus those that the
// Site objects of target impose. It does not modify bars.
func withSiteBars(bars policy.Bars, sites *site.Index, target policy.Target) policy.Bars {
	bars = append(slices.Clip(bars), sites.Bars(target.Host)...)
	return append(bars, sites.Bars(target.Site)...)
}

// acquire grants a lease for the request c or refuses it, without waiting.
func (g *granter) acquire(c *claim, now time.Time) outcome {
	if !g.o.MayGrant() {
		return outcome{err: ErrMayNotGrant}
	}
	if result, decided := g.existing(c, now); decided {
		return result
	}

	if g.waiters.missed {
		// The ledger has regained the right to grant since this operation began, so the waiting
		// requests are served first.
		g.serve(now)
		if g.waiters.missed {
			return outcome{err: ErrMayNotGrant}
		}
	}

	if result, decided := g.restoreSession(c, now); decided {
		return result
	}
	if result, decided := g.moveSession(c, now); decided {
		return result
	}
	return g.grantBest(c, now)
}

// grantBest grants a lease on the best free proxy that no waiting request needs.
func (g *granter) grantBest(c *claim, now time.Time) outcome {
	err := ErrOverloaded
	for picks := 0; picks < maxPicks; picks++ {
		best, refusal := g.pick(c, now)
		if best == nil {
			err = g.noMatch(c, refusal, now)
			// The counts in a refusal must all be true at a single instant, so pick again if the
			// fleet has changed since the roster (the ledger's copy of the fleet) was last updated.
			if !g.roster.follow(now) {
				break
			}
			continue
		}

		err = ErrOverloaded
		if w := g.waiters.aheadFor(best, now); w != nil {
			if g.give(best, w, now) {
				picks--
			}
			continue
		}
		if result, decided := g.grantOn(best, c, now); decided {
			return result
		}
		// The fleet changed between the pick and the check. Other proxies may have changed too, so
		// apply all changes.
		g.roster.follow(now)
	}
	return outcome{err: err}
}

// pick returns the best proxy for the request c, or nil and the reason why there is none. It
// prefers a proxy whose group the site has not blocked.
func (g *granter) pick(c *claim, now time.Time) (*seat, picker.Refusal) {
	if len(g.roster.blocks) > 0 && c.target.Host != "" {
		unblocked := c.query()
		unblocked.Skip = g.roster.blocks.blockedFor(g.o.Sites(), c.target)
		if best, _ := g.pickNearby(unblocked, c, now); best != nil {
			return best, picker.Refusal{}
		}
	}
	return g.pickNearby(c.query(), c, now)
}

// pickAmong picks among the proxies that match q. Within a tier, it prefers the proxies that are not in
// c.PassOver. After EndSession, the proxy that the session had takes the place of c.PassOver.
func (g *granter) pickAmong(q picker.Query, c *claim, now time.Time) (*seat, picker.Refusal) {
	passOver := c.PassOver
	if left, ended := g.sessions.leftProxy(c.keyName()); ended {
		passOver = []types.NamespacedName{left}
	}

	var other *seat
	if len(passOver) > 0 {
		other, _ = g.pickExcept(q, c, slices.Concat(c.Avoid, passOver), now)
	}
	return preferUnlessCheaper(other, func() (*seat, picker.Refusal) { return g.pickExcept(q, c, c.Avoid, now) })
}

// pickExcept picks among the proxies that match q and are not in avoid. For a gateway's request, it
// prefers a proxy without a cap on its leases to a capped proxy of the same cost tier, as the
// gateway itself does.
func (g *granter) pickExcept(
	q picker.Query, c *claim, avoid []types.NamespacedName, now time.Time,
) (*seat, picker.Refusal) {
	var preferred *seat
	if c.Gateway != "" {
		uncapped := q
		uncapped.Uncapped = true
		preferred, _ = g.roster.pick(uncapped, avoid, now)
	}
	return preferUnlessCheaper(preferred, func() (*seat, picker.Refusal) { return g.roster.pick(q, avoid, now) })
}

// preferUnlessCheaper returns preferred, unless preferred is nil or pickAny finds a proxy of a
// lower, cheaper tier. In those cases it returns the result of pickAny.
func preferUnlessCheaper(preferred *seat, pickAny func() (*seat, picker.Refusal)) (*seat, picker.Refusal) {
	if preferred != nil && preferred.proxy.Tier == 0 {
		return preferred, picker.Refusal{}
	}
	best, refusal := pickAny()
	if preferred != nil && (best == nil || preferred.proxy.Tier <= best.proxy.Tier) {
		return preferred, picker.Refusal{}
	}
	return best, refusal
}

func (g *granter) noMatch(c *claim, refusal picker.Refusal, now time.Time) *NoMatchError {
	return &NoMatchError{
		Considered: refusal.Considered, AtCapacity: refusal.Full,
		InCooldown: refusal.Cooling, Unhealthy: refusal.Unavailable,
		FreeAt: refusal.FreeAt, Expected: refusal.Considered == 0 && g.demand.expects(c.class()),
		Barred: g.barred(c, refusal, now), OtherScheme: refusal.Considered == 0 && g.otherScheme(c, now),
	}
}

// otherScheme reports whether the request c would match a proxy or a pool if it accepted every
// proxy scheme.
func (g *granter) otherScheme(c *claim, now time.Time) bool {
	q := c.query()
	if q.Schemes == AllSchemes || g.demand.expects(q.Class) {
		return false
	}
	q.Schemes = AllSchemes
	best, refusal := g.roster.pick(q, c.Avoid, now)
	return best != nil || refusal.Considered > 0 || g.demand.expects(q.Class)
}

// barred reports whether the request's restrictions on cost (Bars) are the reason for refusal. It
// is always false for a gateway's request, because a gateway works out its own reasons.
func (g *granter) barred(c *claim, refusal picker.Refusal, now time.Time) bool {
	if len(c.Bars) == 0 || c.Gateway != "" {
		return false
	}
	q := c.query()
	q.Bars = nil
	best, without := g.roster.pick(q, c.Avoid, now)
	return best != nil || refusal.Considered == 0 && (without.Considered > 0 || g.demand.expects(q.Class))
}

// grantOn grants a lease on exactly the proxy instance that s records. decided is false, and the
// request is neither granted nor refused, if that instance has changed or is not free.
func (g *granter) grantOn(s *seat, c *claim, now time.Time) (_ outcome, decided bool) {
	if fresh := g.o.Fleet.Get(s.proxy.Key); fresh != s.proxy {
		g.roster.applyChange(s.proxy.Key, fresh, now)
		return outcome{}, false
	}
	if !s.freeFor(c.target, now) {
		return outcome{}, false
	}

	// A session that moves to another proxy does not add to the leases that its principal holds, so
	// the principal's share is not checked.
	moving := c.Session.ID != "" && g.sessions.hasLease(c.keyName())
	if !g.leases.held.HasRoom(c.Principal, g.o.MaxLive, c.Shared && !moving) {
		return outcome{err: ErrOverloaded}, true
	}

	// The pick took time, and this ledger may have lost the right to grant leases meanwhile.
	if !g.o.MayGrant() {
		return outcome{err: ErrMayNotGrant}, true
	}

	r := g.leases.grant(s, c, now)
	if s.proxy.Tier > 0 {
		g.countMove(r, &move{need: c.need(), tier: s.proxy.Tier}, now)
	}
	return outcome{lease: r.lease(s.proxy)}, true
}

// countMove counts the new lease r as demand for a pool of a cheaper tier for as long as r lives,
// if such a pool could have served it. m describes the request and the tier that r is on.
func (g *granter) countMove(r *record, m *move, now time.Time) {
	if g.demand.noteMove(m, now) {
		m.className = g.roster.picker.ClassName(m.class)
		r.moved = g.leases.moved.add(m)
	}
}
