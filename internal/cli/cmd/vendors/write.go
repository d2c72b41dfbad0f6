package vendors

import (
	"context"
	"io"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// writeVendor stores the Secret, the Budget and the Proxy, and prints what has changed. before is
// nil for a new vendor.
func writeVendor(
	ctx context.Context, c kube.Client, notes io.Writer, wanted *vendor, before *v1alpha1.Proxy,
) (p *v1alpha1.Proxy, secret *corev1.Secret, err error) {
	if before != nil && wanted.preset == "" {
		if err := checkRepeatedVendor(before, wanted.proxy); err != nil {
			return nil, nil, err
		}
	}

	after, err := applyVendor(ctx, c, wanted.proxy, kube.DryRunAll)
	if err != nil {
		return nil, nil, err
	}
	if before != nil {
		if err := change.CheckAttributes(budgetsCovering(ctx, c, before), before, after, nil); err != nil {
			return nil, nil, exit.Usagef("%w, or lift the limit with epx edit vendor %s", err, before.Name)
		}
	}

	earlier, err := existingVendorBudget(ctx, c, wanted)
	if err != nil {
		return nil, nil, err
	}

	var edits []change.Edit
	defer func() { change.Report(ctx, c, notes, edits...) }()

	if wanted.proxy.Spec.Auth != nil {
		var old *corev1.Secret
		if old, secret, err = writeVendorSecret(ctx, c, wanted.proxy, wanted.credentials); err != nil {
			return nil, nil, err
		}
		edits = append(edits, change.Of(old, secret))
	}

	// The Budget comes first, so that no traffic goes uncounted.
	if limitStays(earlier, wanted.budget) {
		noteKeptLimit(notes, earlier, wanted.budget)
	} else if wanted.budget != nil {
		wanted.budget.Namespace = wanted.proxy.Namespace
		b, err := objects.WriteBudget(ctx, c, earlier, wanted.budget)
		if err != nil {
			return nil, nil, err
		}
		edits = append(edits, change.Of(earlier, b))
	}

	if p, err = applyVendor(ctx, c, wanted.proxy); err != nil {
		return nil, nil, err
	}
	edits = append(edits, change.Of(before, p))
	return p, secret, nil
}

// checkRepeatedVendor rejects a command that no longer says how the vendor selects exits, as when
// --preset is forgotten.
func checkRepeatedVendor(before, wanted *v1alpha1.Proxy) error {
	selectsExits := func(r *v1alpha1.Rotating) bool {
		return r != nil && (r.Username+r.Password != "" || r.Ports != nil)
	}
	if selectsExits(before.Spec.Rotating) && !selectsExits(wanted.Spec.Rotating) {
		return exit.Usagef("the vendor %s has templates or ports, so repeat its --preset, --username-template, --password-template or --ports; "+
			"to change only some settings, use epx edit vendor %[1]s", before.Name)
	}
	return nil
}

// applyVendor returns the stored Proxy. A server-side apply under its own name removes the fields
// of flags that are no longer given, and keeps those that others have set.
func applyVendor(
	ctx context.Context, c kube.Client, p *v1alpha1.Proxy, options ...kube.ApplyOption,
) (*v1alpha1.Proxy, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(p)
	if err != nil {
		return nil, err
	}

	delete(fields, "status")
	object := &unstructured.Unstructured{Object: fields}
	options = append(options, kube.FieldOwner("epx-vendor"), kube.ForceOwnership)
	err = c.Apply(ctx, kube.ApplyConfigurationFromUnstructured(object), options...)

	// The API server turns an object into null when an apply removes its last field, so an empty
	// list has to take that field's place.
	if rotating, _, _ := unstructured.NestedMap(fields, "spec", "rotating"); apierrors.IsInvalid(err) &&
		len(rotating) == 0 {
		_ = unstructured.SetNestedSlice(fields, []any{}, "spec", "rotating", "errors") // The path has only objects.
		err = c.Apply(ctx, kube.ApplyConfigurationFromUnstructured(object), options...)
	}

	if err != nil {
		return nil, err
	}
	var stored v1alpha1.Proxy
	return &stored, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &stored)
}
