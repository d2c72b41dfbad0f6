package proxy

import (
	"context"

	ctrl "sigs.k8s.io/controller-runtime"
)

// outcome is the result of a reconcile step. The step only changes the in-memory copy of the Proxy.
// Its outcome tells commit whether to write the status, and what to do afterwards.
type outcome struct {
	// err, if set, ends the reconcile without writing the status.
	err   error
	write writeMode
	// effect runs after the status write has succeeded. It usually calls the backend, and returns
	// the next outcome to commit.
	effect action
	// requeue computes the result of the reconcile if there is no effect. It is called after the
	// status write, because a write that postpones a message update needs an earlier requeue.
	requeue func() ctrl.Result
}

// action is a part of a reconcile, either a step of the state table or a side effect that follows a
// status write.
type action func(context.Context) outcome

type writeMode int

const (
	writeNothing writeMode = iota
	// writeChanges writes the status if it has changed. A change that affects only condition
	// messages may be postponed.
	writeChanges
	// writeUrgent writes the status only if the change affects whether the proxy is available.
	writeUrgent
	// writeConfirmed writes any change to the status. If nothing changed, it checks with the API
	// server that the Proxy is not stale.
	writeConfirmed
)

// report returns an outcome that writes any status changes and ends the reconcile with the result
// of requeue.
func report(requeue func() ctrl.Result) outcome {
	return outcome{write: writeChanges, requeue: requeue}
}

// reportThen returns an outcome that writes any status changes and then runs effect.
func reportThen(effect action) outcome { return outcome{write: writeChanges, effect: effect} }

// confirmThen returns an outcome that writes the status, and runs effect only if the reconcile has
// read the latest version of the Proxy. Of two operators that both believe they are the leader and
// write the same version, only one gets to run its effect.
func confirmThen(effect action) outcome { return outcome{write: writeConfirmed, effect: effect} }

// finish returns an outcome that ends the reconcile without writing the status.
func finish(res ctrl.Result) outcome { return outcome{requeue: func() ctrl.Result { return res }} }

// abort returns an outcome that ends the reconcile with an error from the API server.
func abort(err error) outcome { return outcome{err: err} }

// commit carries out an outcome: it applies the health verdict, writes the status and runs the side
// effect. It repeats this with the effect's outcome until no effect is left. All status writes go
// through commit.
func (ps *pass) commit(ctx context.Context, o outcome) (ctrl.Result, error) {
	for {
		if o.err != nil {
			return ctrl.Result{}, o.err
		}
		if err := ps.store(ctx, o.write); err != nil {
			return ctrl.Result{}, err
		}
		if o.effect == nil {
			return o.requeue(), nil
		}
		o = o.effect(ctx)
	}
}

func (ps *pass) store(ctx context.Context, mode writeMode) error {
	if mode == writeNothing {
		return nil
	}

	ps.stageHealth()
	ps.returnIdleRecoverySlot()
	switch {
	case mode == writeConfirmed:
		return ps.writeAndConfirm(ctx)
	case mode == writeUrgent && !ps.availabilityChanged():
		return nil
	}
	return ps.write(ctx)
}

// commitInSpan returns an outcome that runs and commits step inside a tracing span with the given name.
func (ps *pass) commitInSpan(name string, step action) outcome {
	return outcome{effect: func(ctx context.Context) outcome {
		res, err := inSpan(ctx, name, func(ctx context.Context) (ctrl.Result, error) {
			return ps.commit(ctx, step(ctx))
		})
		if err != nil {
			return abort(err)
		}
		return finish(res)
	}}
}
