package hetzner

import (
	"cmp"
	"context"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"
	"github.com/hetznercloud/hcloud-go/v2/hcloud/schema"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Inspect implements cloudvm.Inspector.
func (d *driver) Inspect(ctx context.Context, req provider.PreflightRequest, f *provider.Findings) {
	d.inspectToken(ctx, f)
	f.Skip(provider.SubjectQuota, "Hetzner's API does not report limits; the Hetzner Console shows them")
	at := req.Placement
	if at == (provider.Placement{}) {
		return
	}

	located := d.inspectLocation(ctx, at.Region, f)
	serverType := d.inspectType(ctx, at.MachineType, f)
	if serverType == nil {
		return
	}

	d.inspectImage(ctx, cmp.Or(at.Image, defaultImage), serverType, f)
	if located {
		inspectStock(at.Region, serverType, f)
		d.inspectPrice(ctx, at, f)
	}
}

// fetch makes one request that changes nothing.
func fetch[T any](
	ctx context.Context, d *driver, name string, get func(context.Context) (T, *hcloud.Response, error),
) (found T, err error) {
	err = d.api.Do(ctx, cloudvm.Request{Name: name}, func(ctx context.Context) error {
		found, _, err = get(ctx)
		return err
	})
	return found, err
}

// request is fetch without a method of the SDK.
func (d *driver) request(ctx context.Context, name, method, path string, body io.Reader, into any) error {
	return d.api.Do(ctx, cloudvm.Request{Name: name}, func(ctx context.Context) error {
		req, err := d.client.NewRequest(ctx, method, path, body)
		if err == nil {
			_, err = d.client.Do(req, into)
		}
		return err
	})
}

// inspectToken looks for a read-only token, which no read reveals. It posts an SSH key without a
// name or a key, which can create nothing. Hetzner does not document whether it checks the token or
// the body first, so only a denial is conclusive.
func (d *driver) inspectToken(ctx context.Context, f *provider.Findings) {
	err := d.request(ctx, "send an empty write request", http.MethodPost, "/ssh_keys", strings.NewReader("{}"), nil)
	switch provider.Class(err) {
	case provider.ErrDenied:
		f.Fail(provider.SubjectPermissions, "the token may not write; create one with Read & Write permission: %s",
			provider.Cause(err))
	case provider.ErrTransient:
		f.Skip(provider.SubjectPermissions, "%s", provider.Cause(err))
	default:
		f.Skip(provider.SubjectPermissions,
			"the token can read and was not rejected as read-only, but Hetzner has no dry run for a creation")
	}
}

func (d *driver) inspectLocation(ctx context.Context, name string, f *provider.Findings) bool {
	locations, err := fetch(ctx, d, "list locations", func(ctx context.Context) ([]*hcloud.Location, *hcloud.Response, error) {
		return d.client.Location.List(ctx, hcloud.LocationListOpts{PerPage: pageSize})
	})
	var names []string
	for _, l := range locations {
		names = append(names, l.Name)
	}

	switch {
	case err != nil:
		f.Error(provider.SubjectLocation, err)
	case !slices.Contains(names, name):
		f.Fail(provider.SubjectLocation, "there is no location %s; the locations are %s",
			name, strings.Join(names, ", "))
	default:
		f.Pass(provider.SubjectLocation, "%s exists", name)
		return true
	}
	return false
}

func (d *driver) inspectType(ctx context.Context, name string, f *provider.Findings) *hcloud.ServerType {
	t, err := fetch(ctx, d, "read server type", func(ctx context.Context) (*hcloud.ServerType, *hcloud.Response, error) {
		return d.client.ServerType.GetByName(ctx, name)
	})
	switch {
	case err != nil:
		f.Error(provider.SubjectMachineType, err)
	case t == nil:
		f.Fail(provider.SubjectMachineType, "there is no server type %s; hcloud server-type list shows them", name)
	default:
		f.Pass(provider.SubjectMachineType, "%s exists", name)
	}
	return t
}

// inspectStock only warns, because users have created servers of a type that was listed as unavailable.
func inspectStock(location string, t *hcloud.ServerType, f *provider.Findings) {
	const advice = "a creation may still succeed, but give the pool a second type, for example with --fallback-machine-type"
	var available []string
	for _, l := range t.Locations {
		if l.Available && l.Location != nil {
			available = append(available, l.Location.Name)
		}
	}

	switch {
	case slices.Contains(available, location):
		f.Pass(provider.SubjectStock, "%s is listed as available in %s", t.Name, location)
	case len(available) == 0:
		f.Warn(provider.SubjectStock, "%s is listed as available in no location; %s", t.Name, advice)
	default:
		f.Warn(provider.SubjectStock, "%s is not listed as available in %s, but in %s; %s",
			t.Name, location, strings.Join(available, ", "), advice)
	}
}

func (d *driver) inspectImage(ctx context.Context, name string, t *hcloud.ServerType, f *provider.Findings) {
	image, err := fetch(ctx, d, "read image", func(ctx context.Context) (*hcloud.Image, *hcloud.Response, error) {
		if id, err := strconv.ParseInt(name, 10, 64); err == nil {
			return d.client.Image.GetByID(ctx, id)
		}
		return d.client.Image.GetByNameAndArchitecture(ctx, name, t.Architecture)
	})
	switch {
	case err != nil:
		f.Error(provider.SubjectImage, err)
	case image == nil || image.Architecture != t.Architecture:
		f.Fail(provider.SubjectImage, "there is no image %s for the architecture %s of %s",
			name, t.Architecture, t.Name)
	case image.Status != hcloud.ImageStatusAvailable:
		f.Fail(provider.SubjectImage, "%s has the status %s", name, image.Status)
	case image.IsDeprecated():
		f.Warn(provider.SubjectImage, "%s is deprecated", name)
	default:
		f.Pass(provider.SubjectImage, "%s exists for %s", name, t.Architecture)
	}
}

func (d *driver) inspectPrice(ctx context.Context, at provider.Placement, f *provider.Findings) {
	const billing = "Hetzner bills every started hour in full"
	// The SDK's Pricing.Get panics if the response has no prices of floating IPs.
	var body schema.PricingGetResponse
	err := d.request(ctx, "read prices", http.MethodGet, "/pricing", nil, &body)
	pricing := body.Pricing
	var server, address string
	for _, t := range pricing.ServerTypes {
		for _, p := range t.Prices {
			if t.Name == at.MachineType && p.Location == at.Region {
				server = p.PriceHourly.Net
			}
		}
	}

	for _, ip := range pricing.PrimaryIPs {
		for _, p := range ip.Prices {
			if ip.Type == string(hcloud.PrimaryIPTypeIPv4) && p.Location == at.Region {
				address = p.PriceHourly.Net
			}
		}
	}

	switch {
	case err != nil:
		f.Skip(provider.SubjectPrice, "%s; %s", provider.Cause(err), billing)
	case server == "" || address == "":
		f.Skip(provider.SubjectPrice, "the price list lacks this server or its address; %s", billing)
	default:
		f.Pass(provider.SubjectPrice, "%s %s an hour, and %s for the IPv4 address, before VAT; %s",
			short(server), pricing.Currency, short(address), billing)
	}
}

// short removes the zeros with which the API pads a decimal number.
func short(price string) string {
	if !strings.Contains(price, ".") {
		return price
	}
	return strings.TrimSuffix(strings.TrimRight(price, "0"), ".")
}
