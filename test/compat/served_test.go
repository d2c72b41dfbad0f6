package compat

import (
	"encoding/json"
	"errors"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// The samples come from the data directory that TestServeDirectory_WriteSample writes.

func TestStoredObjects_AreLoadedAndRewrittenWhole(t *testing.T) {
	eachRelease(t, "loaded.json", func(t *testing.T, r release) {
		dir := standalone.Dir(r)
		stored := embedded.ReadStored(dir.StoredObjects())
		objects, err := embedded.Decode(t.Context(), []embedded.File{stored}, "default")
		must(t, err)

		var want struct{ Items []object }
		must(t, json.Unmarshal(stored.Data, &want))
		var loaded []object
		data, err := json.Marshal(append(anys(objects.Budgets), anys(objects.Sites)...))
		must(t, errors.Join(err, json.Unmarshal(data, &loaded)))

		all, err := served.ParseObjects(dir, stored.Data)
		must(t, err)
		var rewritten struct{ Items []object }
		data, err = all.Format()
		must(t, errors.Join(err, json.Unmarshal(data, &rewritten)))

		for what, got := range map[string][]object{"the loaded object": loaded, "the rewritten object": rewritten.Items} {
			if len(got) != len(want.Items) || len(got) == 0 {
				t.Fatalf("got %v, want %v", got, want.Items)
			}
			for i := range got {
				if lost := missing(what, want.Items[i], got[i]); lost != "" {
					t.Error(lost)
				}
			}
		}
	})
}

func anys[T any](items []T) (all []any) {
	for _, item := range items {
		all = append(all, item)
	}
	return all
}

// If epx could not read this record when it starts, it would not name the Budgets that are missing
// since the last start.
func TestLoadedObjects_AreReadWhole(t *testing.T) {
	eachRelease(t, "loaded.json", func(t *testing.T, r release) {
		loaded, err := standalone.Dir(r).Loaded()
		must(t, err)

		var want, got object
		data, err := json.Marshal(loaded)
		must(t, errors.Join(err, json.Unmarshal(data, &got), json.Unmarshal([]byte(read(t, r.file("loaded.json"))), &want)))

		if lost := missing("the record", want, got); lost != "" {
			t.Error(lost)
		}
	})
}
