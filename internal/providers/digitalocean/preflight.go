package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Inspect implements cloudvm.Inspector. Every request needs a scope that a creation needs too.
func (d *driver) Inspect(ctx context.Context, req provider.PreflightRequest, f *provider.Findings) {
	d.inspectKeys(ctx, f)
	f.Skip(provider.SubjectPermissions,
		"the token can list Droplets, but DigitalOcean has no dry run for a creation and does not report a token's scopes")
	d.inspectQuota(ctx, f)
	at := req.Placement
	if at == (provider.Placement{}) {
		return
	}

	region, size := d.inspectRegion(ctx, at.Region, f), d.inspectSize(ctx, at.MachineType, f)
	if region == nil || size == nil {
		return
	}

	switch {
	case !size.Available || len(size.Regions) == 0:
		f.Fail(provider.SubjectStock, "%s is available in no region; choose another machine type", size.Slug)
	case !slices.Contains(size.Regions, region.Slug):
		f.Fail(provider.SubjectStock, "%s is not available in %s, but in %s",
			size.Slug, region.Slug, strings.Join(size.Regions, ", "))
	default:
		f.Pass(provider.SubjectStock, "%s is listed as available in %s", size.Slug, region.Slug)
	}

	d.inspectImage(ctx, cmp.Or(at.Image, defaultImage), region.Slug, size, f)
	const billing = "DigitalOcean bills by the second, and at least 0.01 USD"
	if size.PriceHourly <= 0 {
		f.Skip(provider.SubjectPrice, "the size has no hourly price; %s", billing)
		return
	}
	// The SDK decodes the price as a float. Its shortest form is the number that the API sent.
	f.Pass(provider.SubjectPrice, "%s USD an hour; %s", strconv.FormatFloat(size.PriceHourly, 'f', -1, 64), billing)
}

func (d *driver) inspectKeys(ctx context.Context, f *provider.Findings) {
	keys, err := all(ctx, d, "list SSH keys", d.client.Keys.List, func(k godo.Key) int { return k.ID })
	if err != nil {
		f.Error(provider.SubjectPermissions, err)
		return
	}

	for i, want := range d.config.SSHKeys {
		if !slices.ContainsFunc(keys, func(k godo.Key) bool { return k.Fingerprint == want }) {
			f.Fail(provider.SubjectCredentials, "sshKeys[%d] is not the fingerprint of one of the team's SSH keys", i)
		}
	}
}

func (d *driver) inspectQuota(ctx context.Context, f *provider.Findings) {
	var account *godo.Account
	err := d.api.Do(ctx, cloudvm.Request{Name: "read account"}, func(ctx context.Context) (err error) {
		if account, _, err = d.client.Account.Get(ctx); err == nil && account == nil {
			err = errors.New("the response names no account")
		}
		return err
	})

	used := 0
	if err == nil {
		_, used, err = page(ctx, d, "list Droplets", d.client.Droplets.List, 1, 1)
	}

	switch {
	case err != nil:
		f.Error(provider.SubjectQuota, err)
	case account.Status == "locked":
		f.Fail(provider.SubjectQuota, "the account is locked: %s", account.StatusMessage)
	case used >= account.DropletLimit:
		f.Fail(provider.SubjectQuota, "%d of %d Droplets are in use; ask DigitalOcean for a higher limit",
			used, account.DropletLimit)
	default:
		f.Pass(provider.SubjectQuota, "%d of %d Droplets are in use", used, account.DropletLimit)
	}
}

func (d *driver) inspectRegion(ctx context.Context, name string, f *provider.Findings) *godo.Region {
	regions, err := all(ctx, d, "list regions", d.client.Regions.List, func(r godo.Region) string { return r.Slug })
	if err != nil {
		f.Error(provider.SubjectLocation, err)
		return nil
	}

	var available []string
	for _, r := range regions {
		if r.Available && r.Slug == name {
			f.Pass(provider.SubjectLocation, "%s accepts new Droplets", name)
			return &r
		} else if r.Available {
			available = append(available, r.Slug)
		}
	}

	f.Fail(provider.SubjectLocation, "%s is not a region that accepts new Droplets; those are %s",
		name, strings.Join(available, ", "))
	return nil
}

func (d *driver) inspectSize(ctx context.Context, name string, f *provider.Findings) *godo.Size {
	sizes, err := all(ctx, d, "list sizes", d.client.Sizes.List, func(s godo.Size) string { return s.Slug })
	i := slices.IndexFunc(sizes, func(s godo.Size) bool { return s.Slug == name })
	switch {
	case err != nil:
		f.Error(provider.SubjectMachineType, err)
	case i < 0:
		f.Fail(provider.SubjectMachineType, "there is no size %s; doctl compute size list shows them", name)
	default:
		f.Pass(provider.SubjectMachineType, "%s exists", name)
		return &sizes[i]
	}
	return nil
}

func (d *driver) inspectImage(ctx context.Context, name, region string, size *godo.Size, f *provider.Findings) {
	var image *godo.Image
	// The API takes a slug or an ID in the same path.
	err := d.api.Do(ctx, cloudvm.Request{Name: "read image"}, func(ctx context.Context) (err error) {
		image, _, err = d.client.Images.GetBySlug(ctx, name)
		return err
	})
	switch {
	case cloudvm.Response(err).Status == http.StatusNotFound, err == nil && image == nil:
		f.Fail(provider.SubjectImage, "there is no image %s", name)
	case err != nil:
		f.Error(provider.SubjectImage, err)
	case !slices.Contains(image.Regions, region):
		f.Fail(provider.SubjectImage, "%s is not available in %s", name, region)
	case image.MinDiskSize > size.Disk:
		f.Fail(provider.SubjectImage, "%s needs a disk of %d GB, but %s has %d",
			name, image.MinDiskSize, size.Slug, size.Disk)
	default:
		f.Pass(provider.SubjectImage, "%s exists in %s", name, region)
	}
}
