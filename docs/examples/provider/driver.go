package boxes

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

func (d *driver) Plan(req provider.CreateRequest) (string, error) {
	return d.scope + req.Name, cmp.Or(
		cloudvm.CheckNoZone(req.Placement),
		cloudvm.CheckField("placement.region", req.Placement.Region, plainName, "north"),
		cloudvm.CheckUserData(req.CloudInit, 32<<10),
	)
}

func (d *driver) InScope(id string) error {
	_, err := cloudvm.NameIn(d.scope, id)
	return err
}

func (d *driver) Prepare(ctx context.Context, req provider.CreateRequest, ref provider.Ref) (func(context.Context) error, error) {
	b := box{
		Name: req.Name, Region: req.Placement.Region, Labels: cloudvm.Labels(d.owner, req, ref), UserData: req.CloudInit,
		Firewall: cloudvm.FirewallID(ctx),
	}
	return func(ctx context.Context) error {
		err := d.call(ctx, "create box", http.MethodPost, "/boxes", b, nil)
		if cloudvm.Response(err).Code == "name_taken" {
			return cloudvm.ErrNameTaken
		}
		return err
	}, nil
}

var states = map[string]provider.State{
	"starting": provider.StateProvisioning, "up": provider.StateRunning, "off": provider.StateStopped, "deleting": provider.StateDeleting,
}

// machines reads every page of the boxes with that name, or of all boxes.
func (d *driver) machines(ctx context.Context, name string) (all []provider.Instance, err error) {
	err = cloudvm.EachPage(func(after string) (string, error) {
		var p page
		err := d.call(ctx, "list boxes", http.MethodGet, "/boxes?"+url.Values{"name": {name}, "after": {after}}.Encode(), nil, &p)
		if err != nil || p.Boxes == nil {
			return "", cmp.Or(err, cloudvm.ErrNotAList)
		}
		for _, b := range p.Boxes {
			inst := provider.Instance{ID: d.scope + b.Name, Identity: b.Serial, CreatedAt: b.Created, State: cmp.Or(states[b.Status], provider.StateUnknown)}
			all = append(all, cloudvm.Describe(inst, b.Labels, b.IP))
		}
		return p.Next, nil
	})
	return all, err
}

func (d *driver) Find(ctx context.Context, _ cloudvm.Op, ref provider.Ref) (cloudvm.Found, error) {
	machines, err := d.machines(ctx, strings.TrimPrefix(ref.ID, d.scope))
	return cloudvm.Found{Machines: machines}, err
}

func (d *driver) List(ctx context.Context) (provider.Listing, error) {
	machines, err := d.machines(ctx, "")
	return provider.Listing{Instances: machines}, err
}

func (d *driver) Delete(ctx context.Context, machine provider.Instance) error {
	err := d.call(ctx, "delete box", http.MethodDelete, "/boxes/"+url.PathEscape(machine.Identity), nil, nil)
	if cloudvm.Response(err).Code == "no_box" {
		return nil
	}
	return err
}

func (d *driver) Probe(ctx context.Context) error {
	_, err := d.machines(ctx, "health-check")
	return err
}

func (d *driver) SyncFirewall(ctx context.Context, want cloudvm.Rules) (string, error) {
	return want.Name, d.call(ctx, "set firewall", http.MethodPut, "/firewalls/"+want.Name, want, nil)
}
