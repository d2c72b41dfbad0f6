package exits

import (
	"math/bits"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// obstacle names a row of standingTable. Obstacles can be combined into a set.
type obstacle uint32

const noObstacle obstacle = 0

// The obstacles, in the order of their rows.
const (
	unseen obstacle = 1 << iota
	unwanted
	unavailable
	outOfService
	needsLease
	wrongTier
	tooCostly
	unpaid
	failed
	passed
	passedID
	inCooldown
	refused
	groupBlocked
	onTrial
	paused
	checking
	vendorPaused
	resting
	testIsDue
	unreliable
	wrongPages
	unproven
	limited
	forges
	slowForRequest
	stalled
	failing
)

// Some obstacles have a common cause.
const (
	// refusedBySite has the obstacles that are not worth waiting for.
	refusedBySite = refused | groupBlocked
	// heldBack has the obstacles with which the evidence about the site keeps a request from an exit.
	heldBack = refusedBySite | paused | checking
	// risky has the signs that the site will reject the request, or give it a wrong page.
	risky = resting | unreliable | wrongPages
	// fromSite has the rows that read candidates.atSite.
	fromSite = heldBack | onTrial | testIsDue | risky | unproven
)

// Each use of an exit heeds its own set of obstacles.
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

	// forPick has the obstacles for which a pick prefers another proxy of the tier. It lacks failing,
	// because inventory.TierList.Pick itself puts those proxies last.
	forPick = vendorPaused | risky | limited | forges | slowForRequest
	// forFirstChoice has the obstacles that keep a proxy from being chosen without a pick.
	forFirstChoice = forPick | failing
	// forTurn has the obstacles for which a pacing queue is offered other proxies.
	forTurn = risky | unproven | limited | forges | slowForRequest | stalled | failing
	// forShortlist has the obstacles that are the same for similar requests.
	forShortlist = inCooldown | heldBack | risky | failing
	// forViews has the obstacles that users are shown: all but those that depend on one client or
	// request. It is a complement, so that it includes each row that is added later.
	forViews = ^(unseen | unwanted | needsLease | tooCostly | stalled)
)

// These say what an obstacle means for a request.
const (
	open       gatewayapi.Access = ""
	lastChoice                   = gatewayapi.LastChoice
	held                         = gatewayapi.InCooldown
	excluded                     = gatewayapi.Excluded
)

// standingRow is one reason for which an exit is not open for a request.
type standingRow struct {
	obstacle obstacle
	access   gatewayapi.Access
	// shownAs is the cause that users are told. It is empty for an obstacle that only one client or
	// request can meet.
	shownAs gatewayapi.SkipCause
	applies func(*candidates, inventory.Exit) bool
}

// standingTable says how an exit stands with a request: the first row that applies decides, and an exit
// without one is open. The picker and the views have no other source for that.
var standingTable = []standingRow{
	// The client's password does not allow the proxy.
	{unseen, excluded, "", func(c *candidates, e inventory.Exit) bool { return !c.m.view.Sees(c.client, e.Proxy) }},
	// The client's user name does not select the proxy.
	{unwanted, excluded, "", func(c *candidates, e inventory.Exit) bool { return !c.client.Wants(e.Proxy) }},
	// The proxy takes no new users.
	{unavailable, excluded, "", func(_ *candidates, e inventory.Exit) bool {
		return !e.Proxy.Spec.Available || e.Proxy.Removed
	}},
	// Even the present users of the proxy must leave it.
	{outOfService, excluded, "", func(_ *candidates, e inventory.Exit) bool {
		return !e.Proxy.Spec.Serving || e.Proxy.Removed
	}},
	// The proxy has a cap on concurrent leases, so it can be used only with a lease from the operator.
	{needsLease, excluded, "", func(_ *candidates, e inventory.Exit) bool { return e.Proxy.Capped }},
	// The request has left the tier, or a Site keeps it from the tier or from the namespace.
	{wrongTier, excluded, gatewayapi.SkipsForTier, func(c *candidates, e inventory.Exit) bool {
		return !c.mayUseTierOf(e.Proxy)
	}},
	// The proxy has a price per request, which this request must not pay.
	{tooCostly, excluded, "", func(c *candidates, e inventory.Exit) bool {
		return e.Proxy.PerRequest && !mayPayPerRequest(c)
	}},
	// A Budget that covers the proxy allows the principal no further spending.
	{unpaid, excluded, gatewayapi.SkipsForBudget, func(c *candidates, e inventory.Exit) bool {
		return e.Proxy.ClosedBudget(c.client.Payer(), c.now) != nil
	}},
	// The proxy has failed the request, or the request's session has left it.
	{failed, excluded, "", func(c *candidates, e inventory.Exit) bool { return c.hasFailed(e.Proxy) }},
	// The site has rejected the request through the proxy.
	{passed, excluded, "", func(c *candidates, e inventory.Exit) bool { return c.hasPassed(e.Proxy) }},
	// The site has rejected the request through this ID of a rotating proxy.
	{passedID, excluded, "", func(c *candidates, e inventory.Exit) bool { return c.hasPassedID(e.Vendor) }},

	// The operator has the exit in cooldown. A client that pins the proxy may use it all the same.
	{inCooldown, held, gatewayapi.SkipsForCooldown, func(c *candidates, e inventory.Exit) bool {
		return c.client.Pin == "" && c.cooldowns.Of(e, c.now).Active()
	}},
	// The site has refused the exit for so long that no request waits for it.
	{refused, held, gatewayapi.SkipsRefused, siteGives(blocks.Excluded)},
	// The site refuses the exit's whole pool, list or vendor.
	{groupBlocked, held, gatewayapi.SkipsRefused, siteGives(blocks.GroupBlocked)},
	// The same, but one request may test that now. The picker lets it, so only the views heed this row.
	{onTrial, held, gatewayapi.SkipsRefused, func(c *candidates, _ inventory.Exit) bool { return c.atSite.Trial }},
	// The site has limited the exit or failed through it, and the next test request is not due yet.
	{paused, held, gatewayapi.SkipsPaused, siteGives(blocks.AwaitsTest)},
	// A control request is testing the exit, or the exit is being tested for rotation.
	{checking, held, gatewayapi.SkipsPaused, siteGives(blocks.AwaitsControl)},
	// The vendor has applied a limit of its own. A request without another exit waits for its end.
	{vendorPaused, held, gatewayapi.SkipsPaused, func(c *candidates, e inventory.Exit) bool {
		return c.m.vendorPauses.any() && vendorPauseEnd(c, e.Proxy.Spec.ID).After(c.now)
	}},

	// The site has refused the exit, in this crawl or an earlier one, and nothing would replace it. If
	// more exits would shorten a queue, a first try may take it ahead of time.
	{resting, lastChoice, gatewayapi.SkipsResting, func(c *candidates, _ inventory.Exit) bool {
		isNeeded := c.use == forQueueThatLacksExits && c.atSite.HasRested && len(c.request.rejections) == 0
		return c.atSite.Rests && !isNeeded && !c.isWorthATry()
	}},
	// That rest is over, but the site has not served the exit since. The picker lets the next request test
	// it, so only the views heed this row.
	{testIsDue, lastChoice, gatewayapi.SkipsUntested, func(c *candidates, e inventory.Exit) bool {
		return c.atSite.WasRefused || c.m.recall.AwaitsPage(c.crawlIn(e.Proxy.Spec.Namespace), e.Proxy.Spec.ID)
	}},
	// The exit has rarely or never worked, and a request that has been rejected must not test it.
	{unreliable, lastChoice, "", func(c *candidates, _ inventory.Exit) bool {
		return len(c.request.rejections) > 0 && (c.atSite.Unreliable || c.atSite.OnlyRejected) && !c.isWorthATry()
	}},
	// The exit has got a page that may be a block page.
	{wrongPages, lastChoice, gatewayapi.SkipsFailing, func(c *candidates, _ inventory.Exit) bool {
		return c.mayGetWrongPage(c.atSite.WrongPages, c.use)
	}},
	// The request cannot be repeated, and the site is not known to serve the exit.
	{unproven, lastChoice, "", func(c *candidates, e inventory.Exit) bool {
		return c.request.Proven != (Ref{}) &&
			(c.atSite.Test || c.atSite.Trial || !c.known(e.Proxy.Spec.Namespace).HasServed(e.Proxy.Spec.ID))
	}},
	// The request cannot be repeated, and the site has limited the exit before.
	{limited, lastChoice, "", func(c *candidates, e inventory.Exit) bool {
		return c.request.AvoidsLimited && c.known(e.Proxy.Spec.Namespace).MayLimit(e.Proxy.Spec.ID)
	}},
	// The proxy has forged a certificate.
	{forges, lastChoice, gatewayapi.SkipsFailing, func(c *candidates, e inventory.Exit) bool {
		return c.m.evidence.Performance.Forges(&e.Proxy.Record, c.now)
	}},
	// The proxy is slow for this request, or has failed it by chance.
	{slowForRequest, lastChoice, "", func(c *candidates, e inventory.Exit) bool {
		return slices.ContainsFunc(c.beside, func(t *Try) bool { return t.exit.Proxy == e.Proxy }) ||
			slices.ContainsFunc(c.request.setbacks, func(s setback) bool { return s.try.exit.Proxy == e.Proxy })
	}},
	// The proxy has stopped responding to the queued requests for the host.
	{stalled, lastChoice, "", func(c *candidates, e inventory.Exit) bool {
		return e.Proxy.Record.Backlog.IsStalled(c.request.Host, c.now)
	}},
	// The proxy has just failed, for the host or for all hosts.
	{failing, lastChoice, gatewayapi.SkipsFailing, func(c *candidates, e inventory.Exit) bool {
		return e.Proxy.Record.Reputation.IsAvoided(c.request.Host, c.now)
	}},
}

func siteGives(a blocks.Access) func(*candidates, inventory.Exit) bool {
	return func(c *candidates, _ inventory.Exit) bool { return c.atSite.Access == a }
}

// isWorthATry reports whether a request that is queued at a rate-limited site may take an untried exit.
// Its first retries may, because the exits that have worked can be busy for a long time.
func (c *candidates) isWorthATry() bool {
	return c.use != forTry && c.atSite.Untried && len(c.request.rejections) < site.DefaultMaxTries-1
}

var noRow standingRow

// firstRow returns the first row of the set among that applies to e, or noRow.
func (c *candidates) firstRow(e inventory.Exit, among obstacle, use searchUse) *standingRow {
	table, hasAskedSite := c.m.standings, false
	for among &= 1<<len(table) - 1; among != 0; among &= among - 1 {
		row := &table[bits.TrailingZeros32(uint32(among))]
		if row.obstacle&fromSite != 0 && !hasAskedSite {
			c.atSite, c.use, hasAskedSite = c.availability(e), use, true
		}
		if row.applies(c, e) {
			return row
		}
	}
	return &noRow
}

// firstObstacle returns the first obstacle in the set among that e has for the request, or noObstacle.
func (c *candidates) firstObstacle(e inventory.Exit, among obstacle) obstacle {
	return c.firstRow(e, among, forTry).obstacle
}

// isOpen reports whether e has no obstacle of the set among for the request.
func (c *candidates) isOpen(e inventory.Exit, among obstacle) bool {
	return c.firstObstacle(e, among) == noObstacle
}

// standing is how an exit stands with a request.
type standing struct {
	*standingRow
	// until is when the obstacle ends or is tested next. It is zero if that is unknown.
	until time.Time
	// isStated says that the site itself has named that time.
	isStated bool
	// neverWorked says that the exit is paused and has never worked, although its group has.
	neverWorked bool
}

// standing returns the first obstacle in the set among that e has for the request, with its end.
func (c *candidates) standing(e inventory.Exit, among obstacle, use searchUse) standing {
	s := standing{standingRow: c.firstRow(e, among, use)}
	switch {
	case s.obstacle == inCooldown:
		s.until = c.cooldowns.Of(e, c.now).Until
	case s.obstacle&heldBack != 0:
		s.until, s.isStated, s.neverWorked = c.atSite.Until, c.atSite.Stated, c.atSite.Unusable
	}
	return s
}
