package exits

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// proxyTest reports whether a request may use a proxy.
type proxyTest func(*inventory.Proxy) bool

// isSecondChoice reports whether the request should use p only if no other proxy of its tier is
// eligible.
func (c *candidates) isSecondChoice(p *inventory.Proxy) bool {
	return c.isDistrusted(p) || c.avoidsAsLimited(p) || c.isRiskyFor(forTry, c.standing(anyExitOf(p))) || isPausedByVendor(c, p)
}

// isRiskyFor reports, like isRisky, whether the site will probably reject an exit, but is less
// strict for a request that is queued at a rate-limited site. There, the exits that have worked may
// be busy for a long time, so the first retries of a request may also take an untried exit. If more
// exits would shorten the queue, a first try may also take, ahead of time, an exit that is
// otherwise used only if no other can be (blocks.Availability.Rests).
func (c *candidates) isRiskyFor(use searchUse, standing blocks.Availability) bool {
	if use == forQueueThatLacksExits && standing.HasRested && len(c.request.rejections) == 0 {
		standing.Rests = false
	}

	isWorthATry := use != forTry && standing.Untried && len(c.request.rejections) < site.DefaultMaxTries-1
	return c.isRisky(standing) && !isWorthATry || c.mayGetWrongPage(standing.WrongPages, use)
}

// isDistrusted reports whether p has forged a certificate, or has been slow or has failed for this
// request.
func (c *candidates) isDistrusted(p *inventory.Proxy) bool {
	switch {
	case c.m.evidence.Performance.Forges(&p.Record, c.now):
		return true
	case slices.ContainsFunc(c.beside, func(t *Try) bool { return t.exit.Proxy == p }):
		return true
	}
	return slices.ContainsFunc(c.request.setbacks, func(s setback) bool { return s.try.exit.Proxy == p })
}

// isRisky reports whether the site will probably reject an exit. A request that has already been
// rejected must not be used to test an unreliable exit.
func (c *candidates) isRisky(standing blocks.Availability) bool {
	return standing.Rests || len(c.request.rejections) > 0 && (standing.Unreliable || standing.OnlyRejected)
}

// isAvoided reports whether p has recently failed, for the host of the request or for all hosts.
func (c *candidates) isAvoided(p *inventory.Proxy) bool {
	return p.Record.Reputation.IsAvoided(c.request.Host, c.now)
}

// pickIn returns the best proxy of one tier for which suits is true, or nil.
func (c *candidates) pickIn(tier policy.Tier, proxies *inventory.TierList, suits proxyTest) *inventory.Proxy {
	passedOver := false
	preferred := func(p *inventory.Proxy) bool {
		if !suits(p) {
			return false
		}
		isSecond := c.isSecondChoice(p)
		passedOver = passedOver || isSecond
		return !isSecond
	}

	search := c.searchIn(tier, forTry)
	p := search.pick(proxies, preferred)
	switch {
	case p != nil:
		return c.passOverSlow(c.preferConnected(p, preferred), &search, proxies, preferred)
	case passedOver:
		return proxies.Pick(c.request.Host, c.now, suits)
	}
	return nil
}

// preferConnected returns the proxy that already has a connection to the request's host, if the
// crawl fetches only a few pages from that host. It returns least, the least loaded proxy, if there
// is no such proxy or if that proxy is much busier.
func (c *candidates) preferConnected(least *inventory.Proxy, suits proxyTest) *inventory.Proxy {
	p := c.m.view.Proxy(c.request.crawled.TakeConnected(c.now))
	if p == nil || p.Tier != least.Tier || p.Load() > 2*(least.Load()+1) {
		return least
	}
	if !c.isEligible(anyExitOf(p), forUseWithoutLease) || !suits(p) || c.isAvoided(p) {
		return least
	}
	return p
}

// passOverSlow replaces least, if that proxy is slow, with the least loaded proxy of ordinary
// speed. It keeps least if the other proxy's higher load outweighs its higher speed.
func (c *candidates) passOverSlow(
	least *inventory.Proxy, search *tierSearch, proxies *inventory.TierList, suits proxyTest,
) *inventory.Proxy {
	if !c.inspected() {
		return least
	}

	speeds := c.m.evidence.Performance.Speeds(c.siteKey(least.Spec.Namespace), least.Spec.Tier)
	if speeds == nil {
		return least
	}

	chosen := least
	if slowness := speeds.Slowness(least.Spec.ID, c.now); slowness > 0 {
		least.GiveWay() // the slow proxies take turns too
		ordinary := search.pick(proxies, func(p *inventory.Proxy) bool {
			return speeds.Slowness(p.Spec.ID, c.now) == 0 && suits(p)
		})
		if ordinary != nil && !c.isAvoided(ordinary) && float64(ordinary.Load()) < slowness*float64(least.Load()+1) {
			chosen = ordinary
		}
	}

	speeds.Used(chosen.Spec.ID, c.now)
	return chosen
}
