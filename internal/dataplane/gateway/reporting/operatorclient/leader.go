package operatorclient

import (
	"context"
	"errors"
	"sync"
)

var errLeaderLost = errors.New("the watch of the operator was lost during the call")

// waitingCalls tracks the calls that may wait in the operator's queue for minutes, so that they can
// be cancelled. Otherwise a leading operator that has frozen would block them for that long, even
// after another replica has taken over.
type waitingCalls struct {
	mu      sync.Mutex
	cancels map[context.Context]context.CancelCauseFunc
}

// run makes a call. The call fails with errLeaderLost if endAll is called before it has finished.
func (w *waitingCalls) run(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	w.add(ctx, cancel)
	defer w.remove(ctx)

	err := call(ctx)
	if err != nil && errors.Is(context.Cause(ctx), errLeaderLost) {
		return errLeaderLost
	}
	return err
}

func (w *waitingCalls) add(ctx context.Context, cancel context.CancelCauseFunc) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.cancels == nil {
		w.cancels = map[context.Context]context.CancelCauseFunc{}
	}
	w.cancels[ctx] = cancel
}

func (w *waitingCalls) remove(ctx context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	delete(w.cancels, ctx)
}

func (w *waitingCalls) endAll() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, cancel := range w.cancels {
		cancel(errLeaderLost)
	}
}
