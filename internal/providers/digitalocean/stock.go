package digitalocean

import (
	"context"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// offers returns the sizes that the team can order, with their regions.
func (d *driver) offers(ctx context.Context) (offers []cloudvm.Offer, _ error) {
	sizes, err := all(ctx, d, "list sizes", d.client.Sizes.List, func(s godo.Size) string { return s.Slug })
	for _, s := range sizes {
		if s.Available {
			offers = append(offers, cloudvm.Offer{Type: s.Slug, MemoryMiB: s.Memory, Places: s.Regions})
		}
	}
	return offers, err
}
