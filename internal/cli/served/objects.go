package served

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/admission"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// Stores reports whether commands can give epx serve objects of a kind.
func Stores(kind string) bool { return kind == v1alpha1.KindSite || kind == v1alpha1.KindBudget }

// Key identifies a Site or a Budget.
type Key struct{ Kind, Namespace, Name string }

// KeyOf returns the key of an object that has its kind.
func KeyOf(o kube.Object) Key {
	return Key{o.GetObjectKind().GroupVersionKind().Kind, o.GetNamespace(), o.GetName()}
}

// Key returns that of an argument, which is NAME or NAMESPACE/NAME.
func (s *Store) Key(kind, argument string) Key {
	if namespace, name, ok := strings.Cut(argument, "/"); ok {
		return Key{kind, namespace, name}
	}
	return Key{kind, s.Namespace, argument}
}

// Objects are the stored Sites and Budgets. Its methods fail for an object that belongs to a file
// of -f, and name that file.
type Objects struct {
	stored    map[Key]*unstructured.Unstructured
	loaded    standalone.Loaded
	validator admission.Validator
}

// ParseObjects returns the objects in data, which is the stored manifest of dir.
func ParseObjects(dir standalone.Dir, data []byte) (all *Objects, err error) {
	all = &Objects{stored: map[Key]*unstructured.Unstructured{}}
	if all.loaded, err = dir.Loaded(); err != nil || len(data) == 0 {
		return all, err
	}

	objects, err := manifest.Parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s is damaged; correct it, or restore it from a backup: %w", dir.StoredObjects(), err)
	}

	for _, o := range objects {
		all.stored[KeyOf(o)] = o.Unstructured
	}
	return all, nil
}

// Format returns the stored manifest, which is a List that epx apply and kubectl take. It is empty
// without objects.
func (all *Objects) Format() ([]byte, error) {
	if len(all.stored) == 0 {
		return nil, nil
	}

	var items []any
	for _, key := range slices.SortedFunc(maps.Keys(all.stored), compareKeys) {
		items = append(items, all.stored[key].Object)
	}

	data, err := json.MarshalIndent(map[string]any{"apiVersion": "v1", "kind": "List", "items": items}, "", "  ")
	// The file is read as YAML, for which this character is a line break.
	return append(bytes.ReplaceAll(data, []byte("\u0085"), []byte(`\u0085`)), '\n'), err
}

func compareKeys(a, b Key) int {
	return slices.Compare([]string{a.Kind, a.Namespace, a.Name}, []string{b.Kind, b.Namespace, b.Name})
}

// Find returns a *Site or a *Budget, or nil if there is none.
func (all *Objects) Find(key Key) (kube.Object, error) {
	switch file := all.loaded.FileOf(key.Kind, key.Namespace, key.Name); {
	case file == "-":
		return nil, exit.Usagef("the %s %s belongs to the standard input of epx serve, so only a restart changes it",
			strings.ToLower(key.Kind), key.Name)
	case file != "":
		return nil, exit.Usagef("the %s %s belongs to a file of epx serve, which is reloaded when you save it; edit %s",
			strings.ToLower(key.Kind), key.Name, file)
	case all.stored[key] == nil:
		return nil, nil
	}
	return typed(all.stored[key])
}

// Get is Find for an object that must exist.
func (all *Objects) Get(key Key) (kube.Object, error) {
	found, err := all.Find(key)
	if err == nil && found == nil {
		return nil, exit.NotFoundf("there is no %s %s in the namespace %s; epx get %[1]ss lists them",
			strings.ToLower(key.Kind), key.Name, key.Namespace)
	}
	return found, err
}

// Put checks an object, which must have its kind and namespace, and adds it or replaces the one of
// its name.
func (all *Objects) Put(ctx context.Context, object kube.Object) (change.Edit, error) {
	key := KeyOf(object)
	if !Stores(key.Kind) {
		return change.Edit{},
			exit.Usagef("%s %s: epx serve stores only Sites and Budgets. It takes External Proxies and their Secrets "+
				"from the files of -f, and pools need epx up", key.Kind, key.Name)
	}

	before, err := all.Find(key)
	if err != nil {
		return change.Edit{}, err
	}

	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(object.DeepCopyObject())
	if err != nil {
		return change.Edit{}, err
	}

	wanted := &unstructured.Unstructured{Object: fields}
	if errs := all.validator.Admit(ctx, wanted); len(errs) > 0 {
		path, problem := admission.First(errs)
		return change.Edit{}, exit.Usagef("%s %s: %s: %s", key.Kind, key.Name, path, problem)
	}

	after, err := typed(wanted)
	if err != nil {
		return change.Edit{}, exit.Usagef("%s %s: spec: %w", key.Kind, key.Name, err)
	}
	all.stored[key] = wanted
	return change.Edit{Before: before, After: after}, nil
}

// Delete removes an object, if there is one. Get says whether that is allowed.
func (all *Objects) Delete(key Key) { delete(all.stored, key) }

func typed(o *unstructured.Unstructured) (kube.Object, error) {
	var object kube.Object = &v1alpha1.Site{}
	if o.GetKind() == v1alpha1.KindBudget {
		object = &v1alpha1.Budget{}
	}
	return object, runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, object)
}
