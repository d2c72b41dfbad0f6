package harness

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// mostLateness is the limit for the mean delay of this process's timers. Above it, the measured
// times reflect the load on the CPU more than the network.
const mostLateness = 10 * time.Millisecond

// Pair is a row that measures the gateway and a peer at the same time, so that both meet the same
// load on the CPU.
type Pair struct {
	Name string
	// Alone marks a row that uses all CPU time. Such a row starts when the earlier rows have ended,
	// and its peer starts when the gateway's side has ended.
	Alone      bool
	Ours, Peer func(context.Context) error
	// Report prints the figures of both sides, and returns an error for each bound that the gateway
	// has missed.
	Report func() error
}

// RunPairs starts the rows at intervals of stagger, and blocks until all of them have reported.
func RunPairs(ctx context.Context, stagger time.Duration, pairs []Pair) error {
	problems := make([]error, len(pairs))
	var running sync.WaitGroup
	var printing sync.Mutex

	for i, p := range pairs {
		if p.Alone {
			running.Wait()
		}
		running.Go(func() {
			lateness, err := p.measure(ctx)
			if err != nil {
				problems[i] = fmt.Errorf("%s: %w", p.Name, err)
				return
			}

			printing.Lock()
			defer printing.Unlock()
			Print(p.Name+"_timer_lateness_ms", 1000*lateness.Seconds())
			if lateness > mostLateness && !p.Alone {
				Note("%s: the CPU was too busy for reliable times; run fewer rows at once", p.Name)
			}
			problems[i] = p.Report()
		})
		if !Wait(ctx, stagger) {
			break
		}
	}

	running.Wait()
	return errors.Join(errors.Join(problems...), ctx.Err())
}

// measure runs both sides, and returns how late the timers of this process were on average. A busy
// CPU delays both sides alike, which moves the ratio of their times towards 1.
func (p Pair) measure(ctx context.Context) (lateness time.Duration, err error) {
	both, running := errgroup.WithContext(ctx)
	if p.Alone {
		both.SetLimit(1)
	}
	mean := make(chan time.Duration)
	go func() { mean <- meanLateness(running) }()

	both.Go(func() error { return p.Ours(running) })
	both.Go(func() error { return p.Peer(running) })
	err = errors.Join(both.Wait(), ctx.Err())
	return <-mean, err
}

// meanLateness measures the mean delay of a repeated timer. It blocks until ctx ends.
func meanLateness(ctx context.Context) time.Duration {
	const interval = 100 * time.Millisecond
	var total time.Duration
	timers := 0
	for began := time.Now(); Wait(ctx, interval); began = time.Now() {
		total += time.Since(began) - interval
		timers++
	}
	return total / time.Duration(max(timers, 1))
}

// NoteSummary repeats what epx has printed for a row.
func NoteSummary(row, summary string) {
	for line := range strings.Lines(summary) {
		Note("%s: %s", row, strings.TrimSpace(line))
	}
}
