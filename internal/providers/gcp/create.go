package gcp

import (
	"context"
	"fmt"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// Prepare opens the proxy's port in the managed firewall rule, so that the new VM is reachable. It
// returns the function that creates the VM.
func (p driver) Prepare(
	ctx context.Context, req provider.CreateRequest, ref provider.Ref,
) (func(context.Context) error, error) {
	if err := p.admit(ctx, ref, req.Port); err != nil {
		return nil, p.fail("create", ref.ID, err)
	}
	return func(ctx context.Context) error { return p.insert(ctx, req, ref) }, nil
}

// insert sends one instances.insert request. It returns when the API has accepted it, without
// waiting for the operation.
func (p *Provider) insert(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	at := p.planned(req)
	err := p.api.insert(ctx, at.zone, provider.CreateToken(req.UID, ref.Attempt), p.machine(at, req, ref))
	switch {
	case err == nil:
		return nil
	case conflicts(err):
		return p.taken(ctx, at)
	case invalid(err):
		// The API also returns 400 if the request ID was already used with other parameters. In
		// that case the earlier request was accepted, and its operation exists.
		if c, readErr := p.creation(ctx, at, ref); readErr == nil && c != nil {
			return nil
		}
	}
	return p.fail("create", ref.ID, err)
}

// taken returns the error for an insert that failed because the name is in use. Find does not
// return a disk that another VM uses, so that case is detected here.
func (p *Provider) taken(ctx context.Context, at place) error {
	if disk, err := p.api.disk(ctx, at); err == nil {
		for _, user := range disk.Users {
			if user := lastOf(user); user != at.name {
				return cloudvm.Classified(provider.ErrConflict,
					fmt.Errorf("the disk of that name is in use by VM %s", user))
			}
		}
	}
	return fmt.Errorf("%w, but no VM or disk with that name is visible", cloudvm.ErrNameTaken)
}

// machine builds the Compute Engine instance for a create request.
func (p *Provider) machine(at place, req provider.CreateRequest, ref provider.Ref) *compute.Instance {
	m := p.owner.MarksFor(req, ref)
	labels := p.labels(m, req.Port)
	disk := &compute.AttachedDiskInitializeParams{
		SourceImage: req.Placement.Image, DiskSizeGb: p.config.DiskSizeGB, Labels: labels, Description: describe(m),
	}
	if p.config.DiskType != "" {
		disk.DiskType = "zones/" + at.zone + "/diskTypes/" + p.config.DiskType
	}

	vm := &compute.Instance{
		Name: at.name, Description: describe(m), Labels: labels,
		MachineType:       "zones/" + at.zone + "/machineTypes/" + req.Placement.MachineType,
		Disks:             []*compute.AttachedDisk{{Boot: true, AutoDelete: true, InitializeParams: disk}},
		NetworkInterfaces: []*compute.NetworkInterface{p.network(at.zone)},
		Tags:              &compute.Tags{Items: []string{p.config.NetworkTag}},
	}
	if req.CloudInit != "" {
		vm.Metadata = &compute.Metadata{Items: []*compute.MetadataItems{{Key: metadataKey, Value: &req.CloudInit}}}
	}

	if p.config.Provisioning == spot {
		no := false
		// A preempted VM is stopped and not deleted, so that Get can report the preemption. The
		// reconciler then deletes it.
		vm.Scheduling = &compute.Scheduling{
			ProvisioningModel: "SPOT", InstanceTerminationAction: "STOP",
			OnHostMaintenance: "TERMINATE", AutomaticRestart: &no,
		}
	}

	if account := p.config.ServiceAccount; account.Email != "" {
		scopes := account.Scopes
		if len(scopes) == 0 {
			scopes = []string{compute.CloudPlatformScope}
		}
		vm.ServiceAccounts = []*compute.ServiceAccount{{Email: account.Email, Scopes: scopes}}
	}
	return vm
}

func (p *Provider) network(zone string) *compute.NetworkInterface {
	nic := &compute.NetworkInterface{Network: p.config.Network, Subnetwork: p.config.Subnetworks[regionOf(zone)]}
	if p.config.AddressType == external {
		nic.AccessConfigs = []*compute.AccessConfig{
			{Name: "External NAT", Type: "ONE_TO_ONE_NAT", NetworkTier: p.config.NetworkTier},
		}
	}
	return nic
}
