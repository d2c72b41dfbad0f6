package cloudvm

import (
	"context"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func (p *protocol) ListByTag(ctx context.Context) (provider.Listing, error) {
	ctx, cancel := context.WithTimeout(ctx, p.window.CallTimeout)
	defer cancel()

	all, err := p.driver.List(ctx)
	if err != nil {
		return provider.Listing{}, p.fail(provider.ErrTransient, "list", "", err)
	}

	// A list that changes while it is read can return a machine twice.
	seen, groups := map[[2]string]bool{}, map[string][]provider.Instance{}
	for _, m := range all.Instances {
		if key := [2]string{m.ID, m.Identity}; !seen[key] && p.owner.Owns(m.Marks) && p.driver.InScope(m.ID) == nil {
			group := m.ID + " " + m.Marks.UID
			seen[key], groups[group] = true, append(groups[group], m)
		}
	}

	listing := provider.Listing{Unread: all.Unread}
	for _, group := range slices.Sorted(maps.Keys(groups)) {
		listing.Instances = append(listing.Instances, p.merge(groups[group], 0))
	}
	return listing, nil
}
