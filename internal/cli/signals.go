package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
)

// errInterrupt is the cause of a context that SIGINT has ended.
var errInterrupt = fmt.Errorf("interrupted: %w", context.Canceled)

// untilSignal returns a context that ends with SIGINT or SIGTERM. A second signal ends the process
// at once, unless it only repeats the first.
func untilSignal() (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer signal.Stop(signals)
		select {
		case <-ctx.Done():
		case s := <-signals:
			if s == os.Interrupt {
				cancel(errInterrupt)
			} else {
				cancel(nil)
			}
			<-time.After(child.RepeatWindow)
		}
	}()
	return ctx, func() { cancel(nil) }
}

// pressedCtrlC reports whether a terminal's SIGINT has ended the context of untilSignal.
func pressedCtrlC(ctx context.Context) bool {
	if !child.InForeground() {
		return false
	}
	select {
	case <-ctx.Done():
	case <-time.After(time.Second): // A child can die of the signal before this process has handled it.
	}
	return errors.Is(context.Cause(ctx), errInterrupt)
}
