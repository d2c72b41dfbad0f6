package exits

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// quietTime is how long a tunnel must have carried nothing, after data from the site, to count as
// being between two requests.
const quietTime = 250 * time.Millisecond

// openTries has the tries that are under way. The value is when the try's exit went into cooldown
// for its host, and usually zero.
type openTries map[*Try]time.Time

func (all openTries) has(t *Try) bool {
	_, open := all[t]
	return open
}

// snapshot returns the open tries as a slice, which can be read without the mutex.
func (all openTries) snapshot() []*Try {
	return slices.AppendSeq(make([]*Try, 0, len(all)), maps.Keys(all))
}

func (all openTries) cut(which func(*Try) bool) {
	for t := range all {
		if which(t) {
			t.Cut()
		}
	}
}

// review closes the connections that v no longer allows. Clients keep tunnels alive, so a ban, a
// rate limit or a revocation would otherwise not reach them. It reports whether idle tunnels remain
// that must be closed once they are quiet.
func (all openTries) review(v *inventory.View, now time.Time) (unsettled bool) {
	for t, limitedAt := range all {
		var state policy.Exit
		if t.purpose == forRelay { // an inspected response may finish, and the next request chooses again
			state.Cooldown = v.CooldownFor(t.client, t.exit, t.subject.Host, now)
		}

		switch {
		case t.exit.Proxy.Spec.Unhealthy && !t.activity.Responded():
			// A frozen proxy would keep the client waiting until the idle timeout.
			t.link.lostProxy.Store(true)
			t.Cut()
		case !state.KeepsConnection() || !v.Sees(t.client, t.exit.Proxy):
			t.Cut()
		case state.KeepsIdleConnection():
			all[t] = time.Time{}
		default:
			all[t] = cmp.Or(limitedAt, now)
			unsettled = unsettled || t.activity.idle()
		}
	}
	return unsettled
}

// closeQuiet closes the quiet tunnels whose exit is still in cooldown for their host. It also closes the
// tunnels on which the client keeps sending, because a fast crawler never lets its tunnel become quiet.
func (all openTries) closeQuiet(v *inventory.View, now time.Time) {
	for t, limitedAt := range all {
		if limitedAt.IsZero() {
			continue
		}

		quiet := t.activity.idle() && now.Sub(t.m.started)-time.Duration(t.activity.moved.Load()) >= quietTime
		keepsSending := time.Duration(t.activity.sent.Load()) > limitedAt.Sub(t.m.started)+quietTime
		state := policy.Exit{Cooldown: v.CooldownFor(t.client, t.exit, t.subject.Host, now)}
		if (quiet || keepsSending) && !state.KeepsIdleConnection() {
			t.Cut()
		}
	}
}
