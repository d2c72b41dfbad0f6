package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// action is what a request that needs an exit does next.
type action uint8

const (
	// ask sends choice.call to the operator. When one of the chooser's steps returns it, it means
	// that the step has found no exit and that the next step is tried.
	ask action = iota
	// use sends the request with the try in choice.try.
	use
	// reject gives up with choice.refusal.
	reject
	// wait chooses again when choice.changed is closed. If the time runs out first, it gives up
	// with choice.refusal.
	wait
)

type choice struct {
	action  action
	try     *Try
	refusal *Refusal
	changed <-chan struct{}
	// overtime is how long the request waits beyond its own deadline, for something that is already
	// on its way.
	overtime time.Duration
	call     *leaseCall
	// forCheck says that the request waits for the result of a control request, which tests an exit.
	forCheck bool
	// sleeps says that the request does not look for an exit until earlier requests have left its
	// waitQueue. The channel in the field changed then signals when it should look again.
	sleeps bool
}

// cause says what the request waits for, if the choice is to wait or to ask.
func (c *choice) cause() gatewayapi.WaitCause {
	switch {
	case c.action == ask:
	case c.forCheck, c.refusal.Reason == RateLimited, c.refusal.Reason == SiteDown:
		return gatewayapi.ForPause
	case c.refusal.Reason == OverBudget:
		return gatewayapi.ForBudget
	case c.refusal.Reason == NotReady:
		return gatewayapi.ForOperator
	}
	return gatewayapi.ForExit
}

// again is the choice that makes the request choose again at once.
var again = func() choice {
	closed := make(chan struct{})
	close(closed)
	return waitFor(closed, callTimeout, because(NothingFree))
}()

func useTry(t *Try) choice         { return choice{action: use, try: t} }
func rejectWith(r *Refusal) choice { return choice{action: reject, refusal: r} }

func waitFor(changed <-chan struct{}, overtime time.Duration, otherwise *Refusal) choice {
	return choice{action: wait, changed: changed, overtime: overtime, refusal: otherwise}
}

// chooser decides, during one call of Search.Acquire, which exit the request uses or what it waits for.
type chooser struct {
	candidates
	search *Search
	// deadline is until when the request may wait.
	deadline time.Time
	// asked says that the request has asked the operator for a lease.
	asked bool
	// escapes says that the try must take a new exit ID of a rotating proxy, to see whether that
	// avoids the site's limit. It starts as Need.Escapes, and is cleared once the request is queued
	// at a rate-limited site.
	escapes   bool
	following affinityResult
}

func (c *chooser) prepare(need *Need) {
	c.setNeed(need)
	c.escapes = need.Escapes
	c.following = affinityResult{}
}

// waitsUntil returns until when the try that is being chosen may wait for an exit.
func (c *chooser) waitsUntil() time.Time {
	switch {
	case c.need.Wait == NoWait, c.need.Wait == WaitIfUntried && !c.hasUntried():
		return c.now
	case c.inspected():
		return policy.Later(c.request.Page.Deadline, c.now)
	}
	return c.now.Add(c.client.Wait)
}

func (c *chooser) left() time.Duration { return c.deadline.Sub(c.now) }

// awaitChange returns the choice to wait for the next change and then choose again. The request
// waits until its deadline plus overtime, and is then refused with otherwise.
func (c *chooser) awaitChange(overtime time.Duration, otherwise *Refusal) choice {
	return waitFor(c.m.waiting.changed, overtime, otherwise)
}

// decide says what the request does next, judging only by the gateway's own view of the proxies.
func (c *chooser) decide() choice {
	v := c.m.view
	login := v.LoginOf(c.client)
	var local choice
	switch {
	case !v.IsFresh(c.now):
		return rejectWith(because(NotReady))
	case login == nil:
		return rejectWith(because(InvalidCredentials))
	case c.request.isRefusedBy(v.HostsOf(c.client)):
		return rejectWith(because(HostNotAllowed))
	case login.Contradicts(&c.client.Filter):
		// one proxy could offer choices that satisfy each of two conflicting selectors
		return rejectWith(because(NothingMatches))
	case len(c.beside) > 0 && c.request.keepsExit():
		local = c.sameExit()
	case c.client.Pin != "":
		local = c.pinned()
	case c.inSession():
		local = c.session()
	default:
		local = c.unbound()
	}

	if local.action != ask {
		return local
	}

	var avoid []string
	meetsCooldown := c.request.Page.BestEffort && c.cooldowns.Any()
	if c.inspected() && (c.metHeldBackExit || meetsCooldown) && c.following.exit.Proxy == nil {
		found := c.survey(c.need.Tiers.Allowed())
		if held := c.heldBack(found); held.action != ask {
			return held
		}
		avoid = found.avoid
	}

	if !v.IsConnected() {
		return c.withoutOperator(c.m.waiting.changed)
	}
	if c.asked && c.left() > 0 && !c.mayQueue() { // the operator would only refuse again
		return c.awaitChange(0, because(NothingFree))
	}
	return choice{action: ask, call: c.prepareCall(login, avoid)}
}

func (c *chooser) pinned() choice {
	p := c.m.view.Proxy(c.client.Pin)
	if p == nil {
		return rejectWith(because(PinUnknown))
	}

	switch c.eligible(anyExitOf(p), unseen|unwanted|unavailable|wrongTier|tooCostly) {
	case noObstacle:
	case unavailable:
		return rejectWith(because(PinUnavailable))
	case tooCostly:
		return rejectWith(because(PricedPerRequest))
	case wrongTier:
		return rejectWith(because(AboveMaxTier))
	default:
		return rejectWith(because(PinUnknown))
	}

	if c.request.Affinity != nil && !c.followWithin(p) {
		return rejectWith(because(PinUnavailable))
	}
	if closed := p.ClosedBudget(c.client.Payer(), c.now); closed != nil {
		return c.awaitBudget(closed)
	}
	if p.Capped {
		return choice{action: ask}
	}
	return useTry(c.begin(p, nil))
}

// unbound chooses an exit for a request without a session. Unless the request must use the exit of
// an earlier request, it uses the best uncapped proxy, or waits for a cheaper proxy.
func (c *chooser) unbound() choice {
	if a := c.affinity(); a != nil {
		if followed, decided := c.follow(a); decided {
			return followed
		}
	}

	matching := c.m.view.ClassOf(c.client)
	// For a client with neither a session nor a pinned proxy, the class holds only proxies that it
	// wants. Omitting the check Client.Wants saves a cache miss.
	suits := func(p *inventory.Proxy) bool { return c.isEligible(anyExitOf(p), forRequest|heldBack) }
	if sites := c.m.evidence.Sites; !c.inspected() && sites.CountBlocked() > 0 {
		isUnblocked := func(p *inventory.Proxy) bool {
			return suits(p) && !sites.Get(c.siteKey(p.Spec.Namespace)).Group(p.Spec.Group).Blocked
		}
		if found := c.lowestTier(matching, isUnblocked); found.action != ask {
			return found
		}
	}
	return c.lowestTier(matching, suits)
}
