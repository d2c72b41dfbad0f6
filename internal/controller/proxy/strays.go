package proxy

import (
	"context"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// removeStrays deletes duplicate instances: instances of this Proxy that the periodic list showed
// under an ID other than the ID in the status. Safety depends on the order of the checks: first the
// list, then an uncached read of the Proxy, then a Get of the instance in the status. Only if that
// instance exists are the others known to be duplicates.
func (ps *pass) removeStrays(ctx context.Context) outcome {
	ref, ok := ps.ref()
	if !ok {
		return finish(ps.steady())
	}

	strays := ps.strays(ref)
	if len(strays) == 0 {
		ps.r.memory.resetFailures(ps.key)
		return finish(ps.steady())
	}

	live, err := ps.readLive(ctx)
	if err != nil {
		return abort(err)
	}
	if live.UID != ps.p.UID || live.ResourceVersion != ps.p.ResourceVersion {
		return abort(conflict(ps.key.Name, "the object changed during this reconcile"))
	}
	if !ps.recordedExists(ctx, ref) {
		return finish(ps.poll(ps.r.Intervals.ProvisioningPoll))
	}

	for _, inst := range strays {
		if inst.State == provider.StateDeleting {
			continue
		}

		ctrl.LoggerFrom(ctx).Info("WARNING: deleting an instance of this Proxy that is not the one on record",
			"provider", ps.handle.Name, "providerID", inst.ID, "attempt", inst.Marks.Attempt, "recorded", ref.ID)
		if err := ps.delete(ctx, inst); busy(err) {
			ps.err = err
			return ps.requeueBusy()
		} else if err != nil {
			return finish(ps.retry(ps.failureOf(err), ps.countFailure()))
		}
	}
	return finish(ps.requeueJittered(ps.r.Intervals.DriftPoll))
}

// strays returns the instances that the operator created for this Proxy and that the last list
// showed under an ID other than ref.ID.
func (ps *pass) strays(ref provider.Ref) (strays []provider.Instance) {
	for _, inst := range ps.r.Observations.Strays(ps.handle.Name, ref.UID, ref.ID) {
		if ps.created(inst) {
			strays = append(strays, inst)
		}
	}
	return strays
}

// created reports whether the operator created inst for this Proxy. The ownership labels alone do
// not prove that, because a machine that a user cloned has the same labels. A clone has a different
// name, and is never deleted.
func (ps *pass) created(inst provider.Instance) bool {
	return inst.Marks.UID == string(ps.p.UID) && provider.NamedFor(inst.ID, string(ps.p.UID))
}

// recordedExists calls the provider's Get, and reports whether the instance in the status exists
// with the expected attempt number.
func (ps *pass) recordedExists(ctx context.Context, ref provider.Ref) bool {
	ps.get(ctx, ref)
	return ps.err == nil && ps.inst.Identity != "" && ps.inst.Marks.Attempt == ref.Attempt
}
