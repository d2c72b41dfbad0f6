package kubernetes

import (
	"context"
	"encoding/json"
	"errors"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// UpdateCredentials writes the password hashes into the Secret, provided that the Secret belongs to
// the attempt in ref. It then annotates the Pod with the new revision, which makes the kubelet refresh
// the mounted file. It fails with ErrPermanent if the instance was created without credentials.
func (p *Provider) UpdateCredentials(ctx context.Context, ref provider.Ref, creds provider.Credentials) error {
	ctx = p.calling(ctx, opUpdate, ref.ID)
	return calllog.Outcome(logger(ctx), p.updateCredentials(ctx, ref, creds))
}

// OverlapsCredentials implements provider.CredentialOverlapper.
func (*Provider) OverlapsCredentials() bool { return true }

const opUpdate = "updatecredentials"

func (p *Provider) updateCredentials(ctx context.Context, ref provider.Ref, creds provider.Credentials) error {
	at, err := p.placeOf(opUpdate, ref.ID)
	if err != nil {
		return err
	}
	if err := checkCredentials(creds); err != nil {
		return provider.Wrap(provider.ErrPermanent, opUpdate, p.name, ref.ID, err)
	}

	// Read the clock before the objects. Otherwise a Create that completes between the two reads
	// could be reported as ErrNotFound.
	passed := p.window.Passed(ref)
	ctx, cancel := p.bound(ctx)
	defer cancel()

	found, err := p.look(ctx, at)
	if err != nil {
		return p.fail(opUpdate, ref.ID, err)
	}
	if err := p.rotatable(ctx, ref, at, found, passed); err != nil {
		return err
	}

	revision := creds.Revisions()
	if secret := found.secret; secret.Annotations[annotationRevision] != revision {
		files, err := passwordFiles(creds, p.hashCost)
		if err != nil {
			return provider.Wrap(provider.ErrPermanent, opUpdate, p.name, ref.ID, err)
		}

		// The update carries the UID and resourceVersion that were read, so it fails with a
		// conflict if the Secret was replaced or changed.
		secret.Data = files
		secret.Annotations[annotationRevision] = revision
		if err := p.api.updateSecret(ctx, secret); err != nil {
			return p.fail(opUpdate, ref.ID, err)
		}
	}

	if found.pod.Annotations[annotationRevision] == revision {
		return nil
	}

	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{
		"uid": found.pod.UID, "annotations": map[string]string{annotationRevision: revision},
	}})
	if err == nil {
		err = p.api.patch(ctx, pods, at, patch)
	}
	if err != nil {
		return p.fail(opUpdate, ref.ID, err)
	}
	return nil
}

// rotatable returns nil if the credentials can be changed: the Pod and the Secret exist, they
// belong to the attempt in ref, and the Pod mounts the Secret.
func (p *Provider) rotatable(ctx context.Context, ref provider.Ref, at place, found parts, passed bool) error {
	if found.empty() {
		if !passed {
			return provider.Wrap(provider.ErrTransient, opUpdate, p.name, ref.ID, errors.New(nothingYet))
		}
		if err := p.api.namespace(ctx, at.namespace); err != nil {
			return p.fail(opUpdate, ref.ID, err)
		}
		return provider.Wrap(provider.ErrNotFound, opUpdate, p.name, ref.ID, nil)
	}

	if err := p.sameAttempt(opUpdate, ref, found); err != nil {
		return err
	}

	switch {
	case found.pod == nil:
		return provider.Wrap(provider.ErrTransient, opUpdate, p.name, ref.ID, errors.New("the Pod does not exist"))
	case !slices.ContainsFunc(found.pod.Spec.Volumes, func(v corev1.Volume) bool { return v.Name == authVolume }):
		return provider.Wrap(provider.ErrPermanent, opUpdate, p.name, ref.ID,
			errors.New("the instance was created without credentials")).
			WithReason(provider.ReasonCreatedWithoutCredentials)
	case found.secret == nil:
		// Do not recreate the Secret here, because only Create may create objects.
		return provider.Wrap(provider.ErrPermanent, opUpdate, p.name, ref.ID,
			errors.New("the Pod's Secret was deleted; replace the instance with the annotation crawl.example.com/replace"))
	}
	return nil
}
