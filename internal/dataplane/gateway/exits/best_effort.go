package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"

// withoutWaiting is heldBack for a request that is best effort. It may only wait for a slot of a capped proxy, as a tunnel would.
func (c *chooser) withoutWaiting(s *survey) choice {
	switch {
	case s.open:
	case !s.pause.until.IsZero():
		return c.awaitPause(s.pause)
	case len(s.avoid) > 0: // the site refuses these exits for other requests, and a tunnel would try them all the same
		c.r.lastResort = true
		return again
	case s.cooling:
		return rejectWith(because(NothingFree))
	}
	return choice{action: ask}
}

// mustNotMove reports whether the request is best effort, and would move its session from l only because of its own host.
func (c *chooser) mustNotMove(l *lease) bool {
	r, p := c.r, l.proxy
	if !r.query.Page.BestEffort || !p.spec.Serving || p.removed || c.v.cooldowns.of(p, "", c.now).Active() {
		return false
	}
	return c.v.cooldowns.of(p, r.query.Host, c.now).Active() || !c.v.siteAllows(p.spec.Namespace, r.query.Host, p.tier)
}

// meetsCooldown reports whether the request is best effort, and some exit is in cooldown for its host.
func (c *chooser) meetsCooldown() bool {
	var few [4]map[owner]policy.Cooldown
	return c.r.query.Page.BestEffort && len(c.v.cooldowns.forHost(c.r.query.Host, few[:0])) > 0
}
