package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// admission says under which conditions an inspected try may be sent, for example only as the
// single test of a paused exit.
type admission struct {
	// isTest says that the try tests whether the site again accepts a paused exit or a blocked
	// group of proxies. Only one request at a time may do so.
	isTest bool
	// isTrial says that the site has blocked the try's group of proxies, and that the try tests
	// whether the block has ended.
	isTrial bool
	// scopeTest is set if the try is sent despite a rate limit that only requests for other paths,
	// or of other owners, have met. It says whether the path or the owner differs.
	scopeTest scopes.Dimension
	// testsPlatform says that the try tests an exit that is paused for the hosting platform of the host.
	testsPlatform bool
	// loginLimited says that the site limits the request's credentials.
	loginLimited bool
	// unpaced says that no learned rate limit applies to the try, because its exit ID of a rotating
	// proxy is replaced before the ID meets the site's limit.
	unpaced bool
}

func (a *admission) testsScope() bool { return a.scopeTest != scopes.NoDimension }

// begin starts a try through p. l is the lease under which p is used, or nil.
func (c *chooser) begin(p *inventory.Proxy, l *inventory.Lease) *Try {
	m, r, e := c.m, c.request, c.exitOf(p, l)
	t := m.newTry(c.client, r.Host, e, e.CurrentSpec())
	t.search = c.search
	t.lease = l
	if l != nil && c.inSession() {
		t.session = l.Session
		t.session.Stays()
	}

	t.subject.Crawled = r.crawled
	t.subject.Bound = r.Page.OwnExit
	t.subject.Site = m.view.SiteOf(t.spec.Namespace, r.Host)
	t.subject.Scope = m.evidence.Sites.ScopeOf(t.subject.SiteKey(), r.classes)
	t.forbiddenBelow = c.need.Tiers.Extra.Has(p.Tier)

	if c.inspected() {
		c.beginInspection(t)
	}
	if p.Tier > 0 && l == nil && !t.forbiddenBelow && c.client.Pin == "" {
		t.demand = m.demand.begin(t, m.Shared())
	}
	t.hostListCheck.applies = m.HostsOf(t.client) != nil
	if t.breaksHostList() { // the host list can have changed during a call to the operator
		t.Cut()
	}

	m.register(t, c.now)
	return t
}

func (c *chooser) beginInspection(t *Try) {
	r := c.request
	t.purpose = forInspection
	r.crawled.Tried(c.now)
	t.Effort = c.effort(t.spec.Namespace)
	t.platform = t.subject.PlatformKey()
	t.admission = c.admissionOf(t.exit, t.known())
	c.moveAffinity(t.exit)
	if id := t.subject.VendorID; id != nil {
		id.AddSite(t.subject.SiteKey())
		id.AddSite(t.subject.Scope.Key)
		t.admission.unpaced = !r.keepsExit() && c.m.evidence.Performance.Site(&t.subject, c.now).AddressLimit.Holds()
	}
}

func (c *chooser) admissionOf(e inventory.Exit, known *blocks.Site) (a admission) {
	page, atSite := &c.request.Page, known.Availability(c.m.view.Describe(e), c.now)
	if !c.need.LastResort {
		a.testsPlatform = c.platformAvailability(e).Test
		isHeldBack := atSite.Test || atSite.Trial || a.testsPlatform
		a.isTest = isHeldBack && !page.BestEffort
		a.loginLimited = page.Login != 0 && known != nil && known.LimitsLogin(c.client.Principal, page.Login)
	}

	test := c.scopeTest(e, atSite)
	if a.loginLimited && c.mayTestPath(e) {
		test.by = scopes.ByPath
	}
	if test.by != scopes.NoDimension {
		return admission{isTest: true, scopeTest: test.by}
	}
	return a
}

// beginTest counts t as the one request that tests whether the site accepts a paused exit or a
// blocked group again. If another request has begun that test first, it ends t and reports false.
func (t *Try) beginTest() bool {
	m := t.m
	m.mu.Lock()
	defer m.mu.Unlock()

	now, e := m.o.Clock.Now(), m.view.Describe(t.exit)
	atSite := t.known().Availability(e, now).For(t.client.Principal)
	if t.admission.testsScope() &&
		m.evidence.Sites.Scopes(t.subject.SiteKey()).BeginTest(new(t.request().inClass(t.exit, now)),
			t.admission.scopeTest) {
		return true
	}

	isOpen := !t.admission.testsScope() && atSite.Access == blocks.Open
	if isOpen && t.admission.testsPlatform {
		isOpen = m.evidence.BeginPlatformTest(&t.subject, e, now)
	}

	if !isOpen {
		m.unregister(t, now)
		return false
	}

	t.admission.isTrial = atSite.Trial
	if atSite.Test || atSite.Trial {
		c := &t.search.chooser
		mayBuy := atSite.Trial && e.Replaceable && !c.at(now).takeSurvey(policy.AllTiers, c.need.Exclusions).groupLeft
		m.record(t, blocks.Sending{Exit: e, MayBuy: mayBuy}, now)
	}
	return true
}

// exitOf returns the exit of a new try through p. l is the lease under which p is used, or nil.
func (c *chooser) exitOf(p *inventory.Proxy, l *inventory.Lease) inventory.Exit {
	isDeclared, followed := p.Spec.Rotating != nil, cmp.Or(c.following.exit, c.favorite)
	switch {
	case p.Rotation() == nil, !isDeclared && !c.inspected():
		return inventory.Exit{Proxy: p}
	case isDeclared && c.inSession():
		return l.Exit
	case followed.Proxy == p && followed.Vendor != nil && followed.Vendor.IsUsable():
		return followed
	}

	order := inventory.Order{Proxy: p, Principal: c.client.Principal, Host: c.request.Host}
	if c.inspected() && c.client.Pin == "" {
		order.Reuse = inventory.ReuseKeyOf(c.client, p, c.siteKey(p.Spec.Namespace).Site)
		if idle := c.reusable(order.Reuse); idle != nil && !c.request.escapes {
			return inventory.Exit{Proxy: p, Vendor: idle}
		}
	}

	order.Selectors = []map[string]string{c.client.Filter.Selector}
	if login := c.m.view.LoginOf(c.client); login != nil {
		order.Selectors = append(order.Selectors, login.Selector)
	}
	return inventory.Exit{Proxy: p, Vendor: c.m.inventory.Vendor.Make(&order, c.now)}
}

// reusable returns the idle exit with that key that was used last and suits the request, or nil.
func (c *chooser) reusable(key inventory.ReuseKey) *inventory.VendorExit {
	for _, idle := range c.m.inventory.Vendor.Idle(key) {
		e := inventory.Exit{Proxy: idle.Proxy, Vendor: idle}
		// The pacing queue checks the exit's eligibility again. If the two checks disagreed, the
		// request would choose again for ever.
		if idle.HasExpired(c.now) || !e.IsCurrent() || !c.isOpen(e, passedID|heldBack) {
			continue
		}

		// A new exit ID of a rotating proxy costs little, so the request does not test a paused ID.
		// After a rejection, it also skips an ID that keeps failing, or that has not worked at the
		// site although other exits have.
		atSite := c.known(e.Proxy.Spec.Namespace).Availability(c.m.view.Describe(e), c.now)
		isRisky := atSite.Unreliable && len(c.request.rejections) > 0
		if atSite.Access != blocks.AwaitsTest && !isRisky {
			return idle
		}
	}
	return nil
}

// register counts t as under way.
func (m *Manager) register(t *Try, now time.Time) {
	p := t.exit.Proxy
	t.stock = p.OpenStock()
	t.failing = p.Record.Reputation.IsAvoidedEverywhere(now)
	m.ahead.queues.makeWayFor(t)
	m.tries.add(t)
	p.AddLoad(1)
	m.inventory.Vendor.Use(t.exit.Vendor)
	if t.Effort == breadth.Brief {
		t.subject.Crawled.Pending++
	}

	if t.lease != nil {
		m.inventory.Leases.Use(t.lease)
		t.lease.Served = t.lease.Served || t.purpose == forRelay
	}
}

// unregister undoes register. The traffic of t must have been metered, and its connection must be
// closed or idle.
func (m *Manager) unregister(t *Try, now time.Time) {
	p := t.exit.Proxy
	m.noteDataLocked(t, now)
	m.tries.remove(t)
	p.AddLoad(-1)
	p.Record.Backlog.Remove(&t.activity, t.subject.Host)
	m.endBriefTry(t)
	m.ahead.queues.release(t)
	if t.lease != nil {
		m.inventory.Leases.Unuse(t.lease, now)
	}
	if t.demand != nil {
		t.demand.open--
	}
	if t.admission.isTrial {
		m.record(t, blocks.TrialOver{Exit: m.view.Describe(t.exit)}, now)
	}
	m.inventory.Vendor.Release(t.exit.Vendor, now)
}
