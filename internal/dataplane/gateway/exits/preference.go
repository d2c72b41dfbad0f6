package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// keepsExit reports whether the site should see all tries of r from one address.
func (r *request) keepsExit() bool { return r.query.Client.Session != "" || r.query.Affinity != nil }

// isSecondChoice reports whether r should use p only if no other proxy of its tier suits it.
func (r *request) isSecondChoice(p *proxy, now time.Time) bool {
	switch {
	case len(r.m.noticed) > 0 && p.quality.Forges(now): // not reading the record saves a cache miss
		return true
	case slices.ContainsFunc(r.beside, func(t *Try) bool { return t.proxy == p }):
		return true
	case slices.ContainsFunc(r.setbacks, func(s setback) bool { return s.try.proxy == p }):
		return true
	}
	// A request that has been rejected is not the test of an unreliable exit.
	if len(r.rejections) == 0 {
		return false
	}
	standing := r.standing(exit{proxy: p}, now)
	return standing.Unreliable || standing.OnlyRejected
}

// speeds returns what is known about the fixed exits like p at the site of r, or nil.
func (r *request) speeds(p *proxy) *quality.Speeds {
	if !r.inspected() {
		return nil
	}
	namespace := p.spec.Namespace
	record := r.m.quality.Find(quality.Key{Namespace: namespace, Site: r.m.view.siteOf(namespace, r.query.Host).Key, Tier: p.spec.Tier})
	if record == nil {
		return nil
	}
	return &record.Speeds
}

// pickIn returns the best proxy of one tier for which suits is true, or nil.
func (c *chooser) pickIn(proxies *tierList, suits func(*proxy) bool) *proxy {
	host, passedOver := c.r.query.Host, false
	preferred := func(p *proxy) bool {
		if !suits(p) {
			return false
		}
		isSecond := c.r.isSecondChoice(p, c.now)
		passedOver = passedOver || isSecond
		return !isSecond
	}
	p := proxies.pick(host, c.now, preferred)
	switch {
	case p != nil:
		return c.passOverSlow(c.preferConnected(p, preferred), proxies, preferred)
	case passedOver:
		return proxies.pick(host, c.now, suits)
	}
	return nil
}

// preferConnected returns a proxy that is connected to a small host in place of the least loaded one, unless it is much busier.
func (c *chooser) preferConnected(least *proxy, suits func(*proxy) bool) *proxy {
	p := c.v.picker.proxies[c.r.crawled.TakeConnected(c.now)]
	if p == nil || p.tier != least.tier || p.load > 2*(least.load+1) {
		return least
	}
	isListed := p.spec.Available && !p.capped && c.v.classOf(c.r.client).matches(p)
	if !isListed || !suits(p) || p.reputation.avoided(c.r.query.Host, c.now) {
		return least
	}
	return p
}

// passOverSlow returns the least loaded proxy of ordinary speed in place of a slow one, unless that is as much busier as it is faster.
func (c *chooser) passOverSlow(least *proxy, proxies *tierList, suits func(*proxy) bool) *proxy {
	speeds, host := c.r.speeds(least), c.r.query.Host
	if speeds == nil {
		return least
	}
	chosen := least
	if slowness := speeds.Slowness(least.spec.ID, c.now); slowness > 0 {
		least.addLoad(0) // the slow proxies take turns too
		ordinary := proxies.pick(host, c.now, func(p *proxy) bool { return speeds.Slowness(p.spec.ID, c.now) == 0 && suits(p) })
		if ordinary != nil && !ordinary.reputation.avoided(host, c.now) && float64(ordinary.load) < slowness*float64(least.load+1) {
			chosen = ordinary
		}
	}
	speeds.Used(chosen.spec.ID, c.now)
	return chosen
}
