package pool

import (
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// spend takes one replacement from the hourly budget, or reports that none is left.
func (d *decision) spend() bool {
	limit := ptr.Deref(d.rotation.MaxPerHour, int32Of(max(d.desired, v1alpha1.MinReplacementsPerHour)))
	expired := func(r v1alpha1.Replacements) bool { return d.Now.Sub(r.LastTime.Time) > time.Hour }
	recent, spent := d.status.Rotation.Recent, int64(0)
	for _, r := range recent {
		if !expired(r) {
			spent += int64(r.Count)
		}
	}

	if spent >= int64(limit) {
		d.blockRotation(v1alpha1.PoolReasonBudgetExhausted,
			fmt.Sprintf("the pool has replaced %d members within an hour, the limit of rotation.maxPerHour; further replacements wait", limit))
		return false
	}

	// Expired entries are removed only here, so that a settled pool makes no write. All
	// replacements of one minute share an entry and expire with the last of them, which bounds the
	// status and errs on the safe side.
	recent = slices.DeleteFunc(recent, expired)
	if n := len(recent); n > 0 && !recent[n-1].LastTime.Time.Before(d.Now.Truncate(time.Minute)) {
		if recent[n-1].Count++; recent[n-1].LastTime.Time.Before(d.Now) {
			recent[n-1].LastTime = metav1.NewMicroTime(d.Now)
		}
	} else {
		recent = append(recent, v1alpha1.Replacements{Count: 1, LastTime: metav1.NewMicroTime(d.Now)})
	}

	d.status.Rotation.Recent = recent
	return true
}

// refund gives back n replacements that the plan with this status has spent but not carried out.
func refund(r *v1alpha1.RotationStatus, n int) {
	if last := len(r.Recent) - 1; n > 0 && last >= 0 {
		if r.Recent[last].Count -= int32Of(n); r.Recent[last].Count <= 0 {
			r.Recent = r.Recent[:last]
		}
	}
}
