package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// begin starts a try through p, under l if that is not nil.
func (r *request) begin(p *proxy, l *lease, now time.Time) *Try {
	m, e := r.m, r.exitOf(p, l, now)
	t := &Try{m: m, request: r, client: r.client, host: r.query.Host, exit: e, spec: e.currentSpec(), lease: l}
	t.site = m.view.siteOf(t.spec.Namespace, t.host)
	if r.inspected() {
		t.purpose = forInspection
		known := m.evidence.known.Get(t.siteKey())
		conclusive := !r.query.Page.BestEffort
		t.trial = conclusive && r.beginTrial(t, known, now)
		t.slowest = known.Slowest()
		t.probe = conclusive && !r.lastResort && known.NeedsProbe(e.id(), t.spec.Group)
		r.moveAffinity(e)
	}
	if t.vendor != nil && r.inspected() {
		t.vendor.addSite(t.siteKey())
	}
	if p.tier > 0 && l == nil && !r.need.Extra.Has(p.tier) && r.client.Pin == "" {
		t.demand = m.demand.begin(t, m.view.shared)
	}
	m.hosts.admit(t)
	m.register(t, now)
	return t
}

// beginTrial reports whether t tests a blocked group.
func (r *request) beginTrial(t *Try, known *blocks.Site, now time.Time) bool {
	if !known.IsBlocked(t.spec.Group) {
		return false
	}
	e := r.m.evidence.describe(t.exit)
	if standing, _ := known.Standing(e, now); standing != blocks.Open || r.lastResort {
		return false
	}
	mayBuy := func() bool { return t.spec.inPool() && !r.takeSurvey(policy.AllTiers, now).groupLeft }
	return known.Begin(e, mayBuy, now)
}

// exitOf returns the exit of a new try through p, under l if that is not nil.
func (r *request) exitOf(p *proxy, l *lease, now time.Time) exit {
	m, c, ids := r.m, r.client, p.spec.Rotating
	switch {
	case ids == nil:
		return exit{proxy: p}
	case c.Session != "":
		return l.exit
	case r.following.exit.proxy == p && r.following.exit.vendor.state == usable:
		return r.following.exit
	}
	var reuse reuseKey
	if r.inspected() && c.Pin == "" {
		reuse = reuseKey{proxy: p, login: c.Password, selector: c.Selector, site: m.view.siteOf(p.spec.Namespace, r.query.Host).Key}
		if idle := r.reusable(reuse, now); idle != nil {
			return exit{p, idle}
		}
	}
	selectors := []map[string]string{c.Filter.Selector}
	if login := m.view.loginOf(c); login != nil {
		selectors = append(selectors, login.Selector)
	}
	return exit{p, m.vendor.add(&vendorExit{
		Exit: ids.NewExit(p.ids.Next(ids.IDs), selectors...), proxy: p, principal: c.Principal, host: r.query.Host, expires: now.Add(ids.MaxAge()), reuse: reuse,
	})}
}

// reusable returns the idle exit with that key that was used last and suits r, or nil.
func (r *request) reusable(key reuseKey, now time.Time) *vendorExit {
	ev := r.m.evidence
	known := ev.about(key.proxy.spec.Namespace, r.query.Host)
	for _, idle := range slices.Backward(r.m.vendor.idle.byKey[key]) {
		e := exit{idle.proxy, idle}
		standing, _ := known.Standing(ev.describe(e), now)
		if idle.expires.After(now) && e.current() && standing != blocks.Paused && !slices.Contains(r.passed.vendorExits, idle) {
			return idle
		}
	}
	return nil
}
