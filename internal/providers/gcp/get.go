package gcp

import (
	"context"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const diskLeft = "the VM is gone but its disk still exists"

// Find reads the VM or, if the VM is gone, its leftover disk.
func (p driver) Find(ctx context.Context, op cloudvm.Op, ref provider.Ref) (found cloudvm.Found, err error) {
	at, err := p.placeOf(ref.ID)
	if err != nil {
		return found, err
	}

	if op == cloudvm.OpGet {
		found, err = p.observe(ctx, at, ref)
	} else {
		found, err = p.holder(ctx, op, at, ref)
	}

	if err == nil {
		return found, nil
	}

	// If the zone does not exist, the instance cannot exist either, so Get and Delete find nothing
	// instead of failing.
	if err = p.inZone(ctx, at.zone, err); nowhere(err) && op != cloudvm.OpCreate {
		return cloudvm.Found{}, nil
	}
	return found, p.fail(string(op), ref.ID, err)
}

// holder returns the VM or leftover disk that has the instance's name, for Create and Delete.
func (p *Provider) holder(ctx context.Context, op cloudvm.Op, at place, ref provider.Ref) (cloudvm.Found, error) {
	parts, err := p.look(ctx, at, ref.UID)
	switch {
	case err != nil:
	case op == cloudvm.OpCreate && parts.beside != nil:
		parts.vm = parts.beside
	case op == cloudvm.OpDelete && parts.empty():
		// The API returns the same 404 if the project or zone is missing. Listing the zone's
		// operations confirms that both exist.
		_, err = p.readableCreation(ctx, at, ref)
	}
	return p.found(parts), err
}

// observe reads the VM for Get. If our VM is missing, it also reads the insert operation to learn
// how the creation ended.
func (p *Provider) observe(ctx context.Context, at place, ref provider.Ref) (found cloudvm.Found, err error) {
	vm, err := p.api.instance(ctx, at)
	if err == nil && p.owner.Foreign(marksOf(vm.Labels, vm.Description), ref.UID) == nil {
		found = p.found(parts{vm: vm})
		p.explain(ctx, at, vm, &found.Machines[0])
		return found, nil
	}

	if err != nil && !absent(err) {
		return found, err
	}

	// The VM is missing or is not ours. Read the insert operation first and then the VM again, so
	// that a creation that finishes in between is not mistaken for absence.
	creation, err := p.readableCreation(ctx, at, ref)
	if err != nil {
		return found, err
	}

	parts, err := p.look(ctx, at, ref.UID)
	if err != nil {
		return found, err
	}

	found = p.found(parts)
	found.Creating, found.Ended = creation.running(), p.decided(ref, creation)
	if parts.empty() && creation.failed() {
		// An insert also ends with an error if a deletion interrupted it. Do not report that as a
		// failed creation.
		removal, err := p.deletion(ctx, at.zone, identityOf(creation.TargetId))
		if err != nil && !refusedForGood(err) {
			return found, err
		}
		if removal != nil {
			return found, nil
		}
	}

	found.Failure = p.failure(ref, creation)
	return found, nil
}

func (p *Provider) found(s parts) cloudvm.Found {
	switch {
	case s.vm != nil:
		return cloudvm.Found{Machines: []provider.Instance{p.ofVM(s.vm)}}
	case s.disk != nil:
		// The result is partial: an insert may have arrived since the operations were read, and it
		// creates the disk before the VM.
		return cloudvm.Found{Machines: []provider.Instance{p.ofDisk(s.disk)}, Partial: true}
	}
	return cloudvm.Found{}
}

// decided reports whether the insert operation c has finished and no request for ref can create another
// VM. That holds if the API remembers c's request ID until the last possible retry has arrived. It may
// not hold if the Proxy's status was restored from a backup, because ref can then be much newer than c.
func (p *Provider) decided(ref provider.Ref, c *creation) bool {
	if !c.ended() {
		return false
	}
	last := ref.RequestedAt.Add(p.window.CallTimeout + p.window.Visibility + p.window.Skew)
	return createdAt(c.InsertTime).Add(memory).After(last)
}

// ofVM converts a VM to a provider.Instance.
func (p *Provider) ofVM(vm *compute.Instance) provider.Instance {
	inst := provider.Instance{
		ID: place{p.config.Project, lastOf(vm.Zone), vm.Name}.String(), Marks: marksOf(vm.Labels, vm.Description),
		Identity: identityOf(vm.Id), CreatedAt: createdAt(vm.CreationTimestamp),
	}

	s := p.stateOf(vm)
	inst.State, inst.Message = s.state, message.Clean(s.message)
	if s.state == provider.StateRunning {
		inst.IP, inst.Port, inst.ExitAddress = s.ip, portOf(vm.Labels), s.exit
	}
	return inst
}

// ofDisk converts a leftover disk, whose VM is gone, to a provider.Instance.
func (p *Provider) ofDisk(d *compute.Disk) provider.Instance {
	state := provider.StateTerminated
	if d.Status == "DELETING" {
		state = provider.StateDeleting
	}
	return provider.Instance{
		ID: place{p.config.Project, lastOf(d.Zone), d.Name}.String(), Marks: marksOf(d.Labels, d.Description),
		Identity: identityOf(d.Id), CreatedAt: createdAt(d.CreationTimestamp), State: state, Message: diskLeft,
	}
}
