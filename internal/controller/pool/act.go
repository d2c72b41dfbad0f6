package pool

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// act carries out the plan's writes to members. Creations rely on the deletions for room, so it
// stops at the first error.
func (r *run) act(ctx context.Context, p plan) error {
	for _, d := range p.deletions {
		if err := r.cluster.delete(ctx, d.member); err != nil {
			return r.abandon(ctx, p.creations, fmt.Errorf("deleting member %s: %w", d.member.Name, err))
		}

		r.Metrics.PoolMemberDeleted(r.key, string(d.cause))
		name := d.member.Name
		if exit := d.member.Status.ExitAddress; exit != "" {
			name += " (exit " + exit + ")"
		}
		r.event(ctx, corev1.EventTypeNormal, "MemberDeleted", d.member,
			fmt.Sprintf("deleting member %s because %s", name, d.cause.because()))
	}

	for i, c := range p.creations {
		if err := r.cluster.create(ctx, c.member); err != nil {
			if rejection.Message(err) == "" {
				i++ // it may have been created
			}
			return r.abandon(ctx, p.creations[i:], r.skipTakenName(ctx, c.member, err))
		}

		r.event(ctx, corev1.EventTypeNormal, "MemberCreated", c.member,
			fmt.Sprintf("created member %s in placement %s",
				c.member.Name, c.member.Labels[v1alpha1.LabelPoolPlacement]))
	}

	for _, u := range p.updates {
		// A member that has changed meanwhile causes another reconcile.
		if err := r.cluster.update(ctx, u.from, u.to); err != nil &&
			!apierrors.IsConflict(err) && !apierrors.IsNotFound(err) {
			return fmt.Errorf("updating member %s: %w", u.from.Name, err)
		}
	}

	if r.held {
		return nil
	}
	return r.dryRun(ctx, p.dryRuns)
}

// abandon returns the budget of creations that were not sent, so that an admission rule that
// rejects members does not use it up.
func (r *run) abandon(ctx context.Context, unsent []creation, cause error) error {
	paid := len(slices.DeleteFunc(slices.Clone(unsent), func(c creation) bool { return !c.paid }))
	if paid == 0 {
		return cause
	}

	status := r.pool.Status.DeepCopy()
	refund(&status.Rotation, paid)
	if _, err := r.setStatus(ctx, *status); err != nil && !apierrors.IsConflict(err) {
		return errors.Join(cause, err)
	}
	return cause
}

// skipTakenName moves the ordinal past a name that a Proxy outside the pool has. It returns the
// error of the creation.
func (r *run) skipTakenName(ctx context.Context, p *v1alpha1.Proxy, failed error) error {
	failed = fmt.Errorf("creating a member: %w", failed)
	if !apierrors.IsAlreadyExists(failed) {
		return failed
	}

	members, err := r.cluster.members(ctx, r.key, true)
	if err != nil || slices.ContainsFunc(members, func(m *v1alpha1.Proxy) bool {
		return m.Name == p.Name && m.PoolRef().UID == r.pool.UID
	}) {
		return errors.Join(failed, err)
	}

	status := r.pool.Status.DeepCopy()
	status.LastOrdinal = max(status.LastOrdinal, ordinalOf(namePrefix(r.pool), p))
	pool, err := r.setStatus(ctx, *status)
	if err == nil {
		r.pool = pool
	}
	return errors.Join(failed, err)
}

// announceStatus records Events for what a status write has changed.
func (r *run) announceStatus(ctx context.Context, before *v1alpha1.ProxyPoolStatus, p plan) {
	if from, to := before.DesiredReplicas, p.status.DesiredReplicas; from != to &&
		r.pool.Spec.Autoscaling != nil && r.pool.DeletionTimestamp.IsZero() {
		r.event(ctx, corev1.EventTypeNormal, "Scaled", nil,
			fmt.Sprintf("changed the desired number of members from %d to %d at a load of %d", from, to, p.load))
	}

	for _, s := range p.status.Placements {
		if f := s.Failure; slices.Contains(p.skipped, s.Name) {
			r.event(ctx, corev1.EventTypeWarning, "PlacementSkipped", nil,
				fmt.Sprintf("placement %s is skipped for %s: %s: %s", s.Name, skipAfter(f.Count), f.Reason, f.Message))
		}
	}

	var told []string
	for _, c := range p.status.Conditions {
		if c.Type == v1alpha1.ConditionReconciling || c.Type == v1alpha1.ConditionStalled {
			continue // they repeat another condition
		}
		if old := meta.FindStatusCondition(before.Conditions, c.Type); troubled(c) &&
			(old == nil || old.Reason != c.Reason) && !slices.Contains(told, c.Reason) {
			told = append(told, c.Reason)
			r.event(ctx, corev1.EventTypeWarning, c.Reason, nil, c.Message)
		}
	}
}

func (r *run) event(ctx context.Context, kind, reason string, member *v1alpha1.Proxy, note string) {
	about := &v1alpha1.ProxyPool{
		Namespace: r.pool.Namespace, Name: r.pool.Name, UID: r.pool.UID,
	}
	about.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
	ctrl.LoggerFrom(ctx).Info(note, "reason", reason)
	if member == nil {
		// The recorder merges Events that differ only in their note. The resourceVersion keeps
		// those of two writes apart.
		about.ResourceVersion = r.pool.ResourceVersion
		r.Events.Eventf(about, nil, kind, reason, "Reconcile", "%s", message.Clean(note))
		return
	}

	related := &v1alpha1.Proxy{
		Namespace: member.Namespace, Name: member.Name, UID: member.UID,
	}
	related.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
	r.Events.Eventf(about, related, kind, reason, "Reconcile", "%s", message.Clean(note))
}
