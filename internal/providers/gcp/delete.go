package gcp

import (
	"context"
	"time"

	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Delete requests the deletion of the VM, which includes its boot disk, or of a leftover disk. It
// sends nothing while an earlier deletion is still running. If the earlier deletion failed, Delete
// sends a new request and returns the earlier error.
func (p driver) Delete(ctx context.Context, inst provider.Instance) error {
	const op = "delete"
	at, err := p.placeOf(inst.ID)
	if err != nil {
		return err
	}

	id := inst.Identity
	last, err := p.deletion(ctx, at.zone, id)
	var before string
	if err != nil {
		// The operations only explain a failure and save a request, so the deletion goes on without
		// them.
		if inst.State == provider.StateDeleting {
			return nil
		}
		// An earlier deletion may have failed, so the request ID changes every minute.
		before = p.window.Clock.Now().UTC().Truncate(time.Minute).String()
	}

	var why error
	if last != nil {
		// Do nothing if the last deletion is still running or has succeeded. If it has succeeded,
		// inst came from a stale read.
		if why = failed(last); last.Status != operationDone || why == nil {
			return nil
		}
		before = last.Name
	}

	token := deleteToken(id, before)
	if inst.Message != diskLeft {
		err = p.api.deleteInstance(ctx, at.zone, id, token)
	} else {
		err = p.api.deleteDisk(ctx, at.zone, id, token)
	}

	switch {
	case absent(err):
		return nil
	case err != nil:
		return p.fail(op, inst.ID, err)
	case why != nil:
		return p.fail(op, inst.ID, why)
	}
	return nil
}

// deleteToken returns the request ID for deleting resource id, which is the same in every operator
// process. failed names the last failed deletion and changes the ID, because the API would respond
// to the old ID with the old failure.
func deleteToken(id, failed string) string {
	return uuid.NewSHA1(uuid.NameSpaceOID, []byte("egress-proxies-operator/delete/"+id+"/"+failed)).String()
}
