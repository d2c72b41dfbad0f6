package pool

import (
	"hash/fnv"
	"slices"
	"time"

	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	defaultUnhealthyAfter = 5 * time.Minute
	// maxRepeatedExits is how many new members in a row may come up on a banned exit before ban
	// rotation pauses.
	maxRepeatedExits = 3
)

// classify gives a cause to each member that must go.
func (d *decision) classify() {
	failing := count(d.members, func(m *member) bool { return m.failsProbes() || m.held() })
	// A single failing member is always replaced. Otherwise a pool of one would never be repaired.
	mostFail := failing > 1 && 2*failing > len(d.members)
	if repeats := d.status.Rotation.RepeatedExits; repeats != nil &&
		slices.ContainsFunc(d.members, func(m *member) bool {
			return m.readyAfter(repeats.LastTime.Time) && m.Status.ExitAddress != "" && !arrivedBanned(m)
		}) {
		d.status.Rotation.RepeatedExits = nil
	}

	for _, m := range d.members {
		switch {
		case !m.current():
			d.setCause(m, causeOutdated)
		case d.sick(m) && mostFail:
			d.blockRotation(v1alpha1.PoolReasonMostUnhealthy,
				"more than half of the members fail their health checks, so the cause is probably not theirs and none is replaced for it")
		case d.sick(m):
			d.setCause(m, causeUnhealthy)
		default:
			d.setCause(m, d.rotationCause(m))
		}
	}
}

// sick reports whether m has not been Ready for too long.
func (d *decision) sick(m *member) bool {
	switch {
	case m.ready() || m.held() || m.paused() || m.refused() || m.needsSecret() || m.rejected():
		return false
	case m.everReady() && m.failsProbes():
		limit := ptr.Deref(d.Pool.Spec.Template.Spec.ReplaceUnhealthyAfter,
			*v1alpha1.NewDuration(defaultUnhealthyAfter))
		return d.Now.Sub(m.healthy.LastTransitionTime.Time) >= limit.Duration.Duration
	}
	return d.Now.Sub(m.startingSince()) >= d.ProvisioningTimeout
}

func (d *decision) rotationCause(m *member) cause {
	if bans := d.rotation.AfterBans; bans != nil {
		due := m.use.Bans >= int(*bans) || arrivedBanned(m)
		switch repeats := d.status.Rotation.RepeatedExits; {
		case m.ready() && m.Status.ExitAddress == "":
			d.blockRotation(v1alpha1.PoolReasonExitUnknown,
				"rotation.afterBans does not apply to members whose exit address is unknown; set template.spec.healthCheck.observeExit")
		case !due:
		case repeats != nil && repeats.Count >= maxRepeatedExits && d.Now.Sub(repeats.LastTime.Time) < d.CooldownWindow:
			d.blockRotation(v1alpha1.PoolReasonExitsRepeat,
				"three new members in a row got an exit that was already banned, so ban rotation pauses for --cooldown-window; the provider may have no other exits")
		case arrivedBanned(m):
			return causeExitRepeated
		default:
			return causeBanned
		}
	}

	if age := d.rotation.MaxAge; age != nil && m.everReady() &&
		d.Now.Sub(m.created) >= lifetime(m, age.Duration.Duration) {
		return causeExpired
	}
	return causeNone
}

// arrivedBanned reports whether the exit of m was banned before m first became Ready, and still is.
func arrivedBanned(m *member) bool {
	since := m.use.ExitBannedSince
	return !since.IsZero() && m.Status.FirstReadyTime != nil && since.Before(m.Status.FirstReadyTime.Time)
}

// lifetime returns maxAge less up to 10%. The UID decides how much, so that it is the same after a
// restart.
func lifetime(m *member, maxAge time.Duration) time.Duration {
	h := fnv.New32a()
	_, _ = h.Write([]byte(m.UID)) // it never fails
	return maxAge - maxAge/10_000*time.Duration(h.Sum32()%1000)
}

// checkPassed reports whether a member has shown that the template's health check can be passed.
func (d *decision) checkPassed() bool {
	return slices.ContainsFunc(d.members, func(m *member) bool {
		return m.ready() && m.placement != nil && !m.staleCheck
	})
}

// tryNewCheck has one member replaced if the health check has changed and no member has passed it.
// Trying the check on an existing member would take that member out of service if the check is wrong.
func (d *decision) tryNewCheck() {
	if d.checkPassed() || slices.ContainsFunc(d.members, outdated) {
		return
	}
	if i := slices.IndexFunc(d.members, func(m *member) bool {
		return m.staleCheck && !m.needsDryRun && m.serving()
	}); i >= 0 {
		d.setCause(d.members[i], causeOutdated)
	}
}
