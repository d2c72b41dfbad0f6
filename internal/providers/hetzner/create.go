package hetzner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strconv"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

const (
	defaultImage = "ubuntu-24.04"
	maxUserData  = 32 << 10
)

var resourceName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

func (d *driver) Plan(req provider.CreateRequest) (string, error) {
	at := req.Placement
	return d.scope + req.Name, cmp.Or(
		cloudvm.CheckNoZone(at),
		cloudvm.CheckField("placement.region", at.Region, resourceName, "fsn1"),
		cloudvm.CheckField("placement.machineType", at.MachineType, resourceName, "cx23"),
		cloudvm.CheckField("placement.image", cmp.Or(at.Image, defaultImage), resourceName, defaultImage),
		cloudvm.CheckUserData(req.CloudInit, maxUserData),
	)
}

func (d *driver) Prepare(
	ctx context.Context, req provider.CreateRequest, ref provider.Ref,
) (func(context.Context) error, error) {
	keys, err := d.sshKeys(ctx)
	if err != nil {
		return nil, err
	}

	opts := hcloud.ServerCreateOpts{
		Name: req.Name, Labels: encodeLabels(cloudvm.Labels(d.owner, req, ref)), UserData: req.CloudInit, SSHKeys: keys,
		Location:   &hcloud.Location{Name: req.Placement.Region},
		ServerType: &hcloud.ServerType{Name: req.Placement.MachineType},
		Image:      &hcloud.Image{Name: cmp.Or(req.Placement.Image, defaultImage)},
		// With IPv6, some sites would see another address than the reported exit.
		PublicNet: &hcloud.ServerCreatePublicNet{EnableIPv4: true},
	}
	maps.Copy(opts.Labels, d.config.Labels)
	if id, err := strconv.ParseInt(req.Placement.Image, 10, 64); err == nil {
		opts.Image = &hcloud.Image{ID: id} // A snapshot has no name.
	}
	if id, err := strconv.ParseInt(cloudvm.FirewallID(ctx), 10, 64); err == nil {
		opts.Firewalls = []*hcloud.ServerCreateFirewall{{Firewall: hcloud.Firewall{ID: id}}}
	}

	return func(ctx context.Context) error {
		err := d.api.Do(ctx, cloudvm.Request{Name: "create server", Write: true}, func(ctx context.Context) error {
			_, _, err := d.client.Server.Create(ctx, opts)
			return err
		})
		if cloudvm.Response(err).Code == string(hcloud.ErrorCodeUniquenessError) {
			return fmt.Errorf("%w, but no server with that name is visible", cloudvm.ErrNameTaken)
		}
		if e, _ := errors.AsType[hcloud.Error](err); soldOut(e.Code, e.Message) {
			return d.stock.Advise(ctx, err, req.Placement.MachineType, req.Placement.Region)
		}
		return err
	}, nil
}
