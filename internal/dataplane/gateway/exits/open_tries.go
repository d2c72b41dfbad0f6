package exits

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// quietTime is how long a tunnel must have carried nothing, after data from the site, to count as being between two requests.
const quietTime = 250 * time.Millisecond

// openTries are those that are under way.
type openTries struct {
	// all has no order. Each try knows its position.
	all []*Try
	// limited has those whose exit has gone into cooldown for their host, and when, counted from Manager.started.
	limited map[*Try]time.Duration
}

func newOpenTries() *openTries { return &openTries{limited: map[*Try]time.Duration{}} }

func (o *openTries) add(t *Try) {
	t.position = len(o.all)
	o.all = append(o.all, t)
}

func (o *openTries) remove(t *Try) {
	last := len(o.all) - 1
	o.all[t.position] = o.all[last]
	o.all[t.position].position = t.position
	o.all[last] = nil
	o.all = o.all[:last]
	delete(o.limited, t)
}

func (o *openTries) has(t *Try) bool { return t.position < len(o.all) && o.all[t.position] == t }

// snapshot returns a copy, which can be gone through without the mutex.
func (o *openTries) snapshot() []*Try { return slices.Clone(o.all) }

// cut closes the connections of the tries for which which is true.
func (o *openTries) cut(which func(*Try) bool) {
	for _, t := range o.all {
		if which(t) {
			t.link.cut()
		}
	}
}

// review closes the connections that v no longer allows. Clients keep tunnels alive, so a ban, a rate limit or a revocation would
// otherwise not reach them. It reports whether idle tunnels are left that must be closed once they are quiet.
func (o *openTries) review(v *view, now time.Time, uptime time.Duration) (unsettled bool) {
	for _, t := range o.all {
		var state policy.Exit
		if t.purpose == forRelay { // an inspected response may finish, and the next request chooses again
			state.Cooldown = v.cooldownFor(t.client, t.exit, t.host, now)
		}
		// A frozen proxy would keep the client waiting until the idle timeout.
		frozen := t.proxy.spec.Unhealthy && !t.activity.responded()
		switch {
		case frozen || !state.KeepsConnection() || !v.sees(t.client, t.proxy):
			t.link.cut()
		case state.KeepsIdleConnection():
			delete(o.limited, t)
		default:
			if _, already := o.limited[t]; !already {
				o.limited[t] = uptime
			}
			unsettled = unsettled || t.activity.idle()
		}
	}
	return unsettled
}

// closeQuiet closes the quiet tunnels whose exit is still in cooldown for their host. It also closes those on which the client keeps
// sending, because a fast crawler never lets its tunnel become quiet.
func (o *openTries) closeQuiet(v *view, now time.Time, uptime time.Duration) {
	for t, limitedAt := range o.limited {
		quiet := t.activity.idle() && uptime-time.Duration(t.activity.moved.Load()) >= quietTime
		keepsSending := time.Duration(t.activity.sent.Load()) > limitedAt+quietTime
		state := policy.Exit{Cooldown: v.cooldownFor(t.client, t.exit, t.host, now)}
		if (quiet || keepsSending) && !state.KeepsIdleConnection() {
			t.link.cut()
		}
	}
}
