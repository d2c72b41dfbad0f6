package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// Get reads the state file of ref.ID, and derives the instance's state from which process holds the
// lock on that file.
func (p *Provider) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	ctx = p.calling(ctx, "get", ref.ID)
	inst, err := p.get(ctx, ref)
	return inst, calllog.Got(logger(ctx), inst, err)
}

func (p *Provider) get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	const op = "get"
	name, err := p.nameOf(op, ref.ID)
	if err != nil {
		return nil, err
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	// A missing state file confirms absence only once no pending Create can still take effect. Read
	// the clock before the file, so that a Create that completes between the two reads is not
	// reported as ErrNotFound.
	passed := p.window.Passed(ref)
	unlock, err := p.lockDir(ctx, unix.LOCK_SH)
	if err != nil {
		return nil, p.fail(op, ref.ID, err)
	}
	defer unlock()

	r, err := p.read(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		if passed {
			return nil, provider.Wrap(provider.ErrNotFound, op, p.name, ref.ID, nil)
		}
		return &provider.Instance{
			ID:      ref.ID,
			State:   provider.StateProvisioning,
			Message: "the instance is not visible at the backend yet",
		}, nil
	case errors.Is(err, errForeignFile):
		if h, holdErr := p.holder(name); holdErr == nil && h.pid > 0 {
			// The state file is damaged, but the proxy that was started with it still runs. So the
			// instance is ours and must not count as absent.
			return nil, p.fail(op, ref.ID,
				fmt.Errorf("the record is damaged while its process %d runs; stop the process or restore the file",
					h.pid))
		}
		return p.foreign(ref, passed, err)
	case err != nil:
		return nil, p.fail(op, ref.ID, err)
	}

	if err := p.owner.Foreign(r.Marks, ref.UID); err != nil {
		return p.foreign(ref, passed, err)
	}

	inst, err := p.instance(r)
	if err != nil {
		return nil, p.fail(op, ref.ID, err)
	}
	return &inst, nil
}

// foreign returns ErrConflict for a file that belongs to another owner. Callers take that as
// confirmation that our instance is absent, so while a pending Create can still take effect (passed
// is false), the error has ReasonAbsenceUnproven.
func (p *Provider) foreign(ref provider.Ref, passed bool, err error) (*provider.Instance, error) {
	e := provider.Wrap(provider.ErrConflict, "get", p.name, ref.ID, err)
	if !passed {
		e = e.WithReason(provider.ReasonAbsenceUnproven)
	}
	return nil, e
}

func (p *Provider) instance(r record) (provider.Instance, error) {
	inst := provider.Instance{ID: p.id(r.Name), Marks: r.Marks, Identity: r.Identity, CreatedAt: r.CreatedAt}
	h, err := p.holder(r.Name)
	switch {
	case err != nil:
		return inst, err
	case h.deleting:
		inst.State = provider.StateDeleting
	case h.stranger != "":
		inst.State, inst.Message = provider.StateUnknown, "the record is locked by "+h.stranger
	case h.pid == 0:
		inst.State, inst.Message = provider.StateStopped, "the process is not running"
	default:
		inst.State, inst.IP, inst.Port, inst.ExitAddress = provider.StateRunning, r.Listen.String(), r.Port, r.Exit.String()
	}
	return inst, nil
}

// ListByTag returns the instances in the state directory that have this installation's ownership labels.
func (p *Provider) ListByTag(ctx context.Context) (provider.Listing, error) {
	ctx = p.calling(ctx, "list", "")
	listing, err := p.list(ctx)
	return listing, calllog.Listed(logger(ctx), listing, err)
}

func (p *Provider) list(ctx context.Context) (provider.Listing, error) {
	const op = "list"
	ctx, cancel := p.bound(ctx)
	defer cancel()

	unlock, err := p.lockDir(ctx, unix.LOCK_SH)
	if err != nil {
		return provider.Listing{}, p.fail(op, "", err)
	}
	defer unlock()

	records, err := p.all()
	if err != nil {
		return provider.Listing{}, p.fail(op, "", err)
	}

	var out provider.Listing
	for _, r := range records {
		if !p.owner.Owns(r.Marks) {
			continue
		}
		inst, err := p.instance(r)
		if err != nil {
			return provider.Listing{}, p.fail(op, "", err)
		}
		out.Instances = append(out.Instances, inst)
	}
	return out, nil
}
