package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// maxSetbacks bounds those that one request remembers.
const maxSetbacks = 16

// setback is a try that has failed or was overtaken. Further tries prefer other proxies, and it counts against its own once one succeeds.
type setback struct {
	try  *Try
	step quality.Step
	// ordinary says that it has not stood out from what the proxies usually do.
	ordinary bool
}

// Performance passes how a try has gone to package quality, and asks what is usual. Any goroutine of the request may use it.
type Performance struct{ t *Try }

// Performance returns that of t.
func (t *Try) Performance() Performance { return Performance{t} }

func (p Performance) key() quality.Key {
	key := quality.Key{Namespace: p.t.spec.Namespace, Site: p.t.site.Key, Tier: p.t.spec.Tier}
	if p.t.vendor != nil {
		key.Vendor = p.t.spec.ID
	}
	return key
}

func (p Performance) site(now time.Time) *quality.Site {
	return p.t.m.quality.Site(p.key(), p.t.client.Principal, now)
}

func (p Performance) group(now time.Time) *quality.Group {
	return p.t.m.quality.Group(p.t.spec.groupKey, now)
}

// Expectation says how long tries like this one usually take.
func (p Performance) Expectation() quality.Expectation {
	m := p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	return quality.Expect(p.group(m.o.Clock.Now()), m.quality.Find(p.key()))
}

// Responded notes that the try has opened its tunnel, or has got a response of the site that s describes. s is nil without inspection.
func (p Performance) Responded(took quality.Timing, s *site.Summary) {
	t, m := p.t, p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	group := p.group(now)
	if !took.Reused {
		group.Connected(took.Connect)
	}
	t.proxy.quality.Responded()
	t.proxy.quality.Reached(t.host)
	if !t.request.lastResort { // its body may break like the others
		t.request.chargeSetbacks(now)
	}
	if s == nil {
		return
	}
	record := p.site(now)
	if !took.Reused {
		record.Passed(group, t.spec.ID, quality.Connecting)
	}
	record.Passed(group, t.spec.ID, quality.Waiting)
	if t.request.query.Page.ServerName != "" {
		t.proxy.quality.Verified(t.host)
	}
	if s.Outcome != site.Normal {
		return
	}
	record.Passed(group, t.spec.ID, quality.Receiving)
	record.Served(took, now)
	t.proxy.quality.Rotation.AddPage()
	m.quality.Budget(t.client.Principal).Earn()
	if s.Grade == site.Served {
		p.addSpeed(record, took, now)
	}
	if t.vendor != nil {
		m.vendor.served(t, record, s, now)
	}
}

func (p Performance) addSpeed(record *quality.Site, took quality.Timing, now time.Time) {
	t, id := p.t, p.t.exit.id()
	record.Speeds.Add(id, took, now)
	switch {
	case t.vendor != nil:
	case record.Speeds.Slowness(id, now) == 0:
		t.proxy.quality.FoundOrdinary(t.site.Key)
	case record.Speeds.IsClearlySlow(id):
		t.proxy.quality.FoundSlow(t.site.Key, now)
		t.m.noticed.add(t.proxy)
	}
}

// chargeSetbacks follows a response, which shows that neither the site nor the URL has caused them.
func (r *request) chargeSetbacks(now time.Time) {
	for _, s := range r.setbacks {
		if s.ordinary {
			s.try.Performance().group(now).AddFailure(s.step)
		}
		s.try.blame()
		s.try.proxy.quality.Failed(now)
		r.m.noticed.add(s.try.proxy)
	}
	r.setbacks = nil
}

// Failed notes that an inspected try has failed at a step, with that sign if it has one. It reports whether that is ordinary, and so says
// nothing about the site.
func (p Performance) Failed(step quality.Step, sign site.Sign) (ordinary bool) {
	t, m := p.t, p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	switch known := t.known(); {
	case step == quality.Receiving:
	case !known.Overview().Reached && !t.request.hasDearer(t.spec.Tier, now):
		// Most hosts that have never responded are dead. They are worth further tries only if those can save money.
		return false
	case t.isTest && !p.group(now).IsFlaky(), known.LimitsWith(sign, now):
		// The site is expected to do this.
		return false
	}
	if !p.site(now).Failed(p.group(now), t.spec.ID, step) {
		if step == quality.Receiving { // package blocks judges the other steps
			t.request.addSetback(setback{try: t, step: step})
		}
		return false
	}
	t.request.addSetback(setback{try: t, step: step, ordinary: true})
	return true
}

// BrokeOff notes that the body of an inspected try has broken off on its way to the client. No retry shows the cause, so the proxy is
// avoided only if that keeps happening to it, and not to most others.
func (p Performance) BrokeOff() {
	t, m := p.t, p.t.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.o.Clock.Now()
	record := p.site(now)
	if t.WasCut() || t.vendor != nil || record.Failed(p.group(now), t.spec.ID, quality.Receiving) || record.MostProxiesFail() {
		return
	}
	t.proxy.reputation.avoidFor(t.host, now)
	t.proxy.quality.Failed(now)
	m.noticed.add(t.proxy)
}

func (r *request) addSetback(s setback) {
	if len(r.setbacks) < maxSetbacks {
		r.setbacks = append(r.setbacks, s)
	}
}

// noticedProxies are those about which there may be something to tell.
type noticedProxies map[*proxy]struct{}

func (all noticedProxies) add(p *proxy) { all[p] = struct{}{} }

func (all noticedProxies) report(now time.Time) (found []gatewayapi.ProxyFinding) {
	for p := range all {
		traits := p.quality.Traits(now)
		if p.removed || len(traits) == 0 {
			delete(all, p)
			continue
		}
		for _, trait := range traits {
			found = append(found, gatewayapi.ProxyFinding{Proxy: p.spec.Name, Trait: trait})
		}
	}
	return found[:min(len(found), gatewayapi.MaxProxyFindings)]
}
