package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// candidates says which exits suit one request, given the results of its earlier tries (its Need). Call
// its method named at after taking the Manager's mutex. It is then valid until the mutex is released.
type candidates struct {
	m       *Manager
	request *request
	need    *Need
	// client is the request's client, but without its session during a tunnel test (Need.TunnelTest).
	client *Client
	// beside has the request's tries that are under way, if the exit is wanted for a second try in
	// parallel with them. Otherwise it is empty.
	beside []*Try

	now       time.Time
	cooldowns inventory.HostCooldowns
	// metHeldBackExit says that the request has met an exit that it may not use because of the
	// evidence about its site, such as a pause or a block. Until then, the request needs no survey
	// of all its exits.
	metHeldBackExit bool
	// sharesSurvey says that the request's last survey of its exits is also valid for similar requests.
	sharesSurvey bool
	// ownLoad is how much of the load of the proxy that is being judged comes from the request itself.
	ownLoad int
	// atSite is what the evidence about the site says of the exit that is being judged, and use is what
	// that exit is wanted for. firstRow sets both for the rows of standingTable.
	atSite blocks.Availability
	use    searchUse
}

// noNeed is the Need of a request that has not asked for an exit yet. Nothing changes it.
var noNeed Need

func (m *Manager) candidatesFor(r *request) candidates {
	return candidates{m: m, request: r, need: &noNeed, client: r.Client}
}

func (c *candidates) setNeed(need *Need) {
	c.need = need
	c.client = c.request.Client
	if need.TunnelTest {
		alone := *c.client
		alone.Session = ""
		c.client = &alone
	}
}

// at sets the current time and reloads the host's cooldowns. It must be called each time that the
// mutex has been taken.
func (c *candidates) at(now time.Time) *candidates {
	c.now = now
	c.sharesSurvey = false
	c.cooldowns = c.m.view.CooldownsFor(c.client, c.request.Host)
	return c
}

// anyExitOf returns the exit of p if p is a fixed proxy. For a rotating proxy, the result stands
// for a new exit.
func anyExitOf(p *inventory.Proxy) inventory.Exit { return inventory.Exit{Proxy: p} }

// inspected reports whether the next try is an inspected request, for which it matters how the site
// has treated each exit.
func (c *candidates) inspected() bool { return c.request.Page.Address != "" && !c.need.TunnelTest }

func (c *candidates) inSession() bool { return c.client.Session != "" }

func (c *candidates) inStrictSession() bool { return c.inSession() && c.client.Strict }

func (c *candidates) mayUseTierOf(p *inventory.Proxy) bool {
	if p.Tier == 0 && c.need.Tiers.Floor == 0 && len(c.request.Barred) == 0 { // not reading the Spec saves a cache miss
		return true
	}
	return c.mayUseTier(p.Spec.Namespace, p.Tier)
}

func (c *candidates) mayUseTier(namespace string, tier policy.Tier) bool {
	isBarred := slices.Contains(c.request.Barred, namespace)
	return c.need.Tiers.Allowed().Has(tier) && !isBarred && c.m.view.SiteAllows(namespace, c.request.Host, tier)
}

func (c *candidates) hasFailed(p *inventory.Proxy) bool {
	return slices.ContainsFunc(c.need.Exclusions.Failed, func(f Failure) bool {
		return f.Try.spec.Name == p.Spec.Name && f.holds()
	})
}

func (f Failure) holds() bool {
	switch f.Until {
	case SiteWorks:
		return !f.Try.known().Overview().Reached
	case ExitIsServed:
		return !f.Try.known().HasServed(f.Try.subject.ExitID)
	default:
		return true
	}
}

func (c *candidates) hasPassed(p *inventory.Proxy) bool {
	return c.inspected() && slices.ContainsFunc(c.need.Exclusions.Passed, func(t *Try) bool {
		return t.spec.Name == p.Spec.Name
	})
}

func (c *candidates) hasPassedID(id *inventory.VendorExit) bool {
	return id != nil && slices.ContainsFunc(c.need.Exclusions.PassedIDs, func(t *Try) bool {
		return t.exit.Vendor == id
	})
}

// failedProxies returns the names of the proxies that Exclusions.Failed still excludes.
func (c *candidates) failedProxies() (names []string) {
	for _, f := range c.need.Exclusions.Failed {
		if f.holds() {
			names = append(names, f.Try.spec.Name)
		}
	}
	return names
}

// passedProxies returns the names of the proxies that Exclusions.Passed excludes. It returns nil
// unless the try is inspected.
func (c *candidates) passedProxies() (names []string) {
	if !c.inspected() {
		return nil
	}
	for _, t := range c.need.Exclusions.Passed {
		names = append(names, t.spec.Name)
	}
	return names
}
