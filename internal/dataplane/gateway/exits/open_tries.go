package exits

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

// quietTime is how long a tunnel must have carried nothing, after data from the site, to count as
// being between two requests.
const quietTime = 250 * time.Millisecond

// openTries has the tries that are under way. It is not a map, because the order of a map of pointers
// depends on their addresses, so that a simulated crawl could not be repeated.
type openTries []*Try

// openState is the state of a try in openTries. It is zero unless the try is under way, and is guarded by
// the Manager's mutex.
type openState struct {
	// position is the try's index plus one.
	position int
	// limitedAt is when the try's exit went into cooldown for its host, and usually zero.
	limitedAt time.Time
}

func (all *openTries) add(t *Try) {
	*all = append(*all, t)
	t.open = openState{position: len(*all)}
}

func (all *openTries) remove(t *Try) {
	if !t.isOpen() {
		return
	}

	last := len(*all) - 1
	moved := (*all)[last]
	(*all)[t.open.position-1] = moved
	moved.open.position = t.open.position
	*all = slices.Delete(*all, last, last+1)
	t.open = openState{}
}

// isOpen reports whether t is under way. The caller must hold the Manager's mutex.
func (t *Try) isOpen() bool { return t.open.position > 0 }

// snapshot returns a copy of the open tries, which can be read without the mutex.
func (all openTries) snapshot() []*Try { return slices.Clone(all) }

func (all openTries) cut(which func(*Try) bool) {
	for _, t := range all {
		if which(t) {
			t.Cut()
		}
	}
}

// review closes the connections that v no longer allows. Clients keep tunnels alive, so a ban, a
// rate limit or a revocation would otherwise not reach them. It reports whether idle tunnels remain
// that must be closed once they are quiet.
func (all openTries) review(v *inventory.View, now time.Time) (unsettled bool) {
	for _, t := range all {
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
			t.open.limitedAt = time.Time{}
		default:
			t.open.limitedAt = cmp.Or(t.open.limitedAt, now)
			unsettled = unsettled || t.activity.idle()
		}
	}
	return unsettled
}

// closeQuiet closes the quiet tunnels whose exit is still in cooldown for their host. It also closes the
// tunnels on which the client keeps sending, because a fast crawler never lets its tunnel become quiet.
func (all openTries) closeQuiet(v *inventory.View, now time.Time) {
	for _, t := range all {
		limitedAt := t.open.limitedAt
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
