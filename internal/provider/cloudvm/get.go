package cloudvm

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// NotVisibleYet is the message of an instance whose creation may still take effect.
	NotVisibleYet = "the instance is not visible at the backend yet"
	inProgress    = "the creation is in progress"
)

func (p *protocol) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	if err := InScope(p.driver, p.name, OpGet, ref.ID); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, p.window.CallTimeout)
	defer cancel()
	// The clock is read first, because a window that ends during the read does not confirm what the read saw.
	passed := p.window.Passed(ref)
	found, foreign, err := p.find(ctx, OpGet, ref)
	if err != nil {
		return nil, err
	}
	confirmed := passed || found.Ended
	if foreign != nil {
		if !confirmed {
			foreign.Reason = provider.ReasonAbsenceUnproven
		}
		return nil, foreign
	}
	// Without a machine, Marks say only that the cloud knows of the attempt.
	inst := provider.Instance{ID: ref.ID, Marks: provider.Marks{UID: ref.UID, Attempt: ref.Attempt}}
	exists := len(found.Machines) > 0
	if exists {
		inst = p.merge(found.Machines, ref.Attempt)
		if !found.Partial || inst.Marks.Attempt != ref.Attempt || inst.State == provider.StateDeleting {
			return &inst, nil
		}
	}
	switch {
	case found.Creating:
		inst.State, inst.Message = provider.StateProvisioning, inProgress
	case !confirmed:
		inst.State, inst.Message = provider.StateProvisioning, NotVisibleYet
		if !exists {
			inst.Marks = provider.Marks{}
		}
	case found.Failure != nil:
		inst.Err = p.fail(provider.ErrTransient, OpCreate, ref.ID, found.Failure)
		inst.State, inst.Left, inst.Message = provider.StateFailed, exists, provider.Cause(inst.Err)
	case !exists:
		return nil, provider.Wrap(provider.ErrNotFound, string(OpGet), p.name, ref.ID, nil)
	}
	return &inst, nil
}
