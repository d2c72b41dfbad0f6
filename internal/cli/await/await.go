// Package await waits until the operator has applied a change, and says meanwhile what holds it back.
package await

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// Flags holds the flags of a command that waits for its effect.
type Flags struct {
	NoWait  bool
	Timeout time.Duration
}

// Register adds --no-wait and --timeout to cmd.
func (w *Flags) Register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&w.NoWait, "no-wait", false, "return without waiting for the result")
	cmd.Flags().DurationVar(&w.Timeout, "timeout", 10*time.Minute,
		"how long to wait; the operator continues afterwards")
}

// Progress is the result of one poll.
type Progress struct {
	Done bool
	// Text says what is being waited for.
	Text string
	// Stuck says that the operator reports a fault that time is unlikely to fix.
	Stuck bool
}

const (
	// stuckFor is how long a fault must last to end the wait. A Secret that was just created can be
	// missing for a moment.
	stuckFor = 10 * time.Second
	// notePause is the least time between two lines of progress.
	notePause = time.Second
)

// Until blocks until poll is done, and prints its text when that changes. It survives a restart of
// the API server. It fails after timeout, if the progress stays stuck, or if poll returns a
// rejection or an error with an exit code.
func Until(
	ctx context.Context, f *factory.Factory, timeout time.Duration, poll func(context.Context) (Progress, error),
) error {
	start, lastFine := time.Now(), time.Now()
	said, saidAt := "", start
	dir, up, _ := f.Installation.Local()
	for pause := 50 * time.Millisecond; ; pause = min(pause+pause/8, time.Second) {
		p, err := poll(ctx)
		var status apierrors.APIStatus
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil && p.Done:
			return nil
		case errors.As(err, &status) && status.Status().Code < 429, exit.HasCode(err):
			return err
		case err != nil:
			p = Progress{Text: err.Error(), Stuck: true}
		}

		if !p.Stuck {
			lastFine = time.Now()
		} else if up != nil && stopped(dir) {
			return exit.Unreachablef("epx up has stopped, so nothing changes until you run %s up",
				f.Installation.Self())
		}

		if time.Since(lastFine) > stuckFor {
			if err != nil {
				return fmt.Errorf("%s\nThe result is unknown. Run %s doctor for more.", p.Text, f.Installation.Self())
			}
			return fmt.Errorf("%s\nThe operator keeps trying. Run %s doctor for more.", p.Text, f.Installation.Self())
		}
		if time.Since(start) > timeout {
			return fmt.Errorf("not finished after %s (--timeout): %s", timeout, p.Text)
		}

		if p.Text != said && time.Since(saidAt) > notePause {
			said, saidAt = p.Text, time.Now()
			fmt.Fprintf(f.Notes, "  %s\n", output.Printable(said, ""))
		}

		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func stopped(dir standalone.Dir) bool {
	_, err := dir.Running()
	return errors.Is(err, standalone.ErrNotRunning)
}
