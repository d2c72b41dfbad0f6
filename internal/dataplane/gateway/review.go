package gateway

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// quietTime is how long a tunnel must have carried nothing, after data from the site, to count as being between two requests.
const quietTime = 250 * time.Millisecond

// reviewTriesLocked closes the connections that the view no longer allows. Clients keep tunnels alive, so a ban, a rate limit or a revocation
// would otherwise not reach them. It reports whether idle tunnels are left that must be closed once they are quiet.
func (g *Gateway) reviewTriesLocked(now time.Time) (unsettled bool) {
	for t := range g.tries {
		exit := policy.Exit{Cooldown: g.cooldownFor(t.client, t.outlet, t.host, now)}
		// A frozen proxy would keep the client waiting until the idle timeout.
		frozen := t.proxy.spec.Unhealthy && !t.responded.Load()
		if t.inspected { // its response may finish, and the next request chooses again
			exit = policy.Exit{}
		}
		if frozen || !exit.KeepsConnection() || !g.sees(t.client, t.proxy) {
			t.cutOff()
			continue
		}
		if !t.closeWhenQuiet {
			t.limitedAt = now.Sub(g.started)
		}
		t.closeWhenQuiet = !exit.KeepsIdleConnection()
		unsettled = unsettled || t.closeWhenQuiet && t.idle()
	}
	return unsettled
}

// delayAcknowledgementLocked acknowledges no version after before until the tunnels that are idle now have had the time to become quiet. A
// client that has reported a rate limit waits for the acknowledgement, and must find its tunnel closed then.
func (g *Gateway) delayAcknowledgementLocked(before uint64) {
	g.unsettled = append(g.unsettled, before)
	g.o.Clock.AfterFunc(quietTime, func() { go g.settleUpdate() }) // a fake clock holds its own lock during the callback
}

// idle reports whether t is an open tunnel whose client is not waiting for a response, as far as the gateway can see.
func (t *try) idle() bool { return t.established.Load() && !t.awaiting.Load() }

// settleUpdate lets the oldest unsettled update be acknowledged.
func (g *Gateway) settleUpdate() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.closeQuietLocked(g.o.Clock.Now())
	g.unsettled = g.unsettled[1:]
	g.reportSoon()
}

// settledVersionLocked returns the last version whose effects are complete.
func (g *Gateway) settledVersionLocked() uint64 {
	if len(g.unsettled) > 0 {
		return g.unsettled[0]
	}
	return g.version
}

// closeQuietLocked closes the quiet tunnels whose exit is still in cooldown for their host. It also closes those on which the
// client keeps sending, because a fast crawler never lets its tunnel become quiet.
func (g *Gateway) closeQuietLocked(now time.Time) {
	g.cutLocked(func(t *try) bool {
		if !t.closeWhenQuiet {
			return false
		}
		quiet := t.idle() && now.Sub(g.started)-time.Duration(t.moved.Load()) >= quietTime
		keepsSending := time.Duration(t.sent.Load()) > t.limitedAt+quietTime
		if !quiet && !keepsSending {
			return false
		}
		return !policy.Exit{Cooldown: g.cooldownFor(t.client, t.outlet, t.host, now)}.KeepsIdleConnection()
	})
}
