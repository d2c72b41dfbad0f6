package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// proxyTest reports whether a request may use a proxy.
type proxyTest func(*inventory.Proxy) bool

// pickIn returns the best proxy of one tier for which suits is true, or nil.
func (c *candidates) pickIn(tier policy.Tier, proxies *inventory.TierList, suits proxyTest) *inventory.Proxy {
	passedOver := false
	preferred := func(p *inventory.Proxy) bool {
		if !suits(p) {
			return false
		}
		isPreferred := c.isOpen(anyExitOf(p), forPick)
		passedOver = passedOver || !isPreferred
		return isPreferred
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
	if !c.isOpen(anyExitOf(p), forUseWithoutLease|failing) || !suits(p) {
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
		if ordinary != nil && c.isOpen(anyExitOf(ordinary), failing) && float64(ordinary.Load()) < slowness*float64(least.Load()+1) {
			chosen = ordinary
		}
	}

	speeds.Used(chosen.Spec.ID, c.now)
	return chosen
}
