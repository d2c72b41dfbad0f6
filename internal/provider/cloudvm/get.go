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

	// Read the clock before the cloud. If the time limit for the instance to appear ran out during
	// the request, an empty response would not confirm that the instance is absent.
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

	// If there is no machine yet, these Marks only tell the caller that the cloud knows of this
	// creation attempt.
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
