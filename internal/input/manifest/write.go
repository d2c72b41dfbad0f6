package manifest

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// Write is a change of one object that the API server has accepted in a dry run.
type Write struct {
	// Edit has the stored object and the result of the dry run.
	change.Edit
	File Object
	// Kept is also set if the check fails, because a field that stays can be the cause.
	Kept []Kept
	// A patch leads from base to wanted. Without base, File is applied on the server.
	base, wanted *unstructured.Unstructured
	// dropped are the keys of a Secret that the apply would not remove.
	dropped []string
}

// Check plans the write that makes an object what file says. It blocks for up to three requests,
// and changes nothing.
func Check(ctx context.Context, c client.Client, file Object) (Write, error) {
	w := Write{File: file}
	live, err := read(ctx, c, file)
	hasSpec := file.GetKind() != "Secret" && file.GetKind() != "Namespace"
	switch {
	case apierrors.IsNotFound(err) && !file.Row, apierrors.IsForbidden(err) && !hasSpec:
	case err != nil:
		return w, err
	case file.Row:
		w.base = live
		w.wanted = withRow(live, file.Unstructured)
	case hasSpec:
		w.base = live
		w.File.Unstructured = file.keepingTierOf(live)
		w.wanted, w.Kept = merge(live, w.File.Unstructured)
	default:
		w.dropped = droppedKeys(live, file.Unstructured)
	}

	err = w.check(ctx, c, live)
	return w, err
}

// CheckElsewhere is Check for an object whose namespace does not exist yet. It makes the dry run in
// the default namespace.
func CheckElsewhere(ctx context.Context, c client.Client, file Object) (Write, error) {
	w := Write{File: Object{Unstructured: file.DeepCopy()}}
	w.File.SetNamespace(corev1.NamespaceDefault)
	if err := w.check(ctx, c, nil); err != nil {
		return w, err
	}
	w.File = file
	w.After.SetNamespace(file.GetNamespace())
	return w, nil
}

// CheckEdit plans the write of the differences between shown and edited, whichever tool manages
// those fields. What others have changed in the meantime stays.
func CheckEdit(ctx context.Context, c client.Client, shown, edited Object) (Write, error) {
	w := Write{File: edited, base: shown.Unstructured, wanted: edited.keepingTierOf(shown.Unstructured)}
	live, err := read(ctx, c, edited)
	if err == nil {
		err = w.check(ctx, c, live)
	}
	return w, err
}

func read(ctx context.Context, c client.Client, o Object) (*unstructured.Unstructured, error) {
	live := &unstructured.Unstructured{}
	live.SetGroupVersionKind(o.GroupVersionKind())
	if err := c.Get(ctx, client.ObjectKeyFromObject(o), live); err != nil {
		return nil, err
	}
	return live, nil
}

// check sets w.Edit. live is nil for a new object.
func (w *Write) check(ctx context.Context, c client.Client, live *unstructured.Unstructured) error {
	// An apply names an unknown field, where the error of a patch would quote all of it.
	result, err := w.apply(ctx, client.NewDryRunClient(c))
	// The API server reports such a field as an internal error.
	if err != nil && strings.Contains(err.Error(), "failed to create typed patch object") {
		_, field, _ := strings.Cut(err.Error(), "): ")
		return apierrors.NewBadRequest(field)
	}

	if w.base != nil {
		result, err = w.patch(ctx, client.NewDryRunClient(c))
	}
	if err != nil {
		return err
	}
	if live != nil {
		w.Before = typed(c, live)
	}

	w.After = typed(c, result)
	return nil
}

// Do makes the write.
func (w *Write) Do(ctx context.Context, c client.Client) (err error) {
	if w.base == nil {
		_, err = w.apply(ctx, c)
	} else {
		_, err = w.patch(ctx, c)
	}

	if err != nil {
		return fmt.Errorf("%s: %w", w.File, err)
	}
	return nil
}

func (w *Write) apply(ctx context.Context, c client.Client) (*unstructured.Unstructured, error) {
	if err := w.removeDropped(ctx, c); err != nil {
		return nil, err
	}

	result := w.File.DeepCopy()
	err := c.Apply(ctx, client.ApplyConfigurationFromUnstructured(result),
		client.FieldOwner(managerEPX), client.ForceOwnership)
	for _, key := range w.dropped { // A dry run has not removed them.
		delete(child(result.Object, "data"), key)
	}
	return result, err
}

// patch sends only the changed fields, so it does not conflict with the operator's writes to the status.
func (w *Write) patch(ctx context.Context, c client.Client) (*unstructured.Unstructured, error) {
	result := w.wanted.DeepCopy()
	return result, c.Patch(ctx, result, client.MergeFrom(w.base), client.FieldOwner(managerApply))
}

// typed returns o as its Go type, in which equal values such as 1h and 60m have one form. An object
// that does not fit it is returned as is.
func typed(c client.Client, o *unstructured.Unstructured) client.Object {
	empty, _ := c.Scheme().New(o.GroupVersionKind())
	if object, ok := empty.(client.Object); ok &&
		runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, object) == nil {
		return object
	}
	return o
}
