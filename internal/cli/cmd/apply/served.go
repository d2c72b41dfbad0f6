package apply

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	jsonpatch "github.com/evanphx/json-patch/v5"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// applyToServe is apply for epx serve. It stores all objects in one write.
func applyToServe(
	ctx context.Context, f *factory.Factory, store *served.Store, objects []manifest.Object, dryRun bool,
) error {
	if err := setNamespaces(f, objects, store.Namespace); err != nil {
		return err
	}
	if err := checkRepetitions(objects); err != nil {
		return err
	}

	// Only a cluster needs one.
	objects = slices.DeleteFunc(manifest.Ordered(objects), func(o manifest.Object) bool {
		return o.GetKind() == "Namespace"
	})
	var edits []change.Edit
	put := func(all *served.Objects) error {
		for _, o := range objects {
			edit, err := all.Put(ctx, o.Unstructured)
			if err != nil {
				return fmt.Errorf("%s: %w; nothing was applied", o.Path, err)
			}
			edits = append(edits, edit)
		}

		if err := change.CheckPrices(ctx, store, edits...); err != nil {
			return fmt.Errorf("%w; nothing was applied", err)
		}
		return nil
	}

	write, result := store.Change, "applied"
	if dryRun {
		write, result = store.Try, "is valid"
	}
	if err := write(ctx, put); err != nil {
		return err
	}

	reportOnServe(ctx, f, store, edits...)
	for _, o := range objects {
		fmt.Fprintln(f.Out, o, result)
	}
	return nil
}

// checkRepetitions rejects two different definitions of one object, as epx serve does for the files
// of -f.
func checkRepetitions(objects []manifest.Object) error {
	seen := map[served.Key]manifest.Object{}
	for _, o := range objects {
		key := served.KeyOf(o)
		if earlier, repeated := seen[key]; repeated && !reflect.DeepEqual(earlier.Object, o.Object) {
			return exit.Usagef("%s: %s: metadata.name: another %s in %s has the same name; nothing was applied",
				o.Path, o, key.Kind, earlier.Path)
		}
		seen[key] = o
	}
	return nil
}

func reportOnServe(ctx context.Context, f *factory.Factory, store *served.Store, edits ...change.Edit) {
	change.Report(ctx, store, f.Notes, edits...)
	warnAboutSitesAndBudgets(ctx, f, edits)
}

// editOnServe is runEdit for epx serve.
func editOnServe(ctx context.Context, o *EditOptions, store *served.Store) error {
	key := store.Key(o.apiKind, o.name)
	var stored kube.Object
	err := store.Try(ctx, func(all *served.Objects) (err error) {
		stored, err = all.Get(key)
		return err
	})
	if err != nil {
		return err
	}

	return o.edit(stored, func(shown, edited manifest.Object) error {
		var edit change.Edit
		err := store.Change(ctx, func(all *served.Objects) error {
			current, err := all.Get(key)
			if err != nil {
				return err
			}

			merged, err := withDifferences(current, shown, edited)
			if err != nil {
				return err
			}
			if edit, err = all.Put(ctx, merged); err != nil {
				return err
			}
			return change.CheckPrices(ctx, store, edit)
		})
		if err == nil {
			reportOnServe(ctx, o.Factory, store, edit)
		}
		return err
	})
}

// withDifferences makes in current the changes that lead from shown to edited. What others have
// changed in the meantime thus stays.
func withDifferences(current kube.Object, shown, edited manifest.Object) (*unstructured.Unstructured, error) {
	patch, err := kube.MergeFrom(shown.Unstructured).Data(edited.Unstructured)
	if err != nil {
		return nil, err
	}

	data, err := json.Marshal(current)
	if err != nil {
		return nil, err
	}
	if data, err = jsonpatch.MergePatch(data, patch); err != nil {
		return nil, err
	}
	merged := &unstructured.Unstructured{}
	return merged, merged.UnmarshalJSON(data)
}
