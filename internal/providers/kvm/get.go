package kvm

import (
	"context"
	"errors"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

const (
	nothingYet     = "the instance is not visible at the backend yet"
	noAddress      = "the guest has no address yet"
	lostAddress    = "the domain is running but no longer has a known address"
	unaskedAddress = "the domain is running but its address could not be queried"
	domainGone     = "the domain is gone but its volumes still exist"
)

// bootLimit is the age up to which a running domain without an IP address is reported as still
// provisioning. An older domain is assumed to have lost its address, and must not be mistaken for
// an instance that never came up.
const bootLimit = 30 * time.Minute

// Get returns the state of the instance's domain. If the Proxy has no domain, Get searches the pool
// for its leftover volumes.
func (p *Provider) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	ctx = p.calling(ctx, "get", ref.ID)
	inst, err := p.get(ctx, ref)
	return inst, calllog.Got(logger(ctx), inst, err)
}

func (p *Provider) get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	const op = "get"
	at, h, err := p.placeOf(op, ref.ID)
	if err != nil {
		return nil, err
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	// Read the clock before the domain. If the time in which a Create can still take effect ran out
	// between the two reads, a domain that was just not visible yet would be reported as confirmed
	// absent.
	passed := p.window.Passed(ref)
	f, err := p.look(ctx, h, at, ref.UID, ref.Attempt)
	if err != nil {
		return nil, p.fail(op, ref.ID, err)
	}

	waiting := &provider.Instance{ID: ref.ID, State: provider.StateProvisioning, Message: nothingYet}
	var strange error
	if f != nil {
		if strange = p.strange(h, f, ref.UID); strange == nil {
			if !passed && f.marks.Attempt == ref.Attempt && halfMade(f.power) {
				// A Create was interrupted or is still running. Calling Create again completes the
				// instance.
				return waiting, nil
			}

			inst, err := p.instance(ctx, h, f, newLookup(ctx, h, &p.config, sourceLimit))
			if err != nil {
				return nil, p.fail(op, ref.ID, err)
			}
			inst.ID = ref.ID
			return inst, nil
		}
	}

	rests, err := p.rests(ctx, h, ref.UID)
	if err != nil {
		return nil, p.fail(op, ref.ID, err)
	}
	if strange != nil && p.runsOn(f, ref) {
		rests = nil // the attempt's domain still uses these volumes, so they are not leftovers
	}

	for _, v := range rests {
		if passed || v.attempt != ref.Attempt {
			inst := p.rest(at, v)
			return &inst, nil
		}
	}

	switch {
	case strange != nil:
		e := provider.Wrap(provider.ErrConflict, op, p.name, ref.ID, strange)
		if !passed {
			e = e.WithReason(provider.ReasonAbsenceUnproven)
		}
		return nil, e
	case !passed:
		return waiting, nil
	}
	return nil, provider.Wrap(provider.ErrNotFound, op, p.name, ref.ID, nil)
}

// halfMade reports whether a domain is shut off and may never have been started.
func halfMade(p power) bool {
	return p.state == libvirt.DomainShutoff && p.reason == neverStarted
}

// instance builds the provider.Instance for a domain that this provider owns.
func (p *Provider) instance(ctx context.Context, h *host, f *found, addresses *lookup) (*provider.Instance, error) {
	c := stateOf(f.power)
	inst := &provider.Instance{
		ID: place{h.config.Name, provider.NameFromUID(f.marks.UID)}.String(), State: c.state, Message: c.message,
		Marks: f.marks, Identity: f.uuid().String(), CreatedAt: f.record.created(),
	}
	switch c.state {
	case provider.StateFailed:
		inst.Left = true
		inst.Err = provider.Wrap(c.class, "create", p.name, inst.ID, errors.New(c.message))
	case provider.StateRunning:
		ip, err := addresses.of(ctx, f)
		if errors.Is(err, errUnasked) {
			inst.State, inst.Message = provider.StateUnknown, unaskedAddress
			return inst, nil
		}
		if err != nil {
			return nil, err
		}
		port := f.record.port()
		switch {
		case ip.IsValid() && port > 0:
			inst.IP, inst.Port = ip.String(), port
		case inst.CreatedAt.IsZero() || p.window.Clock.Since(inst.CreatedAt) < bootLimit:
			inst.State, inst.Message = provider.StateProvisioning, noAddress
		default:
			inst.State, inst.Message = provider.StateUnknown, lostAddress
		}
	default:
	}
	return inst, nil
}

// rest builds the provider.Instance for leftover volumes whose domain is gone. Volume names
// identify the owner, but they hold only part of the domain's ownership metadata.
func (p *Provider) rest(at place, v volumes) provider.Instance {
	return provider.Instance{
		ID: at.String(), State: provider.StateTerminated, Message: domainGone,
		Marks: provider.Marks{
			UID:          v.uid,
			Installation: p.owner.Installation,
			Cluster:      p.owner.Cluster,
			Attempt:      v.attempt,
		},
		Identity: domainUUID(p.owner, v.uid, v.attempt).String(),
	}
}
