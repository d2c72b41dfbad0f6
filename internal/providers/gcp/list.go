package gcp

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// List lists the disks and VMs with this installation's ownership labels in all zones of the
// project. Unreachable zones of the provider's regions are reported in Listing.Unread.
func (p driver) List(ctx context.Context) (provider.Listing, error) {
	const op = "list"
	found := map[string]provider.Instance{}
	used := usage{began: p.window.Clock.Now(), ports: map[int32]bool{}, shown: map[string]bool{}}
	filter := mine(p.owner)

	// List disks before VMs, so that an instance that is created during the listing appears with
	// its VM and not as a leftover disk.
	unread, err := p.api.disks(ctx, filter, func(d *compute.Disk) {
		if len(d.Users) == 0 {
			if inst := p.ofDisk(d); p.listed(inst) {
				found[inst.ID] = p.young(inst)
			}
		}
	})
	if err != nil {
		return provider.Listing{}, p.fail(op, "", err)
	}

	began := time.Now()
	more, err := p.api.instances(ctx, filter, func(vm *compute.Instance) {
		if inst := p.ofVM(vm); p.listed(inst) {
			found[inst.ID] = inst
			used.add(inst, portOf(vm.Labels), vm.Tags != nil && slices.Contains(vm.Tags.Items, p.config.NetworkTag))
		}
	})
	if err != nil {
		return provider.Listing{}, p.fail(op, "", err)
	}

	p.heard.note(p.window.Clock.Now(), time.Since(began))
	listing := provider.Listing{
		Instances: slices.Collect(maps.Values(found)),
		Unread:    scopesOf(slices.DeleteFunc(slices.Concat(unread, more), p.outsideRegions)),
	}
	used.complete = len(listing.Unread) == 0
	p.settle(ctx, used)
	return listing, nil
}

// young reports a recently created disk as Provisioning instead of Terminated, because its VM may
// not be visible yet.
func (p *Provider) young(inst provider.Instance) provider.Instance {
	if made := (provider.Ref{RequestedAt: inst.CreatedAt}); inst.State == provider.StateTerminated &&
		!p.window.Passed(made) {
		inst.State, inst.Message = provider.StateProvisioning, cloudvm.NotVisibleYet
	}
	return inst
}

// listed reports whether inst belongs to this installation and has an ID that this provider accepts.
func (p *Provider) listed(inst provider.Instance) bool {
	_, err := p.placeOf(inst.ID)
	return err == nil && p.owner.Owns(inst.Marks)
}

// outsideRegions reports whether a scope that the API names is a zone or region in which this
// provider has no instances. A list is complete without such a scope.
func (p *Provider) outsideRegions(scope string) bool {
	kind, region := path.Base(path.Dir(scope)), path.Base(scope)
	if len(p.config.Regions) == 0 || kind != "zones" && kind != "regions" {
		return false
	}

	if zoneName.MatchString(region) {
		region = regionOf(region)
	}
	return regionName.MatchString(region) && !slices.Contains(p.config.Regions, region)
}

// scopesOf converts the scopes that the API reports as unreachable ("zones/x",
// "projects/p/zones/x", full URLs, "regions/x") to the form of Listing.Unread. Any scope other than
// a zone, such as a region, marks the whole project as unread.
func scopesOf(unreached []string) []string {
	var out []string
	for _, u := range unreached {
		scope := everything
		if i := strings.LastIndex(u, "zones/"); i >= 0 && zoneName.MatchString(u[i+len("zones/"):]) {
			scope = u[i:]
		}
		out = append(out, scope)
	}

	slices.Sort(out)
	return slices.Compact(out)
}
