package registry

import (
	"context"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// disowns returns a Refusal if next might not find every instance that is in use, and nil if next
// may replace old. old is nil if there was no earlier provider of that name.
func (r *Registry) disowns(ctx context.Context, old provider.Provider, next Handle, inUse InUse) *Refusal {
	ids, err := inUse(ctx, next.Name)
	switch {
	case err != nil:
		return refuse(next.Name, Unasked, "cannot determine which instances are in use: %v", err)
	case len(ids) == 0:
		return nil
	}

	scope, ok := instrument.As[provider.Scoper](next.raw)
	if !ok {
		return refuse(next.Name, Disowns,
			"instances are in use, and type %s cannot tell whether they stay in its scope", next.Type)
	}

	slices.Sort(ids) // Sorting makes the message name the same instance every time.
	for _, id := range ids {
		if err := scope.InScope(id); err != nil {
			return refuse(next.Name, Disowns, "%s is in use and would be outside the provider's scope: %s",
				id, provider.Cause(err))
		}
	}

	before, ok := instrument.As[provider.Scoper](old)
	if !ok {
		return nil
	}

	for _, id := range ids {
		if was, is := before.Sites(id), scope.Sites(id); elsewhere(was, is) {
			return refuse(next.Name, Disowns,
				"%s is in use, and the new configuration would look for it in %q instead of %q",
				id, is[0], was[0])
		}
	}
	return nil
}

// elsewhere reports whether the old and the new list of locations are both non-empty and have no
// location in common.
func elsewhere(was, is []string) bool {
	return len(was) > 0 && len(is) > 0 && !slices.ContainsFunc(is, func(s string) bool {
		return slices.Contains(was, s)
	})
}
