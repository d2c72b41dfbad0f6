package manifest

import (
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Field managers. The API server also gives the name managerEPX to the writes of epx that name
// none, such as those of epx create.
const (
	managerEPX   = "epx"
	managerApply = "epx-apply"
)

// Kept is a field that stays although the file lacks it, because another tool manages it.
type Kept struct{ Path, Manager string }

// merge returns live with the spec, labels and annotations of file. A server-side apply cannot do
// this, because it keeps what other commands of epx have set, and taking those fields over first
// would be a write that a dry run cannot make.
func merge(live, file *unstructured.Unstructured) (wanted *unstructured.Unstructured, kept []Kept) {
	wanted = live.DeepCopy()
	file = file.DeepCopy()
	mergeMetadata(wanted, file)
	spec := child(file.Object, "spec")
	if spec == nil {
		return wanted, nil
	}

	wanted.Object["spec"] = spec
	for _, entry := range live.GetManagedFields() {
		if isOwn(live.GetKind(), entry.Manager) {
			continue
		}
		_, paths := restore("spec", child(fieldsOf(entry), "f:spec"), live.Object["spec"], spec)
		for _, path := range paths {
			kept = append(kept, Kept{path, entry.Manager})
		}
	}

	// epx rotate pool has set this annotation, and removing it would replace every member again.
	rotated := []string{"spec", "template", "metadata", "annotations", v1alpha1.AnnotationReplace}
	if request, found, _ := unstructured.NestedString(live.Object, rotated...); found {
		if _, given, _ := unstructured.NestedFieldNoCopy(wanted.Object, rotated...); !given {
			// It fails only if the file has a null on that path.
			_ = unstructured.SetNestedField(wanted.Object, request, rotated...)
		}
	}
	return wanted, kept
}

// isOwn reports whether a field manager is a command of epx. On a Proxy, the console sets only a
// cordon, which a file should not lift by leaving it out.
func isOwn(kind, manager string) bool {
	if manager == "epx-console" {
		return kind != kindProxy
	}
	return slices.Contains([]string{managerEPX, managerApply, "epx-vendor", "epx-import"}, manager)
}

// mergeMetadata removes only the labels and annotations of earlier files, because commands
// recognize their objects by the others.
func mergeMetadata(wanted, file *unstructured.Unstructured) {
	metadata := child(wanted.Object, "metadata")
	for _, entry := range wanted.GetManagedFields() {
		if entry.Manager != managerApply &&
			(entry.Manager != managerEPX || entry.Operation != metav1.ManagedFieldsOperationApply) {
			continue
		}

		applied := child(fieldsOf(entry), "f:metadata")
		for _, field := range []string{"labels", "annotations"} {
			for key := range child(applied, "f:"+field) {
				delete(child(metadata, field), strings.TrimPrefix(key, "f:"))
			}
		}
	}

	for field, value := range child(file.Object, "metadata") {
		if stored := child(metadata, field); stored != nil {
			given, _ := value.(map[string]any)
			maps.Copy(stored, given)
		} else {
			metadata[field] = value
		}
	}
}

// restore adds to wanted what it lacks of the managed parts of live, and returns it with their
// paths. managed is in the FieldsV1 format.
func restore(path string, managed map[string]any, live, wanted any) (_ any, paths []string) {
	fields, _ := live.(map[string]any)
	switch {
	case len(managed) > 0 && fields != nil:
		return restoreFields(path, managed, fields, wanted)
	case len(managed) > 0:
		return restoreItems(path, managed, live, wanted)
	case wanted != nil || live == nil || len(fields) > 0 || isDefault(path, live):
		return wanted, nil
	}
	return live, []string{path}
}

// isDefault is true for the values that the API server fills in, and attributes to whichever tool
// has created the object.
func isDefault(path string, value any) bool {
	return path == "spec.mode" && value == string(v1alpha1.ModeManaged) ||
		path == "spec.endpoint.scheme" && value == "http"
}

func restoreFields(path string, managed, live map[string]any, wanted any) (_ any, paths []string) {
	fields, _ := wanted.(map[string]any)
	for _, name := range slices.Sorted(maps.Keys(live)) {
		value, given := fields[name]
		if managed["f:"+name] == nil || given && value == nil { // A null removes the field.
			continue
		}

		value, restored := restore(path+"."+name, child(managed, "f:"+name), live[name], value)
		if restored == nil {
			continue
		}
		if fields == nil {
			fields = map[string]any{}
		}
		fields[name] = value
		paths = append(paths, restored...)
	}
	return fields, paths
}

// restoreItems handles the lists whose items have managers of their own: a Budget's principals, and
// a pool's placements by name.
func restoreItems(path string, managed map[string]any, live, wanted any) (_ any, paths []string) {
	stored, _ := live.([]any)
	items, _ := wanted.([]any)
	for _, item := range stored {
		name, key := identify(item)
		i := slices.IndexFunc(items, func(other any) bool {
			otherName, _ := identify(other)
			return otherName == name
		})

		parts := child(managed, key)
		itemPath := path + "[" + name + "]"
		switch {
		case parts == nil:
		case i >= 0:
			_, restored := restore(itemPath, parts, item, items[i])
			paths = append(paths, restored...)
		case len(parts) == 0 || parts["."] != nil:
			items = append(items, item)
			paths = append(paths, itemPath)
		}
	}
	return items, paths
}

// identify returns the name of an item, and its key in FieldsV1. Admission allows no name that
// needs escaping.
func identify(item any) (name, key string) {
	if name, ok := item.(string); ok {
		return name, `v:"` + name + `"`
	}
	fields, _ := item.(map[string]any)
	name, _ = fields["name"].(string)
	return name, `k:{"name":"` + name + `"}`
}

func fieldsOf(entry metav1.ManagedFieldsEntry) (fields map[string]any) {
	if data, err := json.Marshal(entry.FieldsV1); err == nil {
		_ = json.Unmarshal(data, &fields) // An entry that cannot be read manages nothing.
	}
	return fields
}

// child returns the object under key, or nil.
func child(fields map[string]any, key string) map[string]any {
	object, _ := fields[key].(map[string]any)
	return object
}
