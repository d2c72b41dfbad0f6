package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// obstacle is a reason why a request may not use an exit. Obstacles can be combined into a set.
type obstacle uint16

const noObstacle obstacle = 0

// The obstacles, in the order in which eligible looks for them.
const (
	// unseen means that the client's password does not allow the proxy.
	unseen obstacle = 1 << iota
	// unwanted means that the client's user name does not select the proxy.
	unwanted
	// unavailable means that the proxy takes no new users.
	unavailable
	// outOfService means that even the present users of the proxy must leave it.
	outOfService
	// needsLease means that the proxy has a cap on concurrent leases, and so can be used only with
	// a lease from the operator.
	needsLease
	// wrongTier means that the request has left the tier, or that a Site keeps the request from the
	// tier or from the namespace.
	wrongTier
	// tooCostly means that the proxy has a price per request, which this request must not pay.
	tooCostly
	// unpaid means that a Budget which covers the proxy allows the principal no further spending.
	unpaid
	// failed means that the proxy has failed the request, or that its session has left the proxy
	// (Exclusions.Failed).
	failed
	// passed means that the site has refused the request through the proxy (Exclusions.Passed).
	passed
	// passedID means that the site has refused the request through this exit ID of a rotating proxy
	// (Exclusions.PassedIDs).
	passedID
	inCooldown
	// heldBack means that the evidence about the site, such as a pause or a block, keeps the
	// request from the exit for now.
	heldBack
)

// The sets of obstacles that matter for each use of an exit.
const (
	// forRequest has the obstacles that matter for every use of an exit.
	forRequest = wrongTier | tooCostly | unpaid | failed | passed | inCooldown
	// forMember has the obstacles that matter for a proxy taken from the client's inventory.Class.
	// The lists of a class have only proxies that are available and that the password allows.
	forMember = unwanted | forRequest
	// forUseWithoutLease has the obstacles that matter for a proxy that is used without a lease,
	// and was not taken from the lists of the client's class.
	forUseWithoutLease = unseen | unavailable | needsLease | forMember | heldBack
	// forLease has the obstacles that matter for the exit of a lease. A session stays on a proxy
	// that takes no new users, and waits for an exit that is held back.
	forLease = unseen | outOfService | forMember
	// forReturn has the obstacles that show that the exit of a login or a redirect no longer works.
	// An obstacle that concerns only one URL must not move the login to another exit.
	forReturn = unseen | unwanted | unavailable | failed | inCooldown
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

// eligible returns the first obstacle that keeps the request from using the exit e, or noObstacle
// if there is none. It tests only the obstacles whose bits are set in among. No other function
// decides whether a request may use an exit.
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
	case among&unpaid != 0 && p.ClosedBudget(c.client.Payer(), c.now) != nil:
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

// isEligible reports whether no obstacle in the set among keeps the request from e.
func (c *candidates) isEligible(e inventory.Exit, among obstacle) bool {
	return c.eligible(e, among) == noObstacle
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

func (c *candidates) isInCooldown(e inventory.Exit) bool {
	return c.client.Pin == "" && c.cooldowns.Of(e, c.now).Active()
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
