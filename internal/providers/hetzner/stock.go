package hetzner

import (
	"context"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// soldOut reports whether an error means that the server type cannot be ordered in the location.
// Hetzner also reports a type that is sold out as invalid input, with the same message as for a
// type that it does not offer there.
func soldOut(code hcloud.ErrorCode, message string) bool {
	return code == hcloud.ErrorCodeResourceUnavailable || code == hcloud.ErrorCodePlacementError ||
		code == hcloud.ErrorCodeInvalidInput &&
			strings.Contains(strings.ToLower(message), "unsupported location for server type")
}

// offers returns the server types with the locations in which they are available and not deprecated.
func (d *driver) offers(ctx context.Context) (offers []cloudvm.Offer, _ error) {
	types, err := cloudvm.NumberedPages(func(t *hcloud.ServerType) int64 {
		return t.ID
	}, func(number int) (page []*hcloud.ServerType, total int, err error) {
		var resp *hcloud.Response
		if err := d.api.Do(ctx, cloudvm.Request{Name: "list server types"}, func(ctx context.Context) error {
			page, resp, err = d.client.ServerType.List(ctx, hcloud.ServerTypeListOpts{
				Page: number, PerPage: pageSize,
			})
			return listed(resp, err)
		}); err != nil {
			return nil, 0, err
		}
		return page, resp.Meta.Pagination.TotalEntries, nil
	})

	for _, t := range types {
		offer := cloudvm.Offer{Type: t.Name, MemoryMiB: int(t.Memory * 1024)}
		for _, l := range t.Locations {
			if l.Available && !l.IsDeprecated() && l.Location != nil {
				offer.Places = append(offer.Places, l.Location.Name)
			}
		}
		offers = append(offers, offer)
	}
	return offers, err
}
