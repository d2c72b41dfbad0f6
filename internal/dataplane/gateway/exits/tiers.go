package exits

import (
	"cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
)

// lowestTier goes through the tiers of the proxies in matching, the cheapest first, until a tier
// has a proxy for which suits is true, or is worth waiting for. A proxy that keeps failing is used
// only if no tier offers anything else. If the returned action is ask, the operator may have a
// capped proxy for the request, or else there is no proxy.
func (c *chooser) lowestTier(matching *inventory.Class, suits proxyTest) choice {
	var failing *inventory.Proxy
	for tier, proxies := range matching.ByTier(c.need.Tiers.Allowed()) {
		if t := beginAhead(c, tier, suits); t != nil {
			return useTry(t)
		}

		if c.favorite = c.favoriteIn(tier, proxies, suits); c.favorite.Proxy != nil {
			if c.favorite.Proxy.Capped {
				return choice{action: ask}
			}
			return useTry(c.begin(c.favorite.Proxy, nil))
		}

		var p *inventory.Proxy
		if !c.knownHeldBack(tier) {
			if p = c.otherFamily(matching, tier, proxies, suits); p == nil {
				p = c.passOverAhead(c.pickIn(tier, proxies, suits), proxies, suits)
			}
		}

		if p != nil && !p.Record.Reputation.KeepsFailing(c.request.Host, c.now) {
			return useTry(c.begin(p, nil))
		}

		failing = cmp.Or(failing, p)
		if matching.IsTop(tier) {
			break
		}
		if stay, worthIt := c.stayInTier(tier, proxies); worthIt {
			return stay
		}
	}

	if failing != nil {
		return useTry(c.begin(failing, nil))
	}
	return choice{action: ask}
}

// otherFamily returns a proxy of the tier with the other address family (IPv4 or IPv6), if the
// address family may be why an earlier try has failed. Otherwise it returns nil.
func (c *chooser) otherFamily(
	matching *inventory.Class, tier policy.Tier, proxies *inventory.TierList, suits proxyTest,
) *inventory.Proxy {
	misrouted := c.request.misrouted
	if misrouted == nil ||
		matching.CountIf(func(k inventory.Kind) bool { return k.Tier == tier && k.IPv6 != misrouted.spec.IPv6 }) == 0 {
		return nil
	}
	return c.pickIn(tier, proxies, func(p *inventory.Proxy) bool {
		return p.Spec.IPv6 != misrouted.spec.IPv6 && suits(p) && c.isOpen(anyExitOf(p), failing)
	})
}

// knownHeldBack reports whether a similar request has just found every exit of that tier held back,
// for example by a pause, a block or a pending check. This saves a search.
func (c *chooser) knownHeldBack(tier policy.Tier) bool {
	if !c.inspected() {
		return false
	}
	if !c.hasRecentSurvey(c.need.Tiers.Allowed()) && !c.hasRecentSurvey(policy.Only(tier)) {
		return false
	}
	c.metHeldBackExit = true
	return true
}

// stayInTier is called for a tier in which the gateway has no proxy for the request. It decides
// whether waiting for that tier, or asking the operator, is better than paying for a higher tier.
func (c *chooser) stayInTier(tier policy.Tier, proxies *inventory.TierList) (_ choice, worthIt bool) {
	if c.inspected() && c.metHeldBackExit {
		switch s := c.survey(policy.Only(tier)); {
		case s.open:
		case s.suspected:
			return c.awaitCheck(), true
		case !s.pause.until.IsZero() && c.prefersPause(s.pause):
			return c.awaitPause(s.pause), true
		default:
			return choice{}, false
		}
	}
	return choice{action: ask}, proxies.HasCapped() && c.m.view.IsConnected()
}

// prefersPause reports whether the request stays in a tier whose first pause to end is p.
func (c *chooser) prefersPause(p pause) bool {
	// Another URL of the host has had its chance in the higher tiers.
	isExhausted := p.hopeless && c.request.crawled.Effort(c.now) == breadth.Single
	// The planned end can lie in the past, because the exit stays paused until its test has passed.
	end := policy.Later(p.until, c.now)
	// What looks like an outage may hit only this tier, so it keeps requests there for only one wait.
	endsInTime := end.Before(c.forFirstWait(p))
	return endsInTime || isExhausted || c.request.Page.staysInTier()
}
