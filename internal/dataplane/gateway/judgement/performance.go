package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// Performance records the speed and the failures of tries. Package quality decides which speeds and
// failures are usual.
type Performance struct {
	table        quality.Table
	ignoresSpeed bool
	// noticed has the proxies that may have a finding to report to users.
	noticed map[*Proxy]*gatewayapi.Proxy
}

// Site returns the record of the site of sub, and adds it if it is new.
func (p *Performance) Site(sub *Subject, now time.Time) *quality.Site {
	return p.table.Site(sub.qualityKey(), sub.Principal, now)
}

// Group returns the record of the group of sub, and adds it if it is new.
func (p *Performance) Group(sub *Subject, now time.Time) *quality.Group {
	return p.table.Group(sub.GroupKey, now)
}

// Budget returns the budget of a principal for second tries.
func (p *Performance) Budget(principal string) *quality.Budget { return p.table.Budget(principal) }

// Expect says how long tries with the group and the site of sub usually take.
func (p *Performance) Expect(sub *Subject, now time.Time) quality.Expectation {
	return quality.Expect(p.Group(sub, now), p.table.Find(sub.qualityKey()))
}

// Slowest returns about the longest time that recent responses of the site of sub have taken
// (quality.Site.Slowest).
func (p *Performance) Slowest(sub *Subject) time.Duration {
	return p.table.Find(sub.qualityKey()).Slowest()
}

// Speeds returns the measured speeds of the fixed exits of a tier at a site, or nil.
func (p *Performance) Speeds(site blocks.Key, tier policy.Tier) *quality.Speeds {
	record := p.table.Find(quality.Key{Namespace: site.Namespace, Site: site.Site, Tier: tier})
	if record == nil {
		return nil
	}
	return &record.Speeds
}

// SlownessForSession returns how many times as long a fixed exit takes at a site as the faster
// exits, or 0 if it is not known to be slow (quality.Speeds.KnownSlowness). It considers requests
// both with and without a session or a login.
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

// Opened notes that the try sub has opened a tunnel.
func (p *Performance) Opened(sub *Subject, took quality.Timing, now time.Time) {
	p.connected(sub, took, now)
}

func (p *Performance) connected(sub *Subject, took quality.Timing, now time.Time) *quality.Group {
	group := p.Group(sub, now)
	if !took.Reused {
		group.Connected(took.Connect)
	}
	sub.Proxy.quality.Responded()
	sub.Proxy.quality.Reached(sub.Host)
	return group
}

// Response is what the site has sent for an inspected try.
type Response struct {
	Timing  quality.Timing
	Summary *site.Summary
	// Verified says that the response has come over TLS, so that the proxy has shown a good certificate.
	Verified bool
	// Renewal says what the try should find out after the request's earlier rejections, such as whether
	// a new exit ID avoids the site's limit. It matters only for an exit ID of a rotating vendor.
	Renewal Renewal
}

// Responded notes the site's response to the try sub.
func (p *Performance) Responded(sub *Subject, r *Response, now time.Time) Effects {
	group, record := p.connected(sub, r.Timing, now), p.Site(sub, now)
	if !r.Timing.Reused {
		record.Passed(group, sub.Spec.ID, quality.Connecting)
	}
	record.Passed(group, sub.Spec.ID, quality.Waiting)
	if r.Verified {
		sub.Proxy.quality.Verified(sub.Host)
	}

	if r.Summary.Outcome != site.Normal {
		return Effects{}
	}

	record.Passed(group, sub.Spec.ID, quality.Receiving)
	record.Served(r.Timing, now)
	sub.Proxy.quality.Rotation.AddPage()
	p.table.Budget(sub.Principal).Earn()
	if r.Summary.Grade == site.Served {
		p.addSpeed(sub, record, r.Timing, now)
	}
	if sub.VendorID == nil {
		return Effects{}
	}
	return servedID(sub, record, r.Renewal, now)
}

// Overtaken notes that the try sub was cut because another try was faster. waited is how long sub
// had waited.
func (p *Performance) Overtaken(sub *Subject, waited time.Duration, now time.Time) {
	p.addSpeed(sub, p.Site(sub, now), quality.Timing{Wait: waited}, now)
}

func (p *Performance) addSpeed(sub *Subject, record *quality.Site, took quality.Timing, now time.Time) {
	if p.ignoresSpeed {
		return
	}
	if sub.Bound {
		if sub.VendorID == nil { // a new session gets a new ID anyway
			record.BoundSpeeds.Add(sub.ExitID, took, now)
		}
		return
	}

	record.Speeds.Add(sub.ExitID, took, now)
	switch {
	case sub.VendorID != nil:
	case record.Speeds.Slowness(sub.ExitID, now) == 0:
		sub.Proxy.quality.FoundOrdinary(sub.Site.Key)
	case record.Speeds.IsClearlySlow(sub.ExitID):
		sub.Proxy.quality.FoundSlow(sub.Site.Key, now)
		p.notice(sub)
	}
}

// Failed notes that the try sub has failed at a step. It reports whether such failures at the site
// are no more frequent than is usual for the proxy's group, so that the failure says nothing about
// the site.
func (p *Performance) Failed(sub *Subject, step quality.Step, now time.Time) (ordinary bool) {
	return p.Site(sub, now).Failed(p.Group(sub, now), sub.Spec.ID, step)
}

// Blame counts a failure against the proxy of sub, because a later try has shown that neither the
// site nor the URL was the cause. lastError is as in gatewayapi.ProxyFinding.
func (p *Performance) Blame(sub *Subject, lastError string, now time.Time) {
	sub.Proxy.quality.Failed(lastError, now)
	p.notice(sub)
}

// BrokeOff notes that the response body of the try sub has broken off on its way to the client. No
// retry shows the cause, so the proxy is avoided only if that keeps happening to it, and not to
// most other proxies.
func (p *Performance) BrokeOff(sub *Subject, now time.Time) {
	if sub.VendorID != nil || p.Failed(sub, quality.Receiving, now) || p.Site(sub, now).MostProxiesFail() {
		return
	}
	sub.Proxy.Reputation.AvoidFor(sub.Host, now)
	p.Blame(sub, quality.Receiving.Failure(), now)
}

// Forged notes that the proxy of sub has shown a bad certificate for a host that another proxy has
// then verified.
func (p *Performance) Forged(sub *Subject, now time.Time) {
	sub.Proxy.quality.Forged(sub.Host, now)
	p.notice(sub)
}

// maxResets bounds how often a control request is repeated after a reset, because those requests
// may have reached the site.
const maxResets = 2

// ControlReached notes that a control request, which tests the exit of sub, has ended in any way
// other than finding the site unreachable.
func (p *Performance) ControlReached(sub *Subject) { sub.Proxy.quality.Reached(sub.Host) }

// ControlFailed notes that inARow consecutive control requests through the exit of sub have found
// the site unreachable. sign is the kind of the last failure. ControlFailed reports whether proxies
// of the same group often fail in that way, so that the failures show nothing yet.
func (p *Performance) ControlFailed(sub *Subject, sign site.Sign, inARow int, now time.Time) (mayBeChance bool) {
	mayRepeat := sign != site.Reset || inARow <= maxResets
	if mayRepeat && !sub.Proxy.quality.IsShutOut(sub.Host) && p.Group(sub, now).MayFailInARow(inARow) {
		return true
	}
	if inARow > 1 {
		sub.Proxy.quality.ShutOut(sub.Host)
	}
	return false
}

func (p *Performance) notice(sub *Subject) { p.noticed[sub.Proxy] = sub.Spec }

// findings returns what users are told about the proxies in noticed, and removes the proxies that
// have nothing to report.
func (p *Performance) findings(isGone func(name, id string) bool, now time.Time) (found []gatewayapi.ProxyFinding) {
	for proxy, spec := range p.noticed {
		traits := proxy.quality.Traits(now)
		if len(traits) == 0 || isGone(spec.Name, spec.ID) {
			delete(p.noticed, proxy)
			continue
		}
		for _, trait := range traits {
			found = append(found, proxy.quality.Finding(spec.Name, trait))
		}
	}
	return found[:min(len(found), gatewayapi.MaxProxyFindings)]
}
