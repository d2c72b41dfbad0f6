package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// cleanTimeout limits the deletion of the Secret after its Pod was rejected. That cleanup runs even
// if the Create call has timed out.
const cleanTimeout = 5 * time.Second

// Create creates the Secret, if the request has credentials, and then the Pod. It returns when the
// API server has stored both. If an earlier call for the same attempt created only the Secret,
// Create adds the Pod.
func (p *Provider) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	ctx = p.calling(ctx, "create", ref.ID)
	return calllog.Outcome(logger(ctx), p.create(ctx, req, ref))
}

func (p *Provider) create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	const op = "create"
	if err := p.check(op, ref.ID, req); err != nil {
		return err
	}

	at := p.planned(req)
	if at.String() != ref.ID || req.UID != ref.UID {
		return provider.Wrap(provider.ErrPermanent, op, p.name, ref.ID,
			fmt.Errorf("the request now resolves to a different instance ID, %s", at))
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	found, err := p.look(ctx, at)
	if err != nil {
		return p.fail(op, ref.ID, err)
	}
	if err := p.sameAttempt(op, ref, found); err != nil {
		return err
	}
	if found.pod != nil {
		logger(ctx).V(2).Info("the Pod already exists")
		return nil // The Pod is created last, so the instance is complete.
	}

	m := p.owner.MarksFor(req, ref)
	pod := p.pod(at, req, m)
	p.setNamespaceOwner(ctx, pod)
	var made types.UID
	switch {
	case req.Credentials == nil:
	case found.secret != nil:
		// The existing Secret may hold older credentials than the request. Annotate the Pod with
		// the Secret's revision, so that the difference stays visible.
		pod.Annotations[annotationRevision] = found.secret.Annotations[annotationRevision]
	default:
		secret, err := p.secret(at, req, m)
		if err != nil {
			return provider.Wrap(provider.ErrPermanent, op, p.name, ref.ID, err)
		}
		stored := &corev1.Secret{}
		if err := p.send(ctx, ref, at, secrets, secret, stored); err != nil {
			return err
		}
		made = stored.UID
	}

	err = p.send(ctx, ref, at, pods, pod, &corev1.Pod{})
	// If the Pod's name is taken or the API server has rejected the Pod, no Pod will ever use the
	// new Secret, so delete the Secret. After any other error the Pod may have been created.
	taken := errors.Is(err, provider.ErrConflict) || provider.Reason(err) == provider.ReasonAttemptMismatch
	if made != "" && (taken || refusedForGood(err)) {
		return p.takeBack(ctx, at, made, err)
	}
	return err
}

// send creates one object, unless the request in ref is too old to be sent. An object that already
// exists is not an error if it belongs to the same attempt.
func (p *Provider) send(
	ctx context.Context, ref provider.Ref, at place, resource string, object, into runtime.Object,
) error {
	const op = "create"
	if err := p.window.CheckSend(p.name, ref); err != nil {
		return err
	}

	left := p.window.Deadline(ref).Sub(p.window.Clock.Now())
	ctx, cancel := context.WithTimeout(ctx, left)
	defer cancel()

	err := p.api.create(ctx, resource, at, left, object, into)
	if !apierrors.IsAlreadyExists(err) {
		if err != nil {
			return p.fail(op, ref.ID, err)
		}
		return nil
	}

	found, lookErr := p.look(ctx, at)
	if lookErr != nil {
		return p.fail(op, ref.ID, lookErr)
	}
	if found.empty() {
		return provider.Wrap(provider.ErrTransient, op, p.name, ref.ID,
			errors.New("the existing object was deleted during the call"))
	}
	return p.sameAttempt(op, ref, found)
}

// takeBack deletes the Secret that this Create call made for a Pod that could not be created, and
// returns why. If the deletion fails, Get reports the leftover Secret and Delete removes it later.
func (p *Provider) takeBack(ctx context.Context, at place, made types.UID, why error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanTimeout)
	defer cancel()
	if err := p.api.delete(ctx, secrets, at, made); err != nil &&
		!absent(err, secrets, at) && !apierrors.IsConflict(err) {
		logger(ctx).V(1).Info("the Secret of a rejected Pod was not deleted")
	}
	return why
}
