package pool

import (
	"context"
	"fmt"
	"maps"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// The members of earlier releases have no hash of their health check. If such a member's check differs
// from the template's, either the template has changed or admission has changed the member. A dry run of
// a creation tells these cases apart.

// admittedSpecs has, by the name of a placement, the spec that admission gives a new member.
type admittedSpecs map[string]*v1alpha1.ProxySpec

// compareCheck sets staleCheck and needsDryRun of m.
func (d *decision) compareCheck(m *member) {
	t := d.placements[0] // all placements have the same health check
	m.staleCheck = !t.wroteCheck(m.Proxy) && !sameCheck(&m.Spec, &t.spec)
	if _, recorded := m.Annotations[v1alpha1.AnnotationPoolCheckHash]; recorded || !m.staleCheck || m.placement == nil {
		return
	}
	if admitted := d.Admitted[m.placement.name]; admitted != nil {
		m.staleCheck = !sameCheck(&m.Spec, admitted)
		return
	}

	m.needsDryRun = true
	if d.dryRuns == nil {
		d.dryRuns = map[string]*v1alpha1.Proxy{}
	}

	if d.dryRuns[m.placement.name] == nil {
		p := m.placement.newMember(d.Pool, "")
		p.GenerateName = namePrefix(d.Pool)
		d.dryRuns[m.placement.name] = p
	}
}

// dryRun submits the members that a plan asks about, and remembers the results until the pool's spec
// changes.
func (r *run) dryRun(ctx context.Context, members map[string]*v1alpha1.Proxy) error {
	for placement, p := range members {
		if err := r.cluster.dryRun(ctx, p); err != nil {
			return fmt.Errorf("creating a member in a dry run: %w", err)
		}
		r.remember(func(m *memory) {
			admitted := admittedSpecs{placement: &p.Spec}
			maps.Copy(admitted, m.admittedFor(r.pool))
			m.admitted, m.admittedGeneration = admitted, r.pool.Generation
		})
	}
	return nil
}

// admittedFor returns the results of the dry runs for the current spec of pool.
func (m *memory) admittedFor(pool *v1alpha1.ProxyPool) admittedSpecs {
	if m.admittedGeneration != pool.Generation {
		return nil
	}
	return m.admitted
}
