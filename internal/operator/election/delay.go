package election

import "time"

// maxTakeoverDelay bounds how long a standby puts off taking the Lease because its cached Proxies
// are stale. A list that never succeeds must not leave the cluster without a leader.
const maxTakeoverDelay = time.Minute

// takeoverDelay keeps a standby from leading with stale Proxies. A new leader serves at once, and
// gateways would replace their proxies with those from before the standby's outage.
type takeoverDelay struct {
	// since is when the standby could first have taken the Lease. It is zero while no takeover is
	// being delayed.
	since time.Time
}

// apply returns the standby's next action. It replaces taking the Lease with waiting while the
// cached Proxies are stale, for at most maxTakeoverDelay.
func (d *takeoverDelay) apply(next move, stale bool, now time.Time) move {
	if next != take || !stale {
		d.since = time.Time{}
		return next
	}

	if d.since.IsZero() {
		d.since = now
	}
	if now.Sub(d.since) < maxTakeoverDelay {
		return wait
	}
	return take
}
