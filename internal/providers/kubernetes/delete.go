package kubernetes

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// Delete deletes the Pod and then the Secret, if their ownership labels match the attempt in ref.
// Each request has the object's UID as a precondition. The Pod has a grace period of five seconds,
// and Get reports it until it is gone.
func (p *Provider) Delete(ctx context.Context, ref provider.Ref) error {
	ctx = p.calling(ctx, "delete", ref.ID)
	return calllog.Outcome(logger(ctx), p.delete(ctx, ref))
}

func (p *Provider) delete(ctx context.Context, ref provider.Ref) error {
	const op = "delete"
	at, err := p.placeOf(op, ref.ID)
	if err != nil {
		return err
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	found, err := p.look(ctx, at)
	if err != nil {
		return p.fail(op, ref.ID, err)
	}

	// Do nothing if ref names a different instance. An instance's identity is the Pod's UID, or the
	// Secret's UID if there is no Pod.
	if all := found.metas(); len(all) > 0 && ref.Identity != "" && ref.Identity != string(all[0].UID) {
		return nil
	}

	if found.pod != nil && p.ours(&found.pod.ObjectMeta, ref) {
		if err := p.remove(ctx, pods, at, ref, &found.pod.ObjectMeta); err != nil {
			return err
		}
	}

	if found.secret != nil && p.ours(&found.secret.ObjectMeta, ref) {
		if err := p.remove(ctx, secrets, at, ref, &found.secret.ObjectMeta); err != nil {
			return err
		}
	}

	// If one object is ours and the other is not, report success. Get reports the conflict after
	// our object is gone.
	for _, o := range found.metas() {
		if p.ours(o, ref) {
			return nil
		}
	}

	if err := p.foreign(found, ref.UID); err != nil {
		return provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, err)
	}
	return nil
}

func (p *Provider) ours(o *metav1.ObjectMeta, ref provider.Ref) bool {
	return p.owner.Foreign(marksOf(o), ref.UID) == nil
}

// remove deletes the object o if it belongs to the attempt in ref and is not already terminating.
// It succeeds if the object has meanwhile been deleted or replaced by an object with another UID.
func (p *Provider) remove(
	ctx context.Context, resource string, at place, ref provider.Ref, o *metav1.ObjectMeta,
) error {
	if marksOf(o).Attempt != ref.Attempt || o.DeletionTimestamp != nil {
		return nil
	}
	err := p.api.delete(ctx, resource, at, o.UID)
	if err == nil || absent(err, resource, at) || apierrors.IsConflict(err) {
		return nil
	}
	return p.fail("delete", ref.ID, err)
}
