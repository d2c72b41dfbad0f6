package proxy

import (
	"context"

	ctrl "sigs.k8s.io/controller-runtime"
)

// outcome is what a step has decided. The step stages conditions in the pass's copy of the Proxy, and commit does the rest.
type outcome struct {
	// err ends the pass without a write.
	err   error
	write writeMode
	// effect runs once the write has succeeded. It usually calls the backend, and its own outcome is committed in turn.
	effect action
	// requeue ends a pass that has no effect left. It is called after the write, which may have deferred a message.
	requeue func() ctrl.Result
}

// action is a step or an effect.
type action func(context.Context) outcome

type writeMode int

const (
	writeNothing writeMode = iota
	// writeChanges writes the status if it differs. A change of messages alone may be deferred.
	writeChanges
	// writeUrgent writes only what changes whether the proxy is available.
	writeUrgent
	// writeConfirmed also confirms that the pass has seen the newest object, even if the status is unchanged.
	writeConfirmed
)

// report writes the staged status and ends the pass.
func report(requeue func() ctrl.Result) outcome {
	return outcome{write: writeChanges, requeue: requeue}
}

// reportThen writes the staged status and then runs effect.
func reportThen(effect action) outcome { return outcome{write: writeChanges, effect: effect} }

// confirmThen runs effect only if the pass has seen the newest object. Two operators that both believe they lead cannot both get there.
func confirmThen(effect action) outcome { return outcome{write: writeConfirmed, effect: effect} }

// finish ends the pass without a write.
func finish(res ctrl.Result) outcome { return outcome{requeue: func() ctrl.Result { return res }} }

// abort ends the pass with an error of the API server.
func abort(err error) outcome { return outcome{err: err} }

// commit applies the health verdict, writes the status and runs the effect, until an outcome ends the pass. It is the only place that
// writes the status.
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

// commitInSpan commits step inside a span of its own.
func (ps *pass) commitInSpan(name string, step action) outcome {
	return outcome{effect: func(ctx context.Context) outcome {
		res, err := inSpan(ctx, name, func(ctx context.Context) (ctrl.Result, error) { return ps.commit(ctx, step(ctx)) })
		if err != nil {
			return abort(err)
		}
		return finish(res)
	}}
}
