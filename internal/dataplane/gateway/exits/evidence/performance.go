package evidence

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// Performance has the speed and the failures of tries. Package quality says what is usual.
type Performance struct {
	table quality.Table
	// noticed has the proxies about which there may be something to tell.
	noticed map[*Proxy]*gatewayapi.Proxy
}

// Site returns the record of the site of t, and adds it if it is new.
func (p *Performance) Site(t *Try, now time.Time) *quality.Site {
	return p.table.Site(t.qualityKey(), t.Principal, now)
}

// Group returns the record of the group of t, and adds it if it is new.
func (p *Performance) Group(t *Try, now time.Time) *quality.Group {
	return p.table.Group(t.GroupKey, now)
}

// Budget returns the budget of a principal for second tries.
func (p *Performance) Budget(principal string) *quality.Budget { return p.table.Budget(principal) }

// Expect says how long tries like t usually take.
func (p *Performance) Expect(t *Try, now time.Time) quality.Expectation {
	return quality.Expect(p.Group(t, now), p.table.Find(t.qualityKey()))
}

// Slowest is quality.Site.Slowest for the site of t.
func (p *Performance) Slowest(t *Try) time.Duration { return p.table.Find(t.qualityKey()).Slowest() }

// Speeds returns what is known about the fixed exits of a tier at a site, or nil.
func (p *Performance) Speeds(site blocks.Key, tier policy.Tier) *quality.Speeds {
	record := p.table.Find(quality.Key{Namespace: site.Namespace, Site: site.Site, Tier: tier})
	if record == nil {
		return nil
	}
	return &record.Speeds
}

// SlownessForSession is quality.Speeds.KnownSlowness for a fixed exit, by the pages of any requests.
func (p *Performance) SlownessForSession(site blocks.Key, tier policy.Tier, exit string) float64 {
	record := p.table.Find(quality.Key{Namespace: site.Namespace, Site: site.Site, Tier: tier})
	if record == nil {
		return 0
	}
	return max(record.Speeds.KnownSlowness(exit), record.BoundSpeeds.KnownSlowness(exit))
}

// Forges reports whether a proxy has recently shown a false certificate.
func (p *Performance) Forges(proxy *Proxy, now time.Time) bool {
	return len(p.noticed) > 0 && proxy.quality.Forges(now) // not reading the record saves a cache miss
}

// Opened notes that t has opened a tunnel.
func (p *Performance) Opened(t *Try, took quality.Timing, now time.Time) { p.connected(t, took, now) }

func (p *Performance) connected(t *Try, took quality.Timing, now time.Time) *quality.Group {
	group := p.Group(t, now)
	if !took.Reused {
		group.Connected(took.Connect)
	}
	t.Proxy.quality.Responded()
	t.Proxy.quality.Reached(t.Host)
	return group
}

// Response is what the site has sent for an inspected try.
type Response struct {
	Timing  quality.Timing
	Summary *site.Summary
	// Verified says that the response has come over TLS, so that the proxy has shown a good certificate.
	Verified bool
	// Renewal is that of the request. It matters only for an ID of a vendor.
	Renewal Renewal
}

// Responded notes the response to t.
func (p *Performance) Responded(t *Try, r *Response, now time.Time) Effects {
	group, record := p.connected(t, r.Timing, now), p.Site(t, now)
	if !r.Timing.Reused {
		record.Passed(group, t.Spec.ID, quality.Connecting)
	}
	record.Passed(group, t.Spec.ID, quality.Waiting)
	if r.Verified {
		t.Proxy.quality.Verified(t.Host)
	}
	if r.Summary.Outcome != site.Normal {
		return Effects{}
	}
	record.Passed(group, t.Spec.ID, quality.Receiving)
	record.Served(r.Timing, now)
	t.Proxy.quality.Rotation.AddPage()
	p.table.Budget(t.Principal).Earn()
	if r.Summary.Grade == site.Served {
		p.addSpeed(t, record, r.Timing, now)
	}
	if t.VendorID == nil {
		return Effects{}
	}
	return servedID(t, record, r.Renewal, now)
}

// Overtaken notes that t was cut after it had waited so long.
func (p *Performance) Overtaken(t *Try, waited time.Duration, now time.Time) {
	p.addSpeed(t, p.Site(t, now), quality.Timing{Wait: waited}, now)
}

func (p *Performance) addSpeed(t *Try, record *quality.Site, took quality.Timing, now time.Time) {
	if t.Bound {
		if t.VendorID == nil { // a new session gets a new ID anyway
			record.BoundSpeeds.Add(t.ExitID, took, now)
		}
		return
	}
	record.Speeds.Add(t.ExitID, took, now)
	switch {
	case t.VendorID != nil:
	case record.Speeds.Slowness(t.ExitID, now) == 0:
		t.Proxy.quality.FoundOrdinary(t.Site.Key)
	case record.Speeds.IsClearlySlow(t.ExitID):
		t.Proxy.quality.FoundSlow(t.Site.Key, now)
		p.notice(t)
	}
}

// Failed notes that t has failed at a step. It reports whether that is ordinary for such proxies, and so says nothing about the site.
func (p *Performance) Failed(t *Try, step quality.Step, now time.Time) (ordinary bool) {
	return p.Site(t, now).Failed(p.Group(t, now), t.Spec.ID, step)
}

// Blame counts a failure against the proxy of t, because a later try has shown that neither the site nor the URL was the cause.
func (p *Performance) Blame(t *Try, now time.Time) {
	t.Proxy.quality.Failed(now)
	p.notice(t)
}

// BrokeOff notes that the body of t has broken off on its way to the client. No retry shows the cause, so the proxy is avoided only if that
// keeps happening to it, and not to most other proxies.
func (p *Performance) BrokeOff(t *Try, now time.Time) {
	if t.VendorID != nil || p.Failed(t, quality.Receiving, now) || p.Site(t, now).MostProxiesFail() {
		return
	}
	t.Proxy.Reputation.AvoidFor(t.Host, now)
	p.Blame(t, now)
}

// Forged notes that the proxy of t has shown a bad certificate for a host that another proxy has then verified.
func (p *Performance) Forged(t *Try, now time.Time) {
	t.Proxy.quality.Forged(t.Host, now)
	p.notice(t)
}

// maxResets bounds how often a control request is repeated after a reset, because those requests may have reached the site.
const maxResets = 2

// ControlReached notes that a control request of t has not found the site unreachable.
func (p *Performance) ControlReached(t *Try) { t.Proxy.quality.Reached(t.Host) }

// ControlFailed notes that the control requests of t have now found the site unreachable so often in a row, and last with that sign. It
// reports whether such proxies often fail in that way, so that the failures show nothing yet.
func (p *Performance) ControlFailed(t *Try, sign site.Sign, inARow int, now time.Time) (mayBeChance bool) {
	mayRepeat := sign != site.Reset || inARow <= maxResets
	if mayRepeat && !t.Proxy.quality.IsShutOut(t.Host) && p.Group(t, now).MayFailInARow(inARow) {
		return true
	}
	if inARow > 1 {
		t.Proxy.quality.ShutOut(t.Host)
	}
	return false
}

func (p *Performance) notice(t *Try) { p.noticed[t.Proxy] = t.Spec }

// findings returns what users are told about the noticed proxies, and forgets those about which there is nothing to tell.
func (p *Performance) findings(isGone func(name, id string) bool, now time.Time) (found []gatewayapi.ProxyFinding) {
	for proxy, spec := range p.noticed {
		traits := proxy.quality.Traits(now)
		if len(traits) == 0 || isGone(spec.Name, spec.ID) {
			delete(p.noticed, proxy)
			continue
		}
		for _, trait := range traits {
			found = append(found, gatewayapi.ProxyFinding{Proxy: spec.Name, Trait: trait})
		}
	}
	return found[:min(len(found), gatewayapi.MaxProxyFindings)]
}
