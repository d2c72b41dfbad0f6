package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// begin starts a try through p, under l if that is not nil.
func (r *request) begin(p *proxy, l *lease, now time.Time) *Try {
	m, e := r.m, r.exitOf(p, l, now)
	t := &Try{m: m, request: r, client: r.client, host: r.query.Host, crawled: r.crawled, exit: e, spec: e.currentSpec(), lease: l}
	t.site = m.view.siteOf(t.spec.Namespace, t.host)
	t.scope = m.evidence.scopeOf(t.siteKey(), r.class)
	if r.inspected() {
		t.purpose = forInspection
		r.crawled.Tried(now)
		t.Effort = r.effort(t.spec.Namespace, now)
		known := t.known()
		standing := known.Standing(m.evidence.describe(e), now)
		t.isTest = (standing.Test || standing.Trial) && !r.query.Page.BestEffort && !r.lastResort
		t.loginLimited = r.query.Page.Login != 0 && known != nil && known.Logins.Limited(r.client.Principal, r.query.Page.Login) && !r.lastResort
		if isHeld := standing.Access == blocks.AwaitsTest || t.loginLimited; isHeld && r.mayTestScope(e, now) {
			t.testsScope = true
			t.isTest = true
			t.loginLimited = false
		}
		t.slowest = known.Overview().Slowest
		r.moveAffinity(e)
	}
	if t.vendor != nil && r.inspected() {
		t.vendor.addSite(t.siteKey())
		t.vendor.addSite(t.scope.key)
		t.unpaced = !r.keepsExit() && t.Performance().site(now).AddressLimit.Holds()
	}
	if p.tier > 0 && l == nil && !r.need.Extra.Has(p.tier) && r.client.Pin == "" {
		t.demand = m.demand.begin(t, m.Shared())
	}
	t.screened = m.HostsOf(t.client) != nil
	if t.breaksHostList() { // the list can have changed during a call to the operator
		t.Cut()
	}
	m.register(t, now)
	return t
}

// beginTest counts t as the test of a paused exit or a blocked group. If another request has been quicker, it ends t and reports false.
func (t *Try) beginTest() bool {
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now, e := m.o.Clock.Now(), m.evidence.describe(t.exit)
	standing := t.known().Standing(e, now)
	if t.testsScope && m.evidence.sectionsOf(t.siteKey()).BeginTest(t.request.inClass(t.exit, now)) {
		return true
	}
	if t.testsScope || standing.Access != blocks.Open {
		m.end(t, now)
		return false
	}
	t.trial = standing.Trial
	if standing.Test || standing.Trial {
		m.observe(t, blocks.Sending{Exit: e, MayBuy: t.trial && e.Replaceable && !t.request.takeSurvey(policy.AllTiers, now).groupLeft}, now)
	}
	return true
}

// exitOf returns the exit of a new try through p, under l if that is not nil.
func (r *request) exitOf(p *proxy, l *lease, now time.Time) exit {
	m, c, ids := r.m, r.client, p.rotation()
	switch declared := p.spec.Rotating != nil; {
	case ids == nil, !declared && !r.inspected():
		return exit{proxy: p}
	case declared && c.Session != "":
		return l.exit
	case r.following.exit.proxy == p && r.following.exit.vendor != nil && r.following.exit.vendor.state == usable:
		return r.following.exit
	}
	var reuse reuseKey
	if r.inspected() && c.Pin == "" {
		reuse = reuseKey{proxy: p, login: c.Password, selector: c.Selector, session: c.Session, site: m.view.siteOf(p.spec.Namespace, r.query.Host).Key}
		if idle := r.reusable(reuse, now); idle != nil && !r.escapes {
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
	known := r.known(key.proxy.spec.Namespace)
	for _, idle := range slices.Backward(r.m.vendor.reusable[key]) {
		e := exit{idle.proxy, idle}
		standing := known.Standing(ev.describe(e), now)
		// Pacing asks isOpen again, and would send the request back for ever if that disagreed.
		suits := standing.Access != blocks.AwaitsTest && r.isOpen(e, now) && (len(r.rejections) == 0 || !standing.Unreliable)

		if idle.expires.After(now) && e.current() && suits && !slices.Contains(r.passed.vendorExits, idle) {
			return idle
		}
	}
	return nil
}
