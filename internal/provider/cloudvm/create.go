package cloudvm

import (
	"context"
	"errors"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func (p *protocol) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	id, err := p.plan(req)
	if err == nil && (id != ref.ID || req.UID != ref.UID || ref.Attempt < 1) {
		err = fmt.Errorf("the request now resolves to a different instance ID, %s", id)
	}
	if err != nil {
		return p.fail(provider.ErrPermanent, OpCreate, ref.ID, err)
	}
	if err := p.window.CheckSend(p.name, ref); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, p.window.Deadline(ref).Sub(p.window.Clock.Now()))
	defer cancel()

	if exists, err := p.exists(ctx, ref); exists || err != nil {
		return err
	}

	send, err := p.driver.Prepare(ctx, req, ref)
	if err != nil {
		return p.fail(provider.ErrTransient, OpCreate, ref.ID, err)
	}

	// Check the deadline again, because the process may have been paused during the requests above.
	if closed := p.window.CheckSend(p.name, ref); closed != nil {
		return closed
	}
	if err = send(ctx); err == nil {
		return nil
	}

	if errors.Is(err, ErrNameTaken) {
		if exists, err := p.exists(ctx, ref); exists || err != nil {
			return err
		}
	}
	return p.fail(provider.ErrTransient, OpCreate, ref.ID, err)
}

// exists reports whether the attempt already has a machine. Any other machine under the ID is an error.
func (p *protocol) exists(ctx context.Context, ref provider.Ref) (bool, error) {
	found, foreign, err := p.find(ctx, OpCreate, ref)
	if err != nil {
		return false, err
	}
	if foreign != nil {
		return false, foreign
	}

	for _, m := range found.Machines {
		if m.Marks.Attempt != ref.Attempt {
			err := fmt.Errorf("the existing instance is from attempt %d, not %d", m.Marks.Attempt, ref.Attempt)
			return false, p.fail(provider.ErrTransient, OpCreate, ref.ID,
				err).WithReason(provider.ReasonAttemptMismatch)
		}
	}
	return len(found.Machines) > 0, nil
}
