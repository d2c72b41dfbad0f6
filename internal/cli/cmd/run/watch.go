package run

import (
	"cmp"
	"context"
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/monitor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/summary"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// watch follows the command of a run that has a summary.
type watch struct {
	monitor monitor.Monitor
	// signaled is when the command was last told to stop, or nil.
	signaled atomic.Pointer[time.Time]
	// interruption is the first SIGINT or SIGTERM that this process has got, or 0. It is set once
	// the watch has stopped.
	interruption syscall.Signal
	losses       *losses.Ledger
	// orders has the signals with which the command is stopped.
	orders chan os.Signal
	gaveUp atomic.Bool
	// budgetSpent says that --budget is spent. It is set once the command has ended.
	budgetSpent bool
	// rejected has a value if a shared gateway has rejected some credentials since the last check.
	rejected chan struct{}
	// revoked says that the gateway no longer accepts the run's own credentials.
	revoked atomic.Bool
	// isCaught says that the command's direct connections are caught.
	isCaught atomic.Bool
	// processes is set once the command has ended.
	processes supervisor.Result
}

func newWatch() *watch {
	return &watch{orders: make(chan os.Signal), losses: losses.NewLedger(), rejected: make(chan struct{}, 1)}
}

func (w *watch) noteRejection() {
	select {
	case w.rejected <- struct{}{}:
	default:
	}
}

// noteStop says that the command's processes are being told to stop. w can be nil.
func (w *watch) noteStop() {
	if w != nil {
		w.signaled.Store(new(time.Now()))
	}
}

// summarizeProcesses adds what has escaped the gateway to the summary.
func (w *watch) summarizeProcesses(notes io.Writer, d *summary.Document) {
	d.Incomplete = w.processes.CutShort != ""
	d.DirectConnections, d.UncaughtProcesses = w.processes.Direct, w.processes.Hidden
	describeProcesses(notes, w.processes)
	if len(d.UncaughtProcesses) > 0 {
		d.AddMessages(output.Printable(supervisor.DescribeHidden(d.UncaughtProcesses), ""))
	}
}

// source is where a watch learns about the gateway.
type source struct {
	api   *client.Client
	scope scope
	// advice says how the user changes the gateway's Sites.
	advice diagnosis.Installation
	// countProxies is as in monitor.Options.
	countProxies func() (all, working, unchecked int)
	// missingCountries is as in monitor.Options.
	missingCountries func() map[string]int
}

// stopping begins only once the command has the signal, because a crawler would otherwise spend its
// retries on the failing requests.
func (w *watch) stopping() bool {
	signaled := w.signaled.Load()
	if signaled == nil {
		return false
	}
	age := time.Since(*signaled)
	return age > 2*child.RepeatWindow && age < runapi.StoppingTime
}

// start watches until stop is called, whatever becomes of ctx.
func (w *watch) start(ctx context.Context, o *Options, in *factory.Installation, from source) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	child.SurviveClosedPipes()
	stopNoting := w.noteSignals()
	progress := func() losses.Progress {
		p, state := w.losses.Progress(), from.scope.State()
		p.Waiting = state.Waiting
		p.Receiving = state.Receiving
		return p
	}
	stopMonitor := w.monitor.Start(ctx, monitor.Options{
		Inspected:        o.route.Inspected(),
		Forwarded:        o.forward,
		Quiet:            o.quiet || o.printsDocument(),
		CountProxies:     from.countProxies,
		MissingCountries: from.missingCountries,
		State:            from.scope.State,
		IsCaught:         w.isCaught.Load,
		WasSignaled:      func() bool { return w.signaled.Load() != nil },
		WorkingProxies:   func(ctx context.Context) int { return countWorking(ctx, from.api, o.route.Attributes) },
		IsPaced: func(ctx context.Context) bool {
			return slices.ContainsFunc(activityIn(ctx, from.scope, from.api), func(row client.ActivityRow) bool {
				return len(row.Pacing)+len(row.Waiting) > 0
			})
		},
		WhyWaiting: func(ctx context.Context) string {
			return diagnosis.WhyWaiting(activityIn(ctx, from.scope, from.api), in.Shorten)
		},
		NeedsSession: func(ctx context.Context) string {
			status, _ := from.api.SiteStatus(ctx) // The summary asks again.
			return diagnosis.NeedsSession(findingsIn(from.scope, status.Findings))
		},
		Obstacles: func(ctx context.Context) monitor.Obstacles {
			return monitor.ObstaclesOf(activityIn(ctx, from.scope, from.api))
		},
		GiveUp: monitor.GiveUp{After: o.unattended.giveUpAfter, Progress: progress, Stop: func() { go w.giveUp(ctx) }},
		Say:    o.say,
	})

	return func() {
		cancel()
		stopMonitor()
		stopNoting()
	}
}

// countWorking counts the healthy proxies that match selector, as far as the API lists them.
func countWorking(ctx context.Context, c *client.Client, selector map[string]string) (working int) {
	for _, err := range c.Proxies(ctx, client.ListOptions{Selector: selector, Healthy: new(true)}) {
		if err == nil {
			working++
		}
	}
	return working
}

func (w *watch) giveUp(ctx context.Context) {
	w.stopCommand(ctx, func() { w.gaveUp.Store(true) })
}

// stopCommand ends the command with SIGTERM, and kills it if it has not ended after
// runapi.StoppingTime. It calls sending before each signal, and returns early when ctx ends.
func (w *watch) stopCommand(ctx context.Context, sending func()) {
	send := func(s os.Signal) {
		sending()
		select {
		case <-ctx.Done():
		case w.orders <- s:
		}
	}

	// Many crawlers lose their output on a second signal.
	signaled := w.signaled.Load()
	isStopping := signaled != nil && time.Since(*signaled) < runapi.StoppingTime
	if !isStopping && w.signaled.CompareAndSwap(signaled, new(time.Now())) {
		send(syscall.SIGTERM)
	}

	select {
	case <-ctx.Done():
	case <-time.After(runapi.StoppingTime):
		send(os.Kill)
	}
}

// noteSignals notes each signal that arrives before stop is called. A command can end on a signal to
// its process group before this process has handled that.
func (w *watch) noteSignals() (stop func()) {
	signals := make(chan os.Signal, 1)
	child.Notify(signals, os.Interrupt, syscall.SIGTERM)
	var noting sync.WaitGroup
	noting.Go(func() {
		for s := range signals {
			w.noteStop()
			number, _ := s.(syscall.Signal)
			w.interruption = cmp.Or(w.interruption, number)
		}
	})

	return func() {
		signal.Stop(signals)
		close(signals)
		noting.Wait()
	}
}
