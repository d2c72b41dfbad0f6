package exits

import (
	"time"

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
	// wait chooses again when choice.changed is closed. If choice.until comes first, it gives up
	// with choice.refusal.
	wait
)

type choice struct {
	action  action
	try     *Try
	refusal *Refusal
	changed <-chan struct{}
	until   time.Time
	call    *leaseCall
	// sleeps says that the request does not look for an exit until earlier requests have left its
	// waitQueue. The channel in the field changed then signals when it should look again.
	sleeps bool
}

func useTry(t *Try) choice   { return choice{action: use, try: t} }
func refuse(r Reason) choice { return choice{action: reject, refusal: because(r)} }

// chooser decides, during one call of Search.Acquire, which exit the request uses or what it waits for.
type chooser struct {
	candidates
	search *Search
	// deadline is until when the request may wait.
	deadline time.Time
	// asked says that the request has asked the operator for a lease.
	asked     bool
	following affinityResult
	// favorite is the exit that the last choice has preferred (favoriteIn), or zero.
	favorite inventory.Exit
}

func (c *chooser) prepare(need *Need) {
	c.setNeed(need)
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

// decide says what the request does next, judging only by the gateway's own view of the proxies.
func (c *chooser) decide() choice {
	v := c.m.view
	login := v.LoginOf(c.client)
	c.favorite = inventory.Exit{}
	var local choice
	switch {
	case !v.IsFresh(c.now):
		return refuse(NotReady)
	case login == nil:
		return refuse(InvalidCredentials)
	case c.request.isRefusedBy(v.HostsOf(c.client)):
		return refuse(HostNotAllowed)
	case login.Contradicts(&c.client.Filter):
		// one proxy could offer choices that satisfy each of two conflicting selectors
		return refuse(NothingMatches)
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
		return c.waitFor(c.m.waiting.changed, NothingFree)
	}
	return choice{action: ask, call: c.prepareCall(login, avoid)}
}

func (c *chooser) pinned() choice {
	p := c.m.view.Proxy(c.client.Pin)
	if p == nil {
		return refuse(PinUnknown)
	}

	switch c.firstObstacle(anyExitOf(p), unseen|unwanted|unavailable|wrongTier|tooCostly) {
	case noObstacle:
	case unavailable:
		return refuse(PinUnavailable)
	case tooCostly:
		return refuse(PricedPerRequest)
	case wrongTier:
		return refuse(AboveMaxTier)
	default:
		return refuse(PinUnknown)
	}

	if c.request.Affinity != nil && !c.followWithin(p) {
		return refuse(PinUnavailable)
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
	suits := func(p *inventory.Proxy) bool { return c.isOpen(anyExitOf(p), forRequest|heldBack) }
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
