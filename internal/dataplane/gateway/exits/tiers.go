package exits

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// lowestTier goes up the tiers of matching until one has a proxy for which suits is true, or is worth waiting for. A proxy that keeps
// failing is the last choice of all tiers. If the choice is to ask, the operator may have a capped proxy, or else there is none.
func (c *chooser) lowestTier(matching *class, suits func(*proxy) bool) choice {
	r := c.r
	var avoided *proxy
	for tier, proxies := range matching.byTier(r.tiers()) {
		var p *proxy
		if !c.knownHeldBack(tier) {
			if p = c.otherFamily(matching, tier, suits); p == nil {
				p = c.pickIn(proxies, suits)
			}
		}
		if p != nil && !p.reputation.keepsFailing(r.query.Host, c.now) {
			return useTry(r.begin(p, nil, c.now))
		}
		avoided = cmp.Or(avoided, p)
		if matching.isTop(tier) {
			break
		}
		if stay, worthIt := c.stay(tier, proxies); worthIt {
			return stay
		}
	}
	if avoided != nil {
		return useTry(r.begin(avoided, nil, c.now))
	}
	return choice{action: ask}
}

// otherFamily returns a proxy of that tier in the other address family, if the family may be why a try has failed. Otherwise it returns nil.
func (c *chooser) otherFamily(matching *class, tier policy.Tier, suits func(*proxy) bool) *proxy {
	failed, host := c.r.misrouted, c.r.query.Host
	if failed == nil || matching.countIf(func(k kind) bool { return k.tier == tier && k.ipv6 != failed.ipv6 }) == 0 {
		return nil
	}
	return c.pickIn(&matching.lists[tier], func(p *proxy) bool {
		return p.spec.ipv6 != failed.ipv6 && suits(p) && !p.reputation.avoided(host, c.now)
	})
}

// knownHeldBack reports whether a request like this one has just found every exit of that tier held back, which saves a search.
func (c *chooser) knownHeldBack(tier policy.Tier) bool {
	r, recent := c.r, &c.r.m.surveys
	if !r.inspected() || recent.find(r, r.tiers(), c.now) == nil && recent.find(r, policy.Only(tier), c.now) == nil {
		return false
	}
	r.hindered = true
	return true
}

// stay decides whether the request does better to wait for a tier in which the gateway has no proxy for it, or to ask for one, than to
// pay more.
func (c *chooser) stay(tier policy.Tier, proxies *tierList) (_ choice, worthIt bool) {
	if c.r.inspected() && c.r.hindered {
		switch s := c.r.survey(policy.Only(tier), c.now); {
		case s.open:
		case s.suspected:
			return c.awaitCheck(), true
		case !s.pause.until.IsZero() && (s.pause.until.Sub(c.now) < c.forPause(s.pause) || c.r.query.Page.staysInTier()):
			return c.awaitPause(s.pause), true
		default:
			return choice{}, false
		}
	}
	return choice{action: ask}, proxies.hasCapped() && c.v.connected
}
