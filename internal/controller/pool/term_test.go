package pool

import (
	"context"
	"errors"
	"testing"
)

func TestTheEndOfATermCancelsARunningReconcile(t *testing.T) {
	w := started(t, `replicas: 1`)
	w.edit(`replicas: 4`)

	var endTerm context.CancelFunc
	w.r.WithinTerm = func(ctx context.Context) (context.Context, context.CancelFunc) {
		ctx, endTerm = context.WithCancel(ctx)
		return ctx, endTerm
	}
	w.fault = func(verb string, _ func() error) error {
		if verb == "create" {
			endTerm()
		}
		return nil
	}
	if err := w.reconcile(); !errors.Is(err, context.Canceled) || len(w.created) != 1 {
		t.Errorf("after a term that ended with the first creation, %d members were created, and the error is %v",
			len(w.created), err)
	}

	w.fault = nil
	w.settle()
}
