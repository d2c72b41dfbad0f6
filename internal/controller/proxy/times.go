package proxy

import (
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// The times in a status come from the clock of the operator that wrote them, which may have been
// wrong. This file keeps such a time from prolonging a wait, and from confirming an absence early.

// longestCreationBackoff is the longest delay after a failed creation, including its jitter.
const longestCreationBackoff = permanentRetryLimit * 11 / 10

// correctTimes moves each start in st that lies in the future to now, so that its wait counts from
// now. The next write stores the result. A restart then does not begin the wait again, and the
// Proxy's pool sees the corrected times too.
func correctTimes(st *v1alpha1.ProxyStatus, now time.Time) {
	// latest is a lower bound for the time that the wrong clock showed at its last write.
	latest := now

	// The order of the starts tells which attempt a slot or a failure belongs to, so it is kept.
	starts := futureStarts(st, now)
	for i, start := range starts {
		latest = start.Time
		start.Time = now.Add(-time.Duration(len(starts)-1-i) * time.Microsecond)
	}

	for i := range st.Conditions {
		if changed := &st.Conditions[i].LastTransitionTime; changed.After(now) {
			latest = later(latest, changed.Time)
			changed.Time = now.Truncate(time.Second)
		}
	}

	// The end of a backoff is meant to lie in the future, so it moves back only as far as the starts.
	if st.Latch != nil && st.Latch.NextRetryTime != nil {
		if retry := st.Latch.NextRetryTime; retry.After(now) {
			retry.Time = now.Add(min(retry.Sub(latest), longestCreationBackoff))
		}
	}
}

// futureStarts returns the starts in st that are after now, from the earliest.
func futureStarts(st *v1alpha1.ProxyStatus, now time.Time) []*metav1.MicroTime {
	starts := []*metav1.MicroTime{st.FirstReadyTime, st.DrainingSince, st.ReplacingSince, st.RecoveringSince}
	if st.Instance != nil {
		starts = append(starts, &st.Instance.RequestedAt)
	}
	if st.Recreations != nil {
		starts = append(starts, &st.Recreations.LastTime)
	}

	starts = slices.DeleteFunc(starts, func(t *metav1.MicroTime) bool { return t == nil || !t.After(now) })
	slices.SortStableFunc(starts, func(a, b *metav1.MicroTime) int { return a.Compare(b.Time) })
	return starts
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// requestSighting is when this process first saw or made a creation request.
type requestSighting struct {
	request attemptKey
	// at has a reading of the monotonic clock.
	at time.Time
}

// first returns when request was first seen, which is now if it is a new one.
func (s *requestSighting) first(request attemptKey, now time.Time) time.Time {
	if s.request != request {
		*s = requestSighting{request, now}
	}
	return s.at
}
