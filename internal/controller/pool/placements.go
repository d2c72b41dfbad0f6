package pool

import (
	"cmp"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// A placement is skipped for firstSkip after its first failure, and for twice as long after
	// each further one.
	firstSkip, longestSkip = 3 * time.Minute, time.Hour
	// minBacklog is how many members of a placement may be terminating before it gets no new ones,
	// however small the pool is.
	minBacklog = 10
)

// placement is one placement with what decide has worked out about it.
type placement struct {
	*template
	// failure is nil unless the last attempt to create a member here has failed. skipped says that
	// its retry time has not come.
	failure *v1alpha1.PlacementFailure
	skipped bool
	// share counts the members that stay or are being created, and terminating those that are being
	// deleted.
	share, terminating int
}

func (d *decision) readPlacements() {
	for _, t := range templatesOf(d.Pool) {
		p := &placement{template: t}
		for _, s := range d.status.Placements {
			if s.Name == t.name && s.Failure != nil && s.Failure.TemplateHash == t.hash {
				p.failure, p.skipped = s.Failure, d.Now.Before(s.Failure.RetryTime.Time)
			}
		}
		d.placements = append(d.placements, p)
	}
}

// placementOf returns the placement that the instance of p matches, or nil. A renamed placement
// keeps its members.
func (d *decision) placementOf(p *v1alpha1.Proxy) (match *placement) {
	for _, pl := range d.placements {
		if pl.hash == p.Labels[v1alpha1.LabelPoolTemplateHash] &&
			(match == nil || pl.name == p.Labels[v1alpha1.LabelPoolPlacement]) {
			match = pl
		}
	}
	return match
}

// reviewPlacements records which placements have failed or recovered, and gives up the members that
// they could not create.
func (d *decision) reviewPlacements() {
	for _, p := range d.placements {
		own := filter(d.members, func(m *member) bool { return m.placement == p && m.current() && m.owned() })
		if f := p.failure; f != nil && slices.ContainsFunc(own, func(m *member) bool {
			return m.readyAfter(recoveryFrom(f))
		}) {
			p.failure, p.skipped = nil, false
		}

		for _, m := range own {
			if m.refused() || d.timedOutLast(m, own) {
				d.fail(p, m)
				break
			}
		}
	}

	// Without another placement, a refused member stays: it shows the reason, and the Proxy
	// controller retries it as soon as the cause may be gone. One that hit a quota always goes,
	// because the pool knows sooner when it has freed some.
	elsewhere := slices.ContainsFunc(d.placements, func(p *placement) bool { return !p.skipped })
	for _, m := range d.members {
		if m.current() && m.refused() && (elsewhere || m.provisioned.Reason == v1alpha1.ReasonQuotaExceeded) {
			d.setCause(m, causeFailed)
		}
	}
}

// recoveryFrom returns the time after which a member that becomes Ready shows that the failure is
// over. A member that starts within a quota does not show that the quota is gone.
func recoveryFrom(f *v1alpha1.PlacementFailure) time.Time {
	if f.Reason == v1alpha1.ReasonQuotaExceeded {
		return f.RetryTime.Time
	}
	return f.RetryTime.Add(-skipAfter(f.Count))
}

// timedOutLast reports whether m never became Ready in time, and no younger member of its placement
// has done better.
func (d *decision) timedOutLast(m *member, own []*member) bool {
	return m.cause == causeUnhealthy && !m.everReady() &&
		!slices.ContainsFunc(own, func(other *member) bool {
			return other.ready() && other.CreationTimestamp.After(m.CreationTimestamp.Time)
		})
}

// fail records that p could not create m.
func (d *decision) fail(p *placement, m *member) {
	if !p.skipped {
		failures := int32(1)
		if old := p.failure; old != nil && d.Now.Sub(old.RetryTime.Time) < longestSkip+d.ProvisioningTimeout {
			failures = min(old.Count+1, 1000)
		}
		p.failure, p.skipped = &v1alpha1.PlacementFailure{
			Reason:  cmp.Or(m.readiness.Reason, v1alpha1.ReasonProvisioning),
			Message: m.readiness.Message, TemplateHash: p.hash,
			Count: failures, RetryTime: metav1.NewMicroTime(d.Now.Add(skipAfter(failures))),
		}, true

		if p.failure.Reason == v1alpha1.ReasonQuotaExceeded {
			p.failure.Capacity = int32Of(d.instances[p.spec.Provider])
		}
		d.skipped = append(d.skipped, p.name)
		return
	}

	if m.provisioned.Reason != v1alpha1.ReasonQuotaExceeded {
		p.failure.Capacity = 0
	}
	p.failure.Capacity = min(p.failure.Capacity, int32Of(d.instances[p.spec.Provider]))
}

func skipAfter(failures int32) time.Duration {
	return backoff.Doubling{First: firstSkip, Limit: longestSkip}.After(int(failures) - 1)
}

func (p *placement) atQuota() bool {
	return p.skipped && p.failure.Reason == v1alpha1.ReasonQuotaExceeded
}

// backlogged reports whether so many members of p are still being deleted that it must not get more.
// This bounds the instances that a backend which cannot delete, or a long drain, can accumulate.
func (d *decision) backlogged(p *placement) bool {
	largest := ptr.Deref(d.Pool.Spec.Autoscaling, v1alpha1.Autoscaling{}).MaxReplicas
	return p.terminating >= max(minBacklog, int(largest), d.desired+d.surge)
}

// open reports whether p accepts a new member.
func (d *decision) open(p *placement) bool {
	return !d.backlogged(p) && (!p.skipped || d.instances[p.spec.Provider] < int(p.failure.Capacity))
}

// choose returns the placement for the next member, or nil if none accepts one. It takes the one
// that is furthest below its share, among those that waiting requests can use if there are any.
func (d *decision) choose() (best *placement) {
	for _, p := range d.placements {
		if d.open(p) && (best == nil || cmp.Or(
			first(slices.Contains(d.Demand.Placements, p.name), slices.Contains(d.Demand.Placements, best.name)),
			first(p.weight > 0, best.weight > 0),
			cmp.Compare((2*p.share+1)*max(best.weight, 1), (2*best.share+1)*max(p.weight, 1)),
		) < 0) {
			best = p
		}
	}
	return best
}

// first compares two values so that true sorts before false.
func first(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}
