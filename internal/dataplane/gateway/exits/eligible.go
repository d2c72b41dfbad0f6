package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// obstacle is a reason why a request may not use an exit. Obstacles can be combined into a set.
type obstacle uint16

const noObstacle obstacle = 0

// The obstacles, in the order in which eligible looks for them.
const (
	// unseen means that the password does not allow the proxy, and unwanted that the user name does
	// not select it.
	unseen obstacle = 1 << iota
	unwanted
	// unavailable means that the proxy takes no new users, and outOfService that even its present
	// users must leave.
	unavailable
	outOfService
	// needsLease means that the proxy is capped.
	needsLease
	// wrongTier means that the request has left the tier, or that a Site keeps the request from the
	// tier or from the namespace.
	wrongTier
	// tooCostly means that the proxy has a price per request, which this request must not pay.
	tooCostly
	// unpaid means that a Budget is closed.
	unpaid
	// failed, passed and passedID are as in Exclusions.
	failed
	passed
	passedID
	inCooldown
	// heldBack means that the evidence about the site keeps the request from the exit for now.
	heldBack
)

// The sets of obstacles that matter for each use of an exit.
const (
	// forRequest applies to every use.
	forRequest = wrongTier | tooCostly | unpaid | failed | passed | inCooldown
	// forMember is for a proxy from the lists of the client's class, which has only those that are
	// available and that the password allows.
	forMember = unwanted | forRequest
	// forUseWithoutLease is for any other proxy.
	forUseWithoutLease = unseen | unavailable | needsLease | forMember | heldBack
	// forLease is for the exit of a lease. A session stays on a proxy that takes no new users, and
	// waits for an exit that is held back.
	forLease = unseen | outOfService | forMember
	// forReturn says whether the exit of a login or a redirect still works. What only concerns one
	// URL must not move the login.
	forReturn = unseen | unwanted | unavailable | failed | inCooldown
)

// candidates says which exits suit one request with one Need. It is valid from a call of at until
// the mutex is released.
type candidates struct {
	m       *Manager
	request *request
	need    *Need
	// client is that of the request, but has no session during a tunnel test.
	client *Client
	// beside is empty unless the exit is for a second try, and then has the tries that are under way.
	beside []*Try

	now       time.Time
	cooldowns inventory.HostCooldowns
	// hindered says that the request has met an exit that is held back. Until then, it needs no survey.
	hindered bool
	// sharesSurvey says that the last survey of the request also holds for similar requests.
	sharesSurvey bool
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

// at must be called each time that the mutex has been taken.
func (c *candidates) at(now time.Time) *candidates {
	c.now = now
	c.sharesSurvey = false
	c.cooldowns = c.m.view.CooldownsFor(c.client, c.request.Host)
	return c
}

// eligible returns the first of those obstacles that keeps the request from e, or noObstacle. It is
// the only function that decides this.
func (c *candidates) eligible(e inventory.Exit, among obstacle) obstacle {
	switch p := e.Proxy; {
	case among&unseen != 0 && !c.m.view.Sees(c.client, p):
		return unseen
	case among&unwanted != 0 && !c.client.Wants(p):
		return unwanted
	case among&unavailable != 0 && (!p.Spec.Available || p.Removed):
		return unavailable
	case among&outOfService != 0 && (!p.Spec.Serving || p.Removed):
		return outOfService
	case among&needsLease != 0 && p.Capped:
		return needsLease
	case among&wrongTier != 0 && !c.mayUseTierOf(p):
		return wrongTier
	case among&tooCostly != 0 && p.PerRequest && !mayPayPerRequest(c):
		return tooCostly
	case among&unpaid != 0 && p.ClosedBudget(c.client.Principal, c.now) != nil:
		return unpaid
	case among&failed != 0 && c.hasFailed(p):
		return failed
	case among&passed != 0 && c.hasPassed(p):
		return passed
	case among&passedID != 0 && c.hasPassedID(e.Vendor):
		return passedID
	case among&inCooldown != 0 && c.isInCooldown(e):
		return inCooldown
	case among&heldBack != 0 && c.standing(e).Access != blocks.Open:
		return heldBack
	}
	return noObstacle
}

// isEligible reports whether none of those obstacles keeps the request from e.
func (c *candidates) isEligible(e inventory.Exit, among obstacle) bool {
	return c.eligible(e, among) == noObstacle
}

// anyExitOf stands for a fixed proxy, or for a new exit of a rotating proxy.
func anyExitOf(p *inventory.Proxy) inventory.Exit { return inventory.Exit{Proxy: p} }

// inspected reports whether the standing of exits matters for the next try.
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

func (c *candidates) isInCooldown(e inventory.Exit) bool {
	return c.client.Pin == "" && c.cooldowns.Of(e, c.now).Active()
}

// failedProxies returns the names of the proxies with the obstacle failed.
func (c *candidates) failedProxies() (names []string) {
	for _, f := range c.need.Exclusions.Failed {
		if f.holds() {
			names = append(names, f.Try.spec.Name)
		}
	}
	return names
}

// passedProxies returns the names of the proxies with the obstacle passed.
func (c *candidates) passedProxies() (names []string) {
	if !c.inspected() {
		return nil
	}
	for _, t := range c.need.Exclusions.Passed {
		names = append(names, t.spec.Name)
	}
	return names
}
