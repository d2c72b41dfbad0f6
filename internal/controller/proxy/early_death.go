package proxy

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// An instance that fails before it reaches the age earlyDeath counts as an early death, which
	// leads to a backoff if it repeats.
	earlyDeath = 10 * time.Minute
	// After the first early death the instance is recreated immediately, like a container after its
	// first crash. From the second consecutive early death on, the backoff starts at earlyWait and
	// doubles up to earlyLimit.
	earlyWait, earlyLimit = 30 * time.Second, time.Hour

	earlyDeathMessage = "recent instances of this Proxy failed soon after creation, so the next one is delayed by a backoff; check the instance's logs and the health check"
)

// noteDeath updates the count of consecutive early deaths in status.recreations for a failed instance.
// Its age counts from its request, because the backend's time of creation is from another clock. With
// atAnyAge, the failure counts as early however old the instance is.
func (ps *pass) noteDeath(atAnyAge bool) {
	r := ptr.Deref(ps.p.Status.Recreations, v1alpha1.Recreations{})
	if !atAnyAge && ps.r.Clock.Since(ps.p.Status.Instance.RequestedAt.Time) >= earlyDeath {
		r.Count = 0
	} else {
		r.Count++
	}

	r.LastTime = ps.now()
	ps.p.Status.Recreations = &r
}

// deathNoted reports whether noteDeath has already counted the failure of the current instance.
func (ps *pass) deathNoted() bool {
	st := ps.p.Status
	return st.Recreations != nil && st.Instance.RequestedAt.Before(&st.Recreations.LastTime)
}

// noteVanished calls noteDeath if the instance was running and has disappeared without the operator
// deleting it.
func (ps *pass) noteVanished() {
	if ps.observed == observedNotFound &&
		meta.IsStatusConditionTrue(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned) {
		ps.noteDeath(false)
	}
}

// noteGone prepares an InstanceGone Event if an instance that once ran was removed by something
// other than the operator. The Event is emitted after the status write.
func (ps *pass) noteGone() {
	rec := ps.p.Status.Instance
	if ps.observed != observedNotFound || !rec.Ran || ps.p.Status.DrainingSince != nil {
		return
	}

	notify := true
	ps.withRemoval(func(r *removal) { notify = !r.sent })
	ps.r.memory.with(ps.key, func(e *proxyMemory) { notify = notify && e.goneReportedAttempt != rec.Attempt })
	if notify {
		ps.goneNote = fmt.Sprintf("instance %s (attempt %d) was removed by something other than the operator",
			ps.p.Status.ProviderID, rec.Attempt)
	}
}

// earlyDeathWait returns the remaining backoff before the next creation, if recent instances failed
// soon after they were created.
func (ps *pass) earlyDeathWait() time.Duration {
	r := ps.p.Status.Recreations
	if r == nil || r.Count < 2 {
		return 0
	}
	wait := backoff.Doubling{First: earlyWait, Limit: earlyLimit}.After(int(r.Count) - 2)
	return wait - ps.r.Clock.Since(r.LastTime.Time)
}
