package manifest

import (
	"context"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// droppedKeys returns the keys of a stored Secret that an earlier file had in stringData, and that
// file lacks. A server-side apply keeps those keys, because it records them under stringData and
// stores them under data. A key that another tool has set since then stays.
func droppedKeys(live, file *unstructured.Unstructured) (keys []string) {
	var foreign []string
	for _, entry := range live.GetManagedFields() {
		fields := fieldsOf(entry)
		switch {
		case !isOwn(live.GetKind(), entry.Manager):
			foreign = slices.Concat(foreign, managedKeys(fields, "data"), managedKeys(fields, "stringData"))
		case entry.Manager == managerEPX && entry.Operation == metav1.ManagedFieldsOperationApply:
			keys = managedKeys(fields, "stringData")
		}
	}

	return slices.DeleteFunc(keys, func(key string) bool {
		return child(file.Object, "stringData")[key] != nil ||
			child(file.Object, "data")[key] != nil || slices.Contains(foreign, key)
	})
}

func managedKeys(fields map[string]any, field string) (keys []string) {
	for name := range child(fields, "f:"+field) {
		if key, ok := strings.CutPrefix(name, "f:"); ok {
			keys = append(keys, key)
		}
	}
	return keys
}

// removeDropped must precede the apply, which forgets those keys, so that repeating a failed
// command still removes them.
func (w *Write) removeDropped(ctx context.Context, c client.Client) error {
	if len(w.dropped) == 0 {
		return nil
	}

	data := map[string]any{}
	for _, key := range w.dropped {
		data[key] = nil
	}

	patch, err := json.Marshal(map[string]any{"data": data})
	if err != nil {
		return err
	}
	return c.Patch(ctx, w.File.DeepCopy(), client.RawPatch(types.MergePatchType, patch),
		client.FieldOwner(managerApply))
}
