package digitalocean

import (
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	defaultImage = "ubuntu-24-04-x64"
	maxUserData  = 64 << 10
)

var slug = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

func (d *driver) Plan(req provider.CreateRequest) (string, error) {
	// The API has accepted such user data and then dropped the Droplet:
	// https://github.com/digitalocean/terraform-provider-digitalocean/issues/767
	if strings.ContainsFunc(req.CloudInit, func(r rune) bool { return r > 0xFFFF }) {
		return "",
			errors.New("cloudInit contains a four-byte character such as an emoji, which DigitalOcean cannot store")
	}

	at := req.Placement
	return d.scope + req.Name, cmp.Or(
		cloudvm.CheckNoZone(at),
		cloudvm.CheckField("placement.region", at.Region, slug, "fra1"),
		cloudvm.CheckField("placement.machineType", at.MachineType, slug, "s-1vcpu-512mb-10gb"),
		cloudvm.CheckField("placement.image", cmp.Or(at.Image, defaultImage), slug, defaultImage),
		cloudvm.CheckUserData(req.CloudInit, maxUserData),
	)
}

func (d *driver) Prepare(
	ctx context.Context, req provider.CreateRequest, ref provider.Ref,
) (func(context.Context) error, error) {
	create := &godo.DropletCreateRequest{
		Name: req.Name, Region: req.Placement.Region, Size: req.Placement.MachineType,
		UserData: req.CloudInit, WithDropletAgent: new(false),
		Image: godo.DropletCreateImage{Slug: cmp.Or(req.Placement.Image, defaultImage)},
		Tags:  slices.Concat(encodeTags(d.owner, cloudvm.Labels(d.owner, req, ref)), d.config.Tags),
	}
	if id, err := strconv.Atoi(req.Placement.Image); err == nil {
		create.Image = godo.DropletCreateImage{ID: id} // A snapshot has no slug.
	}

	for _, key := range d.config.SSHKeys {
		create.SSHKeys = append(create.SSHKeys, godo.DropletCreateSSHKey{Fingerprint: key})
	}
	if tag := cloudvm.FirewallID(ctx); tag != "" {
		create.Tags = append(create.Tags, tag)
	}
	d.keepTags(create.Tags)
	return func(ctx context.Context) error {
		err := d.api.Do(ctx, cloudvm.Request{Name: "create Droplet", Write: true}, func(ctx context.Context) error {
			_, _, err := d.client.Droplets.Create(ctx, create)
			return err
		})
		if soldOut(err) {
			return d.stock.Advise(ctx, err, create.Size, create.Region)
		}
		return err
	}, nil
}
