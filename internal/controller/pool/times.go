package pool

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// correctTimes moves back the times that a clock which was ahead has left in st, so that each wait
// lasts at most its length from now. The Proxy controller does the same for the members.
func correctTimes(st *v1alpha1.ProxyPoolStatus, now time.Time) {
	limit := func(t *metav1.MicroTime, latest time.Time) {
		if t.After(latest) {
			t.Time = latest
		}
	}

	for i := range st.Rotation.Recent {
		limit(&st.Rotation.Recent[i].LastTime, now)
	}
	if repeats := st.Rotation.RepeatedExits; repeats != nil {
		limit(&repeats.LastTime, now)
	}
	for _, p := range st.Placements {
		if p.Failure != nil {
			limit(&p.Failure.RetryTime, now.Add(skipAfter(p.Failure.Count)))
		}
	}
}
