// Package change tells the user what a command has changed: each setting with its old and new
// value, and the Budgets that cover less. It also rejects a Budget that would limit nothing.
package change

import (
	"context"
	"fmt"
	"io"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Edit is one object before and after a command. Before is nil if the command creates it, and After
// if the command deletes it.
type Edit struct{ Before, After client.Object }

// Of returns the Edit of two pointers, either of which can be nil.
func Of[T any, O interface {
	*T
	client.Object
}](before, after O) (e Edit) {
	if before != nil {
		e.Before = before
	}
	if after != nil {
		e.After = after
	}
	return e
}

func (e Edit) object() client.Object {
	if e.After != nil {
		return e.After
	}
	return e.Before
}

// Settings returns the labels, annotations, spec fields and Secret values that differ. A created or
// deleted object has none.
func (e Edit) Settings() []Setting {
	if e.Before == nil || e.After == nil {
		return nil
	}
	return Settings(settingsOf(e.Before), settingsOf(e.After))
}

func settingsOf(o client.Object) map[string]any {
	all, _ := decoded(o).(map[string]any)
	annotations := map[string]string{}
	for key, value := range o.GetAnnotations() {
		// These record earlier commands. The one of kubectl also has the values of a Secret.
		if key != corev1.LastAppliedConfigAnnotation && key != AnnotationImported && key != AnnotationVendorBudget {
			annotations[key] = value
		}
	}

	return map[string]any{
		"metadata": map[string]any{"labels": o.GetLabels(), "annotations": annotations},
		"spec":     all["spec"],
		"data":     all["data"],
	}
}

// Annotations in which a command records its flags, so that the next run can tell them from a
// user's edits.
const (
	// AnnotationImported has the settings of the last epx import of a Proxy, as JSON.
	AnnotationImported = v1alpha1.Group + "/imported"
	// AnnotationVendorBudget has the last --budget of epx create vendor.
	AnnotationVendorBudget = v1alpha1.Group + "/vendor-budget"
)

// Lister is the part of a Kubernetes client that Report needs.
type Lister interface {
	List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error
}

// Report prints the changed settings, and then a warning for each Budget that covers less. It can
// be called before or after the writes. It blocks while it lists the Budgets and, if there are any,
// the pools and Proxies of the namespaces.
func Report(ctx context.Context, c Lister, w io.Writer, edits ...Edit) {
	// An import makes the same change to thousands of Proxies.
	var lines []string
	subjects := map[string][]string{}
	for _, e := range edits {
		for _, s := range e.Settings() {
			line := s.String()
			if subjects[line] == nil {
				lines = append(lines, line)
			}
			subjects[line] = append(subjects[line], Name(e.After))
		}
	}

	for _, line := range lines {
		fmt.Fprintf(w, "%s: %s\n", some(subjects[line]), line)
	}
	for _, warning := range budgetWarnings(ctx, c, edits) {
		fmt.Fprintf(w, "Warning: %s.\n", warning)
	}
}

// Name returns the kind and name of o as commands take them, such as "pool de".
func Name(o client.Object) string {
	kind := o.GetObjectKind().GroupVersionKind().Kind
	switch o.(type) {
	case *v1alpha1.ProxyPool:
		kind = "pool"
	case *v1alpha1.Site:
		kind = "site"
	case *v1alpha1.Budget:
		kind = "budget"
	case *v1alpha1.Proxy:
		kind = "proxy"
	case *corev1.Secret:
		kind = "Secret"
	}
	return kind + " " + o.GetName()
}

// some lists the first few names, and counts the others.
func some(names []string) string {
	const shown = 3
	if len(names) > shown {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
	}
	return strings.Join(names, ", ")
}
