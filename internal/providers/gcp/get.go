package gcp

import (
	"context"

	compute "google.golang.org/api/compute/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const diskLeft = "the VM is gone but its disk still exists"

// Find reads the VM or its remaining disk.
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
	// A zone that does not exist holds nothing.
	if err = p.inZone(ctx, at.zone, err); nowhere(err) && op != cloudvm.OpCreate {
		return cloudvm.Found{}, nil
	}
	return found, p.fail(string(op), ref.ID, err)
}

// holder reads what Create and Delete need to know.
func (p *Provider) holder(ctx context.Context, op cloudvm.Op, at place, ref provider.Ref) (cloudvm.Found, error) {
	parts, err := p.look(ctx, at, ref.UID)
	switch {
	case err != nil:
	case op == cloudvm.OpCreate && parts.beside != nil:
		parts.vm = parts.beside
	case op == cloudvm.OpDelete && parts.empty():
		// The same would be said where project or zone are not there; that operations can be listed proves that they are.
		_, err = p.creation(ctx, at, ref)
	}
	return p.found(parts), err
}

// observe reads the VM and, where it is not there, how its creation went.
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
	// Something else, or nothing: what counts is read again, and after how the creation went.
	creation, err := p.creation(ctx, at, ref)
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
		// A creation that a removal has cut short ends with an error, too.
		if removal, err := p.deletion(ctx, at.zone, identityOf(creation.TargetId)); removal != nil || err != nil {
			return found, err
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
		// The disk is made before the VM, by a call that may have arrived since the operations were read.
		return cloudvm.Found{Machines: []provider.Instance{p.ofDisk(s.disk)}, Partial: true}
	}
	return cloudvm.Found{}
}

// decided reports whether a creation has ended that stands for every call which can still be sent under ref: the API knows the
// token again until the last of them has arrived. A record that was restored can be younger than what its token stands for.
func (p *Provider) decided(ref provider.Ref, c *creation) bool {
	if !c.ended() {
		return false
	}
	last := ref.RequestedAt.Add(p.window.CallTimeout + p.window.Visibility + p.window.Skew)
	return createdAt(c.InsertTime).Add(memory).After(last)
}

// ofVM describes an instance by its VM.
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

// ofDisk describes an instance of which only the disk is left.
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
