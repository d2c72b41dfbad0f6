package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// action is what a request that needs an exit does next.
type action uint8

const (
	// ask sends choice.call to the operator. Inside a chooser, it means that the next source is tried.
	ask action = iota
	// use starts choice.try.
	use
	// reject gives up with choice.refusal.
	reject
	// wait chooses again when choice.changed is closed. If the time runs out first, it gives up with choice.refusal.
	wait
)

type choice struct {
	action  action
	try     *Try
	refusal *Refusal
	changed <-chan struct{}
	// overtime is how long the request waits beyond its own limit, for something that is already on its way.
	overtime time.Duration
	call     *leaseCall
	// forCheck says that the wait is for a control request.
	forCheck bool
}

// cause says what a request waits for that has made the choice to wait, or to ask.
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

// again chooses again at once.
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

// chooser makes the choices that lead to one try.
type chooser struct {
	r   *request
	v   *view
	now time.Time
	// deadline is until when the request may wait, and asked says that it has asked the operator.
	deadline time.Time
	asked    bool
}

func (c *chooser) left() time.Duration { return c.deadline.Sub(c.now) }

// decide says what the request does next, by the gateway's own view.
func (c *chooser) decide() choice {
	r := c.r
	login := c.v.loginOf(r.client)
	var local choice
	switch {
	case !c.v.fresh(c.now):
		return rejectWith(because(NotReady))
	case login == nil:
		return rejectWith(because(InvalidCredentials))
	case r.query.isRefusedBy(r.m.HostsOf(r.client)):
		return rejectWith(because(HostNotAllowed))
	case login.Contradicts(&r.client.Filter): // the choices of a proxy could satisfy each of the two
		return rejectWith(because(NothingMatches))
	case len(r.beside) > 0 && r.keepsExit():
		local = c.sameExit()
	case r.client.Pin != "":
		local = c.pinned()
	case r.client.Session == "":
		local = c.unbound(login)
	default:
		local = c.session()
	}
	if local.action != ask {
		return local
	}
	var avoid []string
	if r.inspected() && (r.hindered || c.meetsCooldown()) && r.following.exit.proxy == nil {
		found := r.survey(r.tiers(), c.now)
		if held := c.heldBack(found); held.action != ask {
			return held
		}
		avoid = found.avoid
	}
	if !c.v.connected {
		return c.alone(c.v.changed)
	}
	if c.asked && c.left() > 0 && !c.mayQueue() { // it would only be refused again
		return waitFor(c.v.changed, 0, because(NothingFree))
	}
	return choice{action: ask, call: c.prepareCall(login, avoid)}
}

func (c *chooser) pinned() choice {
	r := c.r
	p := c.v.picker.proxies[r.client.Pin]
	switch {
	case p == nil || !c.v.sees(r.client, p) || !r.client.wants(p):
		return rejectWith(because(PinUnknown))
	case !p.spec.Available:
		return rejectWith(because(PinUnavailable))
	case !c.v.siteAllows(p.spec.Namespace, r.query.Host, p.tier):
		return rejectWith(because(AboveMaxTier))
	case r.query.Affinity != nil && !r.followWithin(p, c.now):
		return rejectWith(because(PinUnavailable))
	}
	if closed := p.closedBudget(r.client.Principal, c.now); closed != nil {
		return c.unpaid(closed)
	}
	if p.capped {
		return choice{action: ask}
	}
	return useTry(r.begin(p, nil, c.now))
}

// unbound chooses for a request without a session.
func (c *chooser) unbound(login *gatewayapi.Principal) choice {
	if c.r.query.Affinity != nil {
		if followed, decided := c.follow(); decided {
			return followed
		}
	}
	return c.pick(c.v.picker.class(login, c.r.client))
}

// pick uses the best uncapped proxy, or waits for a cheaper one.
func (c *chooser) pick(matching *class) choice {
	r, now := c.r, c.now
	var few [4]map[owner]policy.Cooldown
	cooling := c.v.cooldowns.forHost(r.query.Host, few[:0])
	suits := func(p *proxy) bool {
		// The lists have only available proxies. Not reading the spec saves a cache miss.
		state := policy.Exit{Available: true, Cooldown: cooling.sum(p, now), Failed: r.hasTried(p)}
		return state.Suits() && r.affords(p, now)
	}
	if r.inspected() {
		return c.lowestTier(matching, func(p *proxy) bool { return suits(p) && r.isOpen(exit{proxy: p}, now) })
	}
	if ev := r.m.evidence; ev.known.CountBlocked() > 0 {
		unblocked := func(p *proxy) bool {
			return suits(p) && !ev.about(p.spec.Namespace, r.query.Host).Group(p.spec.Group).Blocked
		}
		if found := c.lowestTier(matching, unblocked); found.action != ask {
			return found
		}
	}
	return c.lowestTier(matching, suits)
}

// session resumes the session, or waits for another of its connections that is asking already. That is worth it even with wait=0.
func (c *chooser) session() choice {
	c.r.failed.readmitServedExits()
	resumed := c.resume(c.v.connected)
	if binding := c.r.m.leases.binding[c.r.client.sessionKey()]; resumed.action == ask && binding != nil {
		return waitFor(binding, callTimeout, because(NothingFree))
	}
	return resumed
}

// resume uses the cached lease of the session. mayAsk says that the operator could confirm it first.
func (c *chooser) resume(mayAsk bool) choice {
	r, all := c.r, c.r.m.leases
	l := all.sessions[r.client.sessionKey()]
	if l == nil && all.perPrincipal[r.client.Principal] >= r.m.o.MaxSessions {
		return rejectWith(because(TooManySessions))
	}
	if l == nil || !l.alive(c.now) {
		return choice{action: ask}
	}
	closed := l.proxy.closedBudget(r.client.Principal, c.now)
	switch {
	case closed != nil && (r.client.Strict || closed.Status(c.now).State == budget.Unfunded): // the session stays on its proxy
		return c.unpaid(closed)
	case slices.Contains(r.query.Barred, l.proxy.spec.Namespace): // one refused URL is no reason to move
		return rejectWith(because(Barred))
	case c.mustNotMove(l):
		return rejectWith(because(NothingFree))
	case mayAsk && l.needsConfirmation(c.now):
	case l.selector != r.client.Selector:
		return rejectWith(because(SessionMismatch))
	case r.mayUse(l, c.now):
		l.ttl = r.client.TTL
		return c.useLease(l)
	}
	return choice{action: ask}
}

// useLease starts a try under l, unless its exit is held back for an inspected request.
func (c *chooser) useLease(l *lease) choice {
	switch standing := c.r.standing(l.exit, c.now); {
	case standing.Access == blocks.Open:
		return useTry(c.r.begin(l.proxy, l, c.now))
	case c.r.client.Session == "" || refused(standing):
		c.r.m.leases.dropIfUnused(l)
		return choice{action: ask}
	case standing.Access == blocks.AwaitsControl:
		return c.awaitCheck()
	default:
		return c.awaitPause(c.r.pauseOf(l.proxy, standing))
	}
}

// heldBack says what a request does that has met an exit that is held back, and has found no other in the view.
func (c *chooser) heldBack(s *survey) choice {
	if c.r.query.Page.BestEffort {
		return c.withoutWaiting(s)
	}
	noTrialInTime := !s.groupLeft && s.trial.Sub(c.now) > c.left()
	switch {
	case s.open, len(s.avoid) == 0:
		return choice{action: ask}
	case s.suspected:
		return c.awaitCheck()
	case !s.groupLeft && s.unpaid != nil:
		return c.unpaid(s.unpaid)
	case noTrialInTime && !c.r.need.Responded:
		c.r.lastResort = true
		return again
	case noTrialInTime:
		return rejectWith(because(NothingFree))
	case s.pause.until.IsZero():
	case !s.cooling && s.trial.IsZero(), !s.pause.down.IsZero() && !s.replacing, c.left() <= 0:
		return c.awaitPause(s.pause)
	default:
		return waitFor(c.v.changed, 0, rateLimited(s.pause.until.Sub(c.now)))
	}
	return waitFor(c.v.changed, 0, because(NothingFree))
}

// awaitCheck waits for a control request, even if the request would not wait for a new exit.
func (c *chooser) awaitCheck() choice {
	waiting := waitFor(c.v.changed, max(c.r.query.Page.Deadline.Sub(c.now)-c.left(), 0)+callTimeout, because(NothingFree))
	waiting.forCheck = true
	return waiting
}

type pause struct {
	// until is its end, and stated says that the site has named that.
	until  time.Time
	stated bool
	// site is a site.Site.Key, and down is blocks.Overview.DownSince.
	site string
	down time.Time
}

func (r *request) pauseOf(p *proxy, s blocks.Standing) pause {
	namespace := p.spec.Namespace
	return pause{until: s.Until, stated: s.Stated, site: r.siteKey(namespace).Site, down: r.known(namespace).Overview().DownSince}
}

// forPause returns how long the request may wait for p. A site that is down, and has not said for how long, holds its clients only once.
func (c *chooser) forPause(p pause) time.Duration {
	deadline := c.r.query.Page.Deadline
	if !p.down.IsZero() && !p.stated {
		deadline = timing.Earliest(deadline, p.down.Add(c.r.client.Wait))
	}
	return deadline.Sub(c.now)
}

// awaitPause waits for a pause that ends in time, even if the request would not wait for a new exit.
func (c *chooser) awaitPause(p pause) choice {
	left, patience := p.until.Sub(c.now), c.forPause(p)
	refusal := rateLimited(left)
	if !p.down.IsZero() && !p.stated {
		refusal.Reason = SiteDown
	}
	if c.r.query.Page.BestEffort || left > patience && (!p.stated || !c.r.waitsOut(p.site, p.until, c.now)) {
		return rejectWith(refusal)
	}
	return waitFor(c.v.changed, patience-c.left(), refusal)
}
