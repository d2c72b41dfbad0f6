package proxy

import (
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	// earlyDeath is the age up to which an instance's end counts as early.
	earlyDeath = 10 * time.Minute
	// The first early death in a row is mended at once, as a container's first crash is; from the second on the wait
	// starts at earlyWait and doubles up to earlyLimit.
	earlyWait, earlyLimit = 30 * time.Second, time.Hour

	earlyDeathMessage = "recent instances of this Proxy failed soon after creation, so the next one is delayed by a backoff; check the instance's logs and the health check"
)

// noteDeath counts an instance that ended by itself, born at born; the zero time counts as young.
func (ps *pass) noteDeath(createdAt time.Time) {
	if ref, ok := ps.ref(); ok && createdAt.IsZero() {
		createdAt = ref.RequestedAt
	}
	r := ptr.Deref(ps.p.Status.Recreations, v1alpha1.Recreations{})
	if ps.r.Clock.Since(createdAt) >= earlyDeath {
		r.Count = 0
	} else {
		r.Count++
	}
	r.LastTime = ps.now()
	ps.p.Status.Recreations = &r
}

// deathNoted reports whether noteDeath has counted the recorded instance already.
func (ps *pass) deathNoted() bool {
	st := ps.p.Status
	return st.Recreations != nil && st.Instance.RequestedAt.Before(&st.Recreations.LastTime)
}

// noteVanished counts an instance that ran and is gone without the operator's doing.
func (ps *pass) noteVanished() {
	if ps.observed == observedNotFound && meta.IsStatusConditionTrue(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned) {
		ps.noteDeath(time.Time{})
	}
}

// noteGone notes that an instance that ran is gone by others' hands, for an Event that follows the write.
func (ps *pass) noteGone() {
	rec := ps.p.Status.Instance
	if ps.observed != observedNotFound || !rec.Ran || ps.p.Status.DrainingSince != nil {
		return
	}
	notify := true
	ps.withRemoval(func(r *removal) { notify = !r.sent })
	ps.r.memory.with(ps.key, func(e *proxyMemory) { notify = notify && e.goneReportedAttempt != rec.Attempt })
	if notify {
		ps.goneNote = fmt.Sprintf("instance %s (attempt %d) was removed by something other than the operator", ps.p.Status.ProviderID, rec.Attempt)
	}
}

// earlyDeathWait returns how long the next creation has to wait because instances died young.
func (ps *pass) earlyDeathWait() time.Duration {
	r := ps.p.Status.Recreations
	if r == nil || r.Count < 2 {
		return 0
	}
	wait := backoff{earlyWait, earlyLimit}.wait(int(r.Count) - 2)
	return wait - ps.r.Clock.Since(r.LastTime.Time)
}
