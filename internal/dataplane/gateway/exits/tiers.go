package exits

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// lowestTier goes up the tiers of matching until a tier has a proxy for which suits is true, or is
// worth waiting for. A proxy that keeps failing is the last choice of all tiers. If the choice is
// to ask, the operator may have a capped proxy, or else there is no proxy.
func (c *chooser) lowestTier(matching *inventory.Class, suits proxyTest) choice {
	var failing *inventory.Proxy
	for tier, proxies := range matching.ByTier(c.need.Tiers.Allowed()) {
		var p *inventory.Proxy
		if !c.knownHeldBack(tier) {
			if p = c.otherFamily(matching, tier, proxies, suits); p == nil {
				p = c.pickIn(tier, proxies, suits)
			}
		}

		if p != nil && !p.Record.Reputation.KeepsFailing(c.request.Host, c.now) {
			return useTry(c.begin(p, nil))
		}

		failing = cmp.Or(failing, p)
		if matching.IsTop(tier) {
			break
		}
		if stay, worthIt := c.stay(tier, proxies); worthIt {
			return stay
		}
	}

	if failing != nil {
		return useTry(c.begin(failing, nil))
	}
	return choice{action: ask}
}

// otherFamily returns a proxy of that tier in the other address family, if the family may be why a
// try has failed. Otherwise it returns nil.
func (c *chooser) otherFamily(
	matching *inventory.Class, tier policy.Tier, proxies *inventory.TierList, suits proxyTest,
) *inventory.Proxy {
	misrouted := c.need.Misrouted
	if misrouted == nil ||
		matching.CountIf(func(k inventory.Kind) bool { return k.Tier == tier && k.IPv6 != misrouted.UsesIPv6() }) == 0 {
		return nil
	}
	return c.pickIn(tier, proxies, func(p *inventory.Proxy) bool {
		return p.Spec.IPv6 != misrouted.UsesIPv6() && suits(p) && !c.isAvoided(p)
	})
}

// knownHeldBack reports whether a request like this one has just found every exit of that tier held
// back, which saves a search.
func (c *chooser) knownHeldBack(tier policy.Tier) bool {
	if !c.inspected() {
		return false
	}
	if !c.hasRecentSurvey(c.need.Tiers.Allowed()) && !c.hasRecentSurvey(policy.Only(tier)) {
		return false
	}
	c.hindered = true
	return true
}

// stay is for a tier in which the gateway has no proxy for the request. It decides whether the
// request does better to wait for that tier, or to ask the operator, than to pay more.
func (c *chooser) stay(tier policy.Tier, proxies *inventory.TierList) (_ choice, worthIt bool) {
	if c.inspected() && c.hindered {
		switch s := c.survey(policy.Only(tier)); {
		case s.open:
		case s.suspected:
			return c.awaitCheck(), true
		case !s.pause.until.IsZero() &&
			(s.pause.until.Sub(c.now) < c.forPause(s.pause) || c.request.Page.staysInTier()):
			return c.awaitPause(s.pause), true
		default:
			return choice{}, false
		}
	}
	return choice{action: ask}, proxies.HasCapped() && c.m.view.IsConnected()
}
