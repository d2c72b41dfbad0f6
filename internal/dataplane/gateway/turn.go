package gateway

import (
	"container/list"
	"context"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// ticket is a request that is queued for a paced site.
type ticket struct {
	// arrived orders the tickets of a line, and stays the same if the request has to queue again.
	arrived, deadline time.Time
	// suits says which proxies the request can use. It is called under the gateway's mutex.
	suits func(p *proxy, now time.Time) bool
	// done is closed when the ticket has left its line with a turn or a refusal, or with neither if no proxy suits it any more.
	done    chan struct{}
	proxy   *proxy
	at      time.Time
	refusal *failure
	// mayMoveUp says that a higher tier has an exit for the request, and movesUp that it goes there because its turn would be too late.
	mayMoveUp, movesUp bool

	line    *line
	element *list.Element
}

// pacedLocked reports whether t must wait for a turn. A learned rate applies only to an inspected request.
func (g *Gateway) pacedLocked(t *try) bool {
	return t.site.RateLimit() != site.RateLimit{} || t.inspected && g.pacing.learning(t.siteKey())
}

// chooseInTurn is choose, and also waits for the turn of a request for a paced site.
func (r *route) chooseInTurn(ctx context.Context) (*try, *failure) {
	for {
		t, rejected := r.choose(ctx)
		if rejected != nil || !t.paced {
			return t, rejected
		}
		k := r.queue(t)
		refusal := r.g.awaitTurn(ctx, k, r.from.Left)
		if k.movesUp {
			r.leaveTier(t)
		}
		if t = r.takeTurn(t, k, refusal == nil); t != nil || refusal != nil {
			return t, refusal
		}
	}
}

// queue gets a ticket for the request of t. A try under a lease or through a rotating proxy, a trial and a pinned request keep their
// outlet. Any other ends, so that it does not count as load while it waits, and the request gets the first exit that is free.
func (r *route) queue(t *try) *ticket {
	g := r.g
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	if r.queued.IsZero() {
		r.queued = now
	}
	k := &ticket{arrived: r.queued, deadline: r.queued.Add(r.wait), mayMoveUp: r.hasDearerLocked(t.spec.Tier, now)}
	if r.page != nil {
		k.deadline = r.page.retry.Deadline
	}
	if t.hold != nil || t.exit != nil || t.testing || r.pin != "" {
		k.suits = func(p *proxy, now time.Time) bool { return t.testing || r.mayGoOnLocked(t, now) }
		g.enqueueLocked(t, k, lineKey{pinned: t.outlet})
		return k
	}
	g.endLocked(t, now)
	k.suits = func(p *proxy, now time.Time) bool {
		return p.spec.Namespace == t.spec.Namespace && p.spec.Rotating == nil && r.mayTakeLocked(outlet{proxy: p}, now)
	}
	key := lineKey{selector: r.selector, tier: t.spec.Tier, left: strings.Join(r.tried, " ")}
	if r.page != nil {
		key.left += "," + strings.Join(r.page.passed, " ")
		key.lastResort = r.page.lastResort
	}
	g.enqueueLocked(t, k, key)
	return k
}

// mayTakeLocked reports whether r could use o without a lease.
func (r *route) mayTakeLocked(o outlet, now time.Time) bool {
	p := o.proxy
	exit := policy.Exit{Available: p.spec.Available && !p.removed && !p.spec.Capped, Cooldown: r.g.cooldownFor(r.client, o, r.host, now), Failed: r.hasTried(p)}
	return exit.Suits() && r.affordsLocked(p, now) && r.isOpenLocked(o, now)
}

func (r *route) isOpenLocked(o outlet, now time.Time) bool {
	if r.page == nil {
		return true
	}
	standing, _ := r.g.standingLocked(r, o, now)
	return standing == blocks.Open
}

// mayGoOnLocked reports whether t, which has kept its outlet while it has waited, may still connect.
func (r *route) mayGoOnLocked(t *try, now time.Time) bool {
	if t.hold == nil {
		return !t.cut && r.mayTakeLocked(t.outlet, now)
	}
	return !t.cut && r.g.usableLocked(r, t.hold, now) && r.isOpenLocked(t.outlet, now)
}

// takeTurn returns the try for the turn of k, which was queued for t. It returns nil if there is none, or if its exit has become unusable.
func (r *route) takeTurn(t *try, k *ticket, due bool) *try {
	g := r.g
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	usable := due && k.proxy != nil && k.suits(k.proxy, now) && g.sees(r.client, k.proxy) && g.freshLocked(now)
	switch {
	case usable && t.ended:
		return g.beginLocked(r, k.proxy, nil, now)
	case usable:
		return t
	case !t.ended:
		g.endLocked(t, now)
	}
	return nil
}

// awaitTurn blocks until the turn of k has come, or k has left its line without one. It returns a failure if the request must give up.
// A turn that the first response of the operator grants is taken even with wait=0.
func (g *Gateway) awaitTurn(ctx context.Context, k *ticket, left func() bool) *failure {
	start := g.o.Clock.Now()
	giveUp := policy.Later(k.deadline, start).Add(callTimeout)
	for waiting := true; waiting; {
		patient := g.pause(ctx, k.done, giveUp) && !left()
		waiting = g.stillQueued(k, patient)
	}
	for k.proxy != nil && g.pause(ctx, nil, k.at) {
	}
	g.totalWait.Add(int64(g.o.Clock.Since(start)))
	return k.refusal
}

// stillQueued reports whether k is in its line. It takes k out if the request is not patient any more.
func (g *Gateway) stillQueued(k *ticket, patient bool) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if k.line != nil && !patient {
		k.refusal = rateLimited(time.Second)
		g.pacing.dismiss(k)
	}
	return k.line != nil
}

// awaitErrandTurn waits for a turn of the exit of t if its site is paced. It reports false if there is none.
func (g *Gateway) awaitErrandTurn(t *try) bool {
	k := g.queueErrand(t)
	return k == nil || g.awaitTurn(g.life, k, func() bool { return false }) == nil && k.proxy != nil
}

func (g *Gateway) queueErrand(t *try) *ticket {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.pacedLocked(t) {
		return nil
	}
	now := g.o.Clock.Now()
	k := &ticket{arrived: now, deadline: now.Add(maxInspectedWait), suits: func(*proxy, time.Time) bool { return !t.cut }}
	g.enqueueLocked(t, k, lineKey{pinned: t.outlet, errand: true})
	return k
}

// rateLimited is the response to a request whose turn would come only after so long.
func rateLimited(after time.Duration) *failure {
	return &failure{
		Status: http.StatusServiceUnavailable, Code: "rate_limited", RetryAfter: max(int(math.Ceil(after.Seconds())), 1),
		Text: "the site's rate limit leaves this request no turn within its wait",
	}
}
