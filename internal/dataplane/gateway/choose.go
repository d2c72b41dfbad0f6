package gateway

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// recheck is how often a waiting request looks again without a change of the view, because cooldowns and queue slots also end by time.
const recheck = 250 * time.Millisecond

// action is what a request that needs a proxy does next.
type action uint8

const (
	// use starts choice.try.
	use action = iota
	// reject responds with choice.failure.
	reject
	// wait chooses again when choice.changed is closed. If the time runs out first, it responds with choice.failure.
	wait
	// ask sends choice.question to the operator.
	ask
)

// choice is an action with what it needs.
type choice struct {
	action  action
	try     *try
	failure *failure
	changed <-chan struct{}
	// overtime is how long the request waits beyond its own limit, for something that is already on its way.
	overtime time.Duration
	question *question
}

// again chooses again at once.
var again = func() choice {
	closed := make(chan struct{})
	close(closed)
	return waitFor(closed, callTimeout, nothingFree)
}()

func useTry(t *try) choice         { return choice{action: use, try: t} }
func rejectWith(f *failure) choice { return choice{action: reject, failure: f} }

func waitFor(changed <-chan struct{}, overtime time.Duration, otherwise *failure) choice {
	return choice{action: wait, changed: changed, overtime: overtime, failure: otherwise}
}

// choose begins a try. It waits up to the client's wait for a proxy, but not once the client has left, and after a failed try
// only if r is patient.
func (r *route) choose(ctx context.Context) (*try, *failure) {
	g := r.g
	now := g.o.Clock.Now()
	deadline := r.waitsUntil(now)
	for asked := false; ; now = g.o.Clock.Now() {
		c := g.decide(r, deadline.Sub(now), asked, now)
		if c.action == ask {
			asked = true
			resp, err := r.put(ctx, c.question)
			c = g.settle(r, c.question, resp, err, deadline)
		}
		if c.action == wait && g.pause(ctx, c.changed, deadline.Add(c.overtime)) && !r.from.Left() {
			continue
		}
		if c.failure == nothingFree {
			return nil, g.explainShortage(r)
		}
		return c.try, c.failure
	}
}

// waitsUntil returns until when the try that is being chosen may wait for a proxy.
func (r *route) waitsUntil(now time.Time) time.Time {
	switch {
	case r.last != nil && !r.patient:
		return now
	case r.page == nil:
		return now.Add(r.wait)
	case r.page.step == blocks.AwaitExit && r.page.retry.Deadline.After(now):
		return r.page.retry.Deadline
	}
	return now
}

// pause waits for a change, and reports false if there is no time left for it.
func (g *Gateway) pause(ctx context.Context, changed <-chan struct{}, deadline time.Time) bool {
	left := -g.o.Clock.Since(deadline)
	if left <= 0 {
		return false
	}
	timer := g.o.Clock.NewTimer(min(left, recheck))
	defer timer.Stop()
	select {
	case <-changed:
	case <-timer.C():
	case <-ctx.Done():
		return false
	}
	return true
}

// decide says what r does next, by the gateway's own view. left is how long r may still wait, and asked says that it has asked the
// operator before. A choice to ask must be passed to settle.
func (g *Gateway) decide(r *route, left time.Duration, asked bool, now time.Time) choice {
	g.mu.Lock()
	defer g.mu.Unlock()
	login := g.loginOf(r.client)
	switch {
	case !g.freshLocked(now):
		return rejectWith(notReady)
	case login == nil:
		return rejectWith(invalidCredentials)
	case login.Contradicts(&r.filter): // the choices of a proxy could satisfy each of the two
		return rejectWith(refusals[gatewayapi.NothingMatches])
	case r.pin != "":
		if c := g.pinnedLocked(r, now); c.action != ask {
			return c
		}
	case r.session == "":
		if c := g.pickLocked(r, login, left, now); c.action != ask {
			return c
		}
	default:
		if c := g.resumeLocked(r, !g.connected, left, now); c.action != ask {
			return c
		}
		if binding := g.binding[r.sessionKey()]; binding != nil {
			// Another connection of the session is asking already. Its answer is worth waiting for, even with wait=0.
			return waitFor(binding, callTimeout, nothingFree)
		}
	}
	var avoid []string
	if r.page != nil && r.page.hindered {
		var c choice
		if c, avoid = g.holdBackLocked(r, left, now); c.action != ask {
			return c
		}
	}
	if !g.connected {
		return g.aloneLocked(r, g.changed, now)
	}
	if asked && left > 0 && !g.mayQueueLocked(r.client) { // it would only be refused again
		return waitFor(g.changed, 0, nothingFree)
	}
	return choice{action: ask, question: g.questionLocked(r, login, avoid, left, now)}
}

// pickLocked uses the best uncapped proxy for r, waits for a cheaper one, or says to ask.
func (g *Gateway) pickLocked(r *route, login *gatewayapi.Principal, left time.Duration, now time.Time) choice {
	var few [4]map[owner]policy.Cooldown
	cooldowns := g.cooldownsFor(r.host, few[:0])
	suits := func(p *proxy) bool {
		// A class has only available proxies. Not reading the spec saves a cache miss.
		exit := policy.Exit{Available: true, Cooldown: cooldowns.sum(p, now), Failed: r.hasTried(p)}
		return exit.Suits() && r.affordsLocked(p, now)
	}
	class := g.class(login, &r.parameters)
	if r.page != nil {
		return g.climbLocked(r, class, func(p *proxy) bool { return suits(p) && r.isOpenLocked(outlet{proxy: p}, now) }, left, now)
	}
	if g.known.CountBlocked() > 0 {
		unblocked := func(p *proxy) bool {
			return suits(p) && !g.knownLocked(p.spec.Namespace, r.host).IsBlocked(p.spec.Group)
		}
		if c := g.climbLocked(r, class, unblocked, left, now); c.action != ask {
			return c
		}
	}
	return g.climbLocked(r, class, suits, left, now)
}

func (r *route) hasTried(p *proxy) bool {
	return len(r.tried) > 0 && slices.Contains(r.tried, p.spec.Name) || r.page != nil && slices.Contains(r.page.passed, p.spec.Name)
}

// resumeLocked uses the cached lease of the session of r, rejects r, or says to ask. alone says that the operator cannot be asked.
func (g *Gateway) resumeLocked(r *route, alone bool, left time.Duration, now time.Time) choice {
	h := g.sessions[r.sessionKey()]
	switch {
	case h == nil && r.account.sessions >= g.o.MaxSessions:
		return rejectWith(tooManySessions)
	case h != nil && h.alive(now) && r.awaitsBudget(h, now):
		return g.unpaidLocked(h.proxy.closedPurse(r.principal, now), now)
	case h == nil, !h.alive(now), !alone && (h.doubted || h.runningOut(now) || h.exitTooOld(now)):
	case h.selector != r.selector:
		return rejectWith(sessionMismatch)
	case g.usableLocked(r, h, now):
		h.ttl = r.ttl
		return g.useLeaseLocked(r, h, left, now)
	}
	return choice{action: ask}
}

// awaitsBudget reports whether the session of r stays on the proxy of h, although a Budget keeps it from using that now.
func (r *route) awaitsBudget(h *hold, now time.Time) bool {
	closed := h.proxy.closedPurse(r.principal, now)
	return closed != nil && (r.strict || closed.State(now) == budget.Unfunded)
}

// usableLocked reports whether, by the view, r can use the lease h.
func (g *Gateway) usableLocked(r *route, h *hold, now time.Time) bool {
	p := h.proxy
	if !g.sees(r.client, p) || !r.wants(p) || !r.affordsLocked(p, now) || p.spec.Capped && !h.granted.After(now) {
		return false
	}
	if r.session != "" && !h.current() {
		return false
	}
	exit := policy.Exit{Serving: p.spec.Serving && !p.removed, Cooldown: g.cooldownFor(r.client, h.outlet, r.host, now), Failed: r.hasTried(p)}
	return exit.KeepsSession()
}
