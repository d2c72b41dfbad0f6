package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/sections"
)

// request is the state of a Search. It says which exits suit the request.
type request struct {
	m     *Manager
	query Query
	need  Need
	// client is that of the query, without its session while the request tests a tunnel.
	client *Client
	// crawled is the record of the host. It is nil unless the request is a part of a crawl.
	crawled *breadth.Host
	// isFirstURL says that the host has had no other. awaitedFirstPage is for Search.AwaitFirstPage.
	isFirstURL, awaitedFirstPage bool
	// class is zero unless the request is inspected.
	class sections.Class
	// floor is the lowest tier that further tries may use, and movedUpFrom the one that the request has last left.
	floor, movedUpFrom policy.Tier
	// dearer has the tiers that a control request, a second try or a returning session must not use.
	dearer     policy.Tiers
	lastResort bool
	// hindered says that the request has met an exit that is held back for the site.
	hindered bool
	// queued is when the request first waited for a turn, or zero.
	queued time.Time
	// turn is that of the current try.
	turn pacing.Receipt
	// waitsFor is empty unless the request waits for an exit, which it first did at waited.
	waitsFor gatewayapi.WaitCause
	waited   time.Time

	following following
	// id is blocks.Request.ID.
	id uint64

	failed   failedTries
	passed   passedExits
	setbacks []setback
	// beside is empty unless the search is for a second try, and then has the tries that are under way.
	beside []*Try
	// escapes says that an ID of a vendor has just met a limit, so that the next try takes a new ID.
	escapes bool
	// rejectedNew is the rotating proxy whose new connection the site has rejected for the request, or nil.
	rejectedNew *proxy
	// misrouted is the last proxy whose address family may have kept it from the site, or nil.
	misrouted *spec
	// rejections show something about the site once the request has succeeded.
	rejections []*blocks.Rejection
	loginTurn  blocks.Turn
	// leaving is the last failed try of the session, and successor the one through which another proxy has reached the site since.
	leaving, successor *Try
	// dismissed says that a wait was cut short because the client is stopping.
	dismissed bool
}

func (r *request) aim(need Need) {
	if r.need.TunnelTest && !need.TunnelTest {
		r.floor = 0
	}
	r.need = need
	r.client = r.query.Client
	if need.TunnelTest {
		alone := *r.client
		alone.Session = ""
		r.client = &alone
	}
}

// inspected reports whether the standing of exits matters for the next try.
func (r *request) inspected() bool { return r.query.Page.Address != "" && !r.need.TunnelTest }

func (r *request) strict() bool { return r.client.Session != "" && r.client.Strict }

// tiers returns those that r has not left behind.
func (r *request) tiers() policy.Tiers { return policy.AllTiers &^ policy.Below(r.floor) &^ r.dearer }

func (r *request) hasTried(p *proxy) bool {
	return r.hasFailed(p) || len(r.passed.proxies) > 0 && r.inspected() && slices.Contains(r.passed.proxies, p.spec.Name)
}

func (r *request) hasFailed(p *proxy) bool {
	return len(r.failed.proxies) > 0 && slices.Contains(r.failed.proxies, p.spec.Name)
}

// hasPassed reports whether e has refused r, although the URL may have been the cause.
func (r *request) hasPassed(e exit) bool {
	return slices.Contains(r.passed.proxies, e.proxy.spec.Name) || e.vendor != nil && slices.Contains(r.passed.vendorExits, e.vendor)
}

// mayUseTier reports whether r has not left the tier behind, and its Site in that namespace allows it.
func (r *request) mayUseTier(namespace string, tier policy.Tier) bool {
	return r.tiers().Has(tier) && r.siteAllows(namespace, tier)
}

func (r *request) siteAllows(namespace string, tier policy.Tier) bool {
	return !slices.Contains(r.query.Barred, namespace) && r.m.view.siteAllows(namespace, r.query.Host, tier)
}

// affords reports whether the tier and the Budgets of p allow r to use it.
func (r *request) affords(p *proxy, now time.Time) bool {
	allowed := p.tier == 0 && r.floor == 0 && len(r.query.Barred) == 0 || r.mayUseTier(p.spec.Namespace, p.tier) // not reading the spec saves a cache miss
	return allowed && p.closedBudget(r.client.Principal, now) == nil
}

// standing says whether the evidence lets r go through e.
func (r *request) standing(e exit, now time.Time) blocks.Standing {
	if !r.inspected() || r.lastResort {
		return blocks.Standing{}
	}
	known := r.known(e.proxy.spec.Namespace)
	if known == nil || r.effort(e.proxy.spec.Namespace, now) != breadth.Full {
		return blocks.Standing{}
	}
	standing, bestEffort, inSession := known.Standing(r.m.evidence.describe(e), now), r.query.Page.BestEffort, r.client.Session != ""
	hasNoOther := r.strict() || bestEffort && inSession
	// A control must show that the site works, and the rejection of a second try would not count.
	needsWorkingExit := r.query.Peer == nobody || len(r.beside) > 0
	switch {
	case hasNoOther && refused(standing), bestEffort && standing.Access == blocks.AwaitsControl:
		return blocks.Standing{}
	case standing.Access == blocks.AwaitsTest && r.mayTestScope(e, now):
		return blocks.Standing{}
	case inSession && !hasNoOther && standing.Unusable && standing.Access == blocks.AwaitsTest: // the session has nothing to lose by moving
		standing.Access = blocks.Excluded
	case standing.Access == blocks.Open && e.vendor == nil && !bestEffort && !e.proxy.quality.Rotation.HasRoom(e.proxy.load, now):
		standing.Access = blocks.AwaitsControl
	case needsWorkingExit && (standing.Test || standing.Trial || standing.Unusable):
		standing.Access = blocks.Excluded
	}
	r.hindered = r.hindered || standing.Access != blocks.Open
	return standing
}

func refused(s blocks.Standing) bool {
	return s.Access == blocks.Excluded || s.Access == blocks.GroupBlocked
}

func (r *request) isOpen(e exit, now time.Time) bool { return r.standing(e, now).Access == blocks.Open }

// mayTake reports whether r could use e without a lease.
func (r *request) mayTake(e exit, now time.Time) bool {
	p := e.proxy
	state := policy.Exit{
		Available: p.spec.Available && !p.removed && !p.spec.Capped, Cooldown: r.m.view.cooldownFor(r.client, e, r.query.Host, now), Failed: r.hasTried(p),
	}
	return state.Suits() && r.affords(p, now) && r.isOpen(e, now)
}

// mayUse reports whether, by the view, r can use the lease l.
func (r *request) mayUse(l *lease, now time.Time) bool {
	p, v := l.proxy, r.m.view
	if !v.sees(r.client, p) || !r.client.wants(p) || !r.affords(p, now) || p.spec.Capped && !l.granted.After(now) {
		return false
	}
	if r.client.Session != "" && !l.current() {
		return false
	}
	state := policy.Exit{Serving: p.spec.Serving && !p.removed, Cooldown: v.cooldownFor(r.client, l.exit, r.query.Host, now), Failed: r.hasTried(p)}
	return state.KeepsSession()
}

// hasUntried reports whether a proxy that has not failed r could serve it, now or later.
func (r *request) hasUntried() bool {
	v, untried := r.m.view, 0
	for k, n := range v.kinds(r.client) {
		if r.mayUseTier(k.namespace, k.tier) {
			untried += n
		}
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.failed.proxies, r.passed.proxies)))) {
		p := v.picker.proxies[name]
		if p != nil && r.hasTried(p) && r.client.wants(p) && v.sees(r.client, p) && r.mayUseTier(p.spec.Namespace, p.tier) {
			untried--
		}
	}
	return untried > 0
}

// hasDearer reports whether r could use a proxy in a higher tier than that. A session stays where it is.
func (r *request) hasDearer(tier policy.Tier, now time.Time) bool {
	return r.client.Session == "" && r.hasExitAbove(tier, now)
}

// hasExitAbove is hasDearer without regard to a session.
func (r *request) hasExitAbove(tier policy.Tier, now time.Time) bool {
	v, ev := r.m.view, r.m.evidence
	matching := v.classOf(r.client)
	if r.client.Pin != "" || r.query.Page.staysInTier() {
		return false
	}
	var affordable policy.Tiers
	for k := range matching.census {
		if k.available && r.mayUseTier(k.namespace, k.tier) && k.coverage.Closed(r.client.Principal, now) == nil {
			affordable |= policy.Only(k.tier)
		}
	}
	for p := range matching.members(policy.Above(tier) & affordable) {
		if r.hasTried(p) || !r.affords(p, now) || v.cooldowns.of(p, r.query.Host, now).Active() {
			continue
		}
		if !refused(r.known(p.spec.Namespace).Standing(ev.describe(exit{proxy: p}), now)) {
			return true
		}
	}
	return false
}
