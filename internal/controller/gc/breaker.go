package gc

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// The circuit breaker's thresholds. A sweep may delete up to alwaysFew instances or a tenth of the
// fleet, whichever is more. Deleting a whole fleet needs approval from wholeFleet instances up. A
// fleet of one or two is exempt, because losing it looks the same as the normal deletion of one or
// two Proxies.
const (
	alwaysFew     = 10
	ordinaryShare = 10 // the divisor: one tenth of the fleet
	wholeFleet    = 3
)

// trips reports whether deleting doomed out of instances is suspicious enough to need approval.
// living counts the instances that still have a Proxy. The whole-fleet rule tests living == 0
// rather than doomed == instances, because otherwise one orphan that is too young to delete would
// let the rest of the fleet be deleted without approval.
func trips(doomed, instances, living int) bool {
	return doomed > max(alwaysFew, instances/ordinaryShare) || doomed >= wholeFleet && living == 0
}

// digest returns 16 hex digits that identify a set of orphans, regardless of their order. It hashes
// each orphan's ID, unique backend identity and Proxy UID, so a new instance that reuses an ID
// changes the digest.
func digest(orphans []Orphan) string {
	lines := make([]string, 0, len(orphans))
	for _, o := range orphans {
		lines = append(lines, fmt.Sprintf("%q %q %q\n", o.ID, o.Identity, o.UID))
	}
	slices.Sort(lines)
	sum := sha256.Sum256([]byte(strings.Join(lines, "")))
	return hex.EncodeToString(sum[:8])
}

// breaker reports whether the orphans in doomed may be deleted. If it blocks them, it says so in
// the log, a metric and an Event. m remembers an approved set, which stays approved while it
// shrinks, because the set may take several sweeps to delete or may linger in a stale list.
func (c *Collector) breaker(
	ctx context.Context, r *ProviderReport, m *memory, doomed []Orphan, instances int,
) (pass bool) {
	if !trips(len(doomed), instances, r.Verdicts[Live]) || m.covers(doomed) {
		c.closeBreaker(r.Name, m)
		return true
	}

	sum := digest(doomed)
	health := c.health(ctx, r.Name, m)
	if c.o.Approve == sum || c.approves(ctx, health, sum, m) {
		ctrl.LoggerFrom(ctx).Info("WARNING: the orphan breaker lets an approved set through",
			"provider", r.Name, "digest", sum, "orphans", len(doomed))
		if !c.o.DryRun {
			m.release(doomed)
		}
		c.closeBreaker(r.Name, m)
		return true
	}

	r.Held, r.Digest = doomed, sum
	ctrl.LoggerFrom(ctx).Info("WARNING: the orphan breaker holds: too many instances would be deleted at once. "+
		"Review them, and approve the digest if all of them can be deleted",
		"provider", r.Name, "digest", sum, "orphans", len(doomed), "instances", instances)
	if m.held != sum { // log the individual orphans only once per set
		for _, o := range doomed {
			ctrl.LoggerFrom(ctx).Info("orphan held back", o.logged(r.Name)...)
		}
	}

	m.held = sum
	c.o.Metrics.BreakerHeld(r.Name, len(doomed), sum)
	c.o.Events.Eventf(regarding(r.Name, health), nil, corev1.EventTypeWarning, "OrphanBreakerOpen", "CollectOrphans",
		"%d of %d instances have no Proxy, which is too many to delete without approval. Review them in the operator log. To delete them all, annotate this object with %s=%s, or use --gc-approve",
		len(doomed), instances, AnnotationApprove, sum)
	return false
}

// regarding returns the object reference for an Event about a provider, which is the provider's
// ProviderHealth. It includes the UID, so that tools find the Event from the object. It omits the
// resourceVersion, which would prevent Events from being aggregated. If the object does not exist,
// the reference has only the name.
func regarding(name string, health *metav1.PartialObjectMetadata) *metav1.PartialObjectMetadata {
	about := &metav1.PartialObjectMetadata{Name: name}
	about.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProviderHealth"))
	if health != nil {
		about.UID = health.UID
	}
	return about
}

func (c *Collector) closeBreaker(name string, m *memory) {
	if m.held != "" {
		m.held = ""
		c.o.Metrics.BreakerHeld(name, 0, "")
	}
}

// memory is the state that the collector keeps for one provider between sweeps.
type memory struct {
	// dead holds the instances that had no Proxy in the last sweep. It is empty if that sweep
	// failed or was skipped.
	dead set[sighting]
	// released holds the orphans whose deletion was approved and that the provider still lists.
	released set[sighting]
	// held is the digest of the orphans that the circuit breaker is blocking, or empty if it blocks
	// none.
	held string
	// said is the last log message about an unusable approval. It keeps that message from being
	// repeated in every sweep.
	said string
}

// covers reports whether the deletion of all the orphans has already been approved.
func (m *memory) covers(orphans []Orphan) bool {
	return !slices.ContainsFunc(orphans, func(o Orphan) bool { return !m.released.has(o.sighting()) })
}

func (m *memory) release(orphans []Orphan) {
	m.released = set[sighting]{}
	for _, o := range orphans {
		m.released.add(o.sighting())
	}
}

// saw stores the instances that have no Proxy in this sweep, and drops the approval of every other
// instance.
func (m *memory) saw(dead set[sighting]) {
	m.dead = dead
	for s := range m.released {
		if !dead.has(s) {
			delete(m.released, s)
		}
	}
}
