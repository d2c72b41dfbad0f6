package deletion

import (
	"context"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
)

// deleteOnServe deletes Sites or Budgets of epx serve in one write, so a misspelled name deletes
// nothing.
func (o *Options) deleteOnServe(ctx context.Context, store *served.Store) error {
	var warnings []string
	store.WaitAs(o.waiting)
	err := store.Change(ctx, func(all *served.Objects) error {
		for _, name := range o.names {
			object, err := all.Get(store.Key(o.kind.servedAs, name))
			if err != nil {
				return err
			}

			if b, ok := object.(*v1alpha1.Budget); ok {
				if err := store.ReadStatus(ctx, b); err != nil {
					return err
				}
				warnings = append(warnings, spendingOf(b)+", and a new one with its name continues from there")
			}
		}

		for _, name := range o.names {
			all.Delete(store.Key(o.kind.servedAs, name))
		}
		return nil
	})
	if err != nil {
		return err
	}

	output.Warn(o.Notes, warnings...)
	for _, name := range o.names {
		fmt.Fprintf(o.Out, "Deleted the %s %s.\n", o.kind.name, name)
	}
	return nil
}
