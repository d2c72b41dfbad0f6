package pool

import (
	"cmp"
	"math"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	defaultLoadPerProxy   = 10
	defaultScaleDownDelay = 10 * time.Minute
)

// history has the sizes that autoscaling has asked for within the scale-down delay, the oldest
// first. A size is dropped when a later one is at least as large, so the first is the largest. It
// is kept in memory only, and is empty for a pool that this process has not seen.
type history []sample

type sample struct {
	at   time.Time
	size int
}

func (h history) with(s sample, delay time.Duration) history {
	return append(slices.DeleteFunc(slices.Clone(h), func(old sample) bool {
		return old.size <= s.size || s.at.Sub(old.at) >= delay
	}), s)
}

func scaleDownDelay(a *v1alpha1.Autoscaling) time.Duration {
	return ptr.Deref(a.ScaleDownDelay, *v1alpha1.NewDuration(defaultScaleDownDelay)).Duration.Duration
}

// size chooses the desired number of members, and the limits that follow from it.
func (d *decision) size() {
	d.load = d.Demand.Waiting
	for _, m := range d.members {
		d.load += m.use.Load
	}

	if a := d.Pool.Spec.Autoscaling; a != nil {
		d.autoscale(a)
	} else {
		d.desired = int(ptr.Deref(d.Pool.Spec.Replicas, 0))
	}

	strategy := ptr.Deref(d.Pool.Spec.Strategy, v1alpha1.Strategy{})
	// The API server has checked the values.
	d.surge, _ = intstr.GetScaledValueFromIntOrPercent(cmp.Or(strategy.MaxSurge,
		new(intstr.FromString(v1alpha1.DefaultMaxSurge))), d.desired, true)
	d.unavailable, _ = intstr.GetScaledValueFromIntOrPercent(cmp.Or(strategy.MaxUnavailable,
		new(intstr.FromInt32(0))), d.desired, false)
	if d.surge == 0 {
		// a percentage can round down to 0, and then nothing could ever be replaced
		d.unavailable = max(d.unavailable, 1)
	}
}

// mayExceedSurge reports whether m may have a replacement beyond the surge, because m is banned and
// the pool states no maxSurge.
func (d *decision) mayExceedSurge(m *member) bool {
	strategy := d.Pool.Spec.Strategy
	return m.cause == causeBanned && (strategy == nil || strategy.MaxSurge == nil)
}

func (d *decision) autoscale(a *v1alpha1.Autoscaling) {
	bounded := func(n int) int { return min(max(n, int(a.MinReplicas)), int(a.MaxReplicas)) }
	delay, previous, past := scaleDownDelay(a), bounded(int(d.status.DesiredReplicas)), d.History
	if slices.ContainsFunc(d.members, (*member).foreign) {
		// Requests wait because these members are unusable, so growth would replace them in effect.
		d.desired = previous
		return
	}
	if len(past) == 0 {
		// A new leader does not know the recent load, so it keeps the size for a whole delay.
		past = history{{d.Now, previous}}
	}
	want := 0
	// Short requests can fall between two samples, and a refused one leaves nothing to count.
	if since := past[len(past)-1].at; d.Demand.LastRefused.After(since) ||
		len(d.History) == 0 && !d.Demand.LastRefused.IsZero() ||
		slices.ContainsFunc(d.members, func(m *member) bool { return m.use.LastUsed.After(since) }) {
		d.load = max(d.load, 1)
	}
	if d.load > 0 {
		perProxy := int(ptr.Deref(cmp.Or(a.LoadPerProxy, d.Pool.Spec.Template.Spec.MaxConcurrentLeases),
			defaultLoadPerProxy))
		want = (d.load+perProxy-1)/perProxy + int(a.Spare)
	}
	want = bounded(want)

	// Members that waiting requests cannot use are no capacity. Reports cause that growth, so it is
	// taken from the hourly budget.
	wanted := bounded(want + count(d.members, func(m *member) bool { return m.use.Unusable && kept(m) }))
	for d.desired = max(want, previous); d.desired < wanted && d.spend(); {
		d.desired++
	}
	d.history = past.with(sample{d.Now, min(wanted, d.desired)}, delay)
	d.desired = bounded(d.history[0].size)
}

func int32Of(n int) int32 { return int32(max(0, min(n, math.MaxInt32))) }
