package gateway

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// failuresPerTier is after how many failed tries a request goes on to the next tier. Some sites drop the packets of whole networks.
const failuresPerTier = 2

// tiers returns those that r has not left behind.
func (r *route) tiers() policy.Tiers { return policy.AllTiers &^ policy.Below(r.floor) }

// siteAllows reports whether the Site of host allows the tier of p.
func (g *Gateway) siteAllows(p *proxy, host string) bool {
	if p.tier == 0 {
		return true
	}
	spec := g.sites.Load().Find(p.spec.Namespace, host).Spec
	return spec == nil || !spec.BarredTiers.Has(p.tier)
}

// affordsLocked reports whether the Site of r and the Budgets allow it to use p.
func (r *route) affordsLocked(p *proxy, now time.Time) bool {
	return p.tier >= r.floor && r.g.siteAllows(p, r.host) && p.closedPurse(r.principal, now) == nil
}

// climbLocked goes up the tiers of c until one has a proxy for which usable is true, or is worth waiting for. A proxy that has failed
// recently is the last choice of all tiers. If the choice is to ask, the operator may have a capped proxy, or else there is none.
func (g *Gateway) climbLocked(r *route, c *class, usable func(*proxy) bool, left time.Duration, now time.Time) choice {
	var avoided *proxy
	for tier, rung := range c.ladder(r.tiers()) {
		var p *proxy
		if !g.knownHeldBackLocked(r, tier, now) {
			p = rung.pick(r.host, now, usable)
		}
		if p != nil && !p.reputation.avoided(r.host, now) {
			return useTry(g.beginLocked(r, p, nil, now))
		}
		avoided = cmp.Or(avoided, p)
		if c.isTop(tier) {
			break
		}
		if stay, worthIt := g.stayLocked(r, tier, rung, left, now); worthIt {
			return stay
		}
	}
	if avoided != nil {
		return useTry(g.beginLocked(r, avoided, nil, now))
	}
	return choice{action: ask}
}

// knownHeldBackLocked reports whether a request like r has just found every exit of that tier held back, which saves a search.
func (g *Gateway) knownHeldBackLocked(r *route, tier policy.Tier, now time.Time) bool {
	if r.page == nil || g.outlooks.recent(r, r.tiers(), now) == nil && g.outlooks.recent(r, policy.Only(tier), now) == nil {
		return false
	}
	r.page.hindered = true
	return true
}

// stayLocked decides whether r does better to wait for a tier in which the gateway has no proxy for it, or to ask for one, than to pay more.
func (g *Gateway) stayLocked(r *route, tier policy.Tier, rung *rung, left time.Duration, now time.Time) (_ choice, worthIt bool) {
	if r.page != nil && r.page.hindered {
		switch o := g.outlookLocked(r, policy.Only(tier), now); {
		case o.open:
		case o.suspected:
			return g.awaitInquiryLocked(r, left, now), true
		case !o.resume.IsZero() && o.resume.Sub(now) < left:
			return g.awaitPauseLocked(o.resume, left, now), true
		default:
			return choice{}, false
		}
	}
	return choice{action: ask}, rung.hasCapped() && g.connected
}

// hasDearerLocked reports whether r could use a proxy in a higher tier than that. A session stays where it is.
func (r *route) hasDearerLocked(tier policy.Tier, now time.Time) bool {
	g := r.g
	login := g.loginOf(r.client)
	if login == nil || r.session != "" || r.pin != "" {
		return false
	}
	for p := range g.class(login, &r.parameters).members(policy.Above(tier)) {
		if r.hasTried(p) || !r.affordsLocked(p, now) || g.cooldownOf(p, r.host, now).Active() {
			continue
		}
		if standing, _ := g.knownLocked(p.spec.Namespace, r.host).Standing(g.exitOf(outlet{proxy: p}), now); !refused(standing) {
			return true
		}
	}
	return false
}

// rank says where the last try of r stands among the tiers.
func (r *route) rank() blocks.Rank {
	r.g.mu.Lock()
	defer r.g.mu.Unlock()
	t := r.try
	return blocks.Rank{
		Tier: t.spec.Tier, HasDearer: r.hasDearerLocked(t.spec.Tier, r.g.o.Clock.Now()), Unpromising: r.g.known.Get(t.siteKey()).Unpromising(t.spec.Group),
	}
}

// leaveTier keeps the further tries of r above the tier of t.
func (r *route) leaveTier(t *try) { r.floor = t.spec.Tier + 1 }
