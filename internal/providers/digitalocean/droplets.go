package digitalocean

import (
	"context"
	"maps"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/digitalocean/godo"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// deletionTime is how long a Droplet counts as Deleting after its deletion was accepted. The API
// has no such status, and if the Droplet is still there afterwards, the deletion is repeated.
const deletionTime = 2 * time.Minute

// states maps a Droplet's status. Any other is Unknown.
var states = map[string]provider.State{
	"new": provider.StateProvisioning, "active": provider.StateRunning,
	"off": provider.StateStopped, "archive": provider.StateTerminated,
}

func (d *driver) describe(droplet godo.Droplet) provider.Instance {
	created, _ := time.Parse(time.RFC3339, droplet.Created) // The zero time counts as young.
	inst := provider.Instance{
		ID: d.scope + droplet.Name, Identity: strconv.Itoa(droplet.ID), CreatedAt: created.UTC(),
		State: provider.StateUnknown, Message: message.Clean("the Droplet is " + droplet.Status),
	}
	if state, ok := states[droplet.Status]; ok {
		inst.State = state
	}

	d.mu.Lock()
	if at, ok := d.deleting[inst.Identity]; ok && d.window.Clock.Since(at) < deletionTime {
		inst.State, inst.Message = provider.StateDeleting, "the Droplet is being deleted"
	}
	d.mu.Unlock()
	address, _ := droplet.PublicIPv4() // It fails only if there is none.
	return cloudvm.Describe(inst, decodeTags(droplet.Tags), address)
}

func dropletID(d godo.Droplet) int { return d.ID }

// Find looks by name, because the API applies tags after it has created the Droplet.
func (d *driver) Find(ctx context.Context, op cloudvm.Op, ref provider.Ref) (found cloudvm.Found, err error) {
	droplets, err := all(ctx, d, "list Droplets",
		func(ctx context.Context, o *godo.ListOptions) ([]godo.Droplet, *godo.Response, error) {
			return d.client.Droplets.ListByName(ctx, strings.TrimPrefix(ref.ID, d.scope), o)
		}, dropletID)
	for _, droplet := range droplets {
		inst := d.describe(droplet)
		switch {
		case inst.ID != ref.ID: // The filter ignores case.
		case op != cloudvm.OpCreate && inst.Marks == (provider.Marks{}) && droplet.Status == "new":
			found.Creating = true // Its tags may still come, so it is not foreign yet.
		default:
			found.Machines = append(found.Machines, inst)
		}
	}
	return found, err
}

func (d *driver) own(ctx context.Context, o *godo.ListOptions) ([]godo.Droplet, *godo.Response, error) {
	return d.client.Droplets.ListByTag(ctx, ownerTag(d.owner), o)
}

func (d *driver) List(ctx context.Context) (listing provider.Listing, err error) {
	droplets, err := all(ctx, d, "list Droplets", d.own, dropletID)
	if err != nil {
		return listing, err
	}

	for _, droplet := range droplets {
		listing.Instances = append(listing.Instances, d.describe(droplet))
	}
	d.sweepTags(ctx, droplets)
	return listing, nil
}

func (d *driver) Probe(ctx context.Context) error {
	_, _, err := page(ctx, d, "list Droplets", d.own, 1, 1)
	return err
}

func (d *driver) Delete(ctx context.Context, machine provider.Instance) error {
	id, err := strconv.Atoi(machine.Identity)
	if err != nil || machine.State == provider.StateDeleting {
		return err
	}

	err = d.api.Do(ctx, cloudvm.Request{Name: "delete Droplet", Write: true}, func(ctx context.Context) error {
		_, err := d.client.Droplets.Delete(ctx, id)
		return err
	})
	if cloudvm.Response(err).Status == http.StatusNotFound {
		return nil
	}

	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		maps.DeleteFunc(d.deleting, func(_ string, at time.Time) bool {
			return d.window.Clock.Since(at) >= deletionTime
		})
		d.deleting[machine.Identity] = d.window.Clock.Now()
	}
	return err
}
