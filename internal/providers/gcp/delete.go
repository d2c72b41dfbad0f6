package gcp

import (
	"context"

	"github.com/google/uuid"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Delete asks for the removal of the VM, whose disk goes with it, or of the disk that it has left. While a removal is under way
// it asks for no other. After one that failed it says why, and has asked for another.
func (p driver) Delete(ctx context.Context, inst provider.Instance) error {
	const op = "delete"
	at, err := p.placeOf(inst.ID)
	if err != nil {
		return err
	}
	id := inst.Identity
	last, err := p.deletion(ctx, at.zone, id)
	if err != nil {
		return p.fail(op, inst.ID, err)
	}
	var before string
	var why error
	if last != nil {
		// It is under way, or has ended well: then what was read above is behind.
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

// deleteToken is the same for everybody who asks for the same removal, and another after one that failed: the API would answer
// the old one with the old failure.
func deleteToken(id, failed string) string {
	return uuid.NewSHA1(uuid.NameSpaceOID, []byte("egress-proxies-operator/delete/"+id+"/"+failed)).String()
}
