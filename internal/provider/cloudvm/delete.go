package cloudvm

import (
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func (p *protocol) Delete(ctx context.Context, ref provider.Ref) error {
	if err := InScope(p.driver, p.name, OpDelete, ref.ID); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, p.window.CallTimeout)
	defer cancel()

	found, foreign, err := p.find(ctx, OpDelete, ref)
	if err != nil {
		return err
	}
	if foreign != nil {
		return foreign
	}

	machines := slices.DeleteFunc(found.Machines, func(m provider.Instance) bool {
		return m.Marks.Attempt != ref.Attempt
	})
	named := slices.IndexFunc(machines, func(m provider.Instance) bool {
		return ref.Identity == "" || m.Identity == ref.Identity
	})
	if named < 0 {
		return nil
	}

	// The machine that ref names is deleted last, so that after an error a retry with the same Ref
	// still finds the duplicates.
	last := len(machines) - 1
	machines[named], machines[last] = machines[last], machines[named]

	for _, m := range machines {
		if err := p.driver.Delete(ctx, m); err != nil {
			return p.fail(provider.ErrTransient, OpDelete, ref.ID, err)
		}
	}
	return nil
}
