package run

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/child"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmd/run/monitor"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// stoppingTime is for how long a command counts as stopping after a signal. It ends, because an interpreter or a shell survives Ctrl-C.
const stoppingTime = 2 * time.Minute

// watch follows the command of an embedded gateway.
type watch struct {
	monitor monitor.Monitor
	// signaled is when the command was last told to stop, or nil.
	signaled atomic.Pointer[time.Time]
	// losses is nil unless a flag needs it.
	losses *losses.Ledger
	// orders has the signals with which the command is given up.
	orders chan os.Signal
	gaveUp atomic.Bool
}

func newWatch(o *Options) *watch {
	w := &watch{orders: make(chan os.Signal)}
	if o.tracksLosses() {
		w.losses = losses.NewLedger()
	}
	return w
}

func (w *watch) hooks() egressgateway.Hooks {
	return egressgateway.Hooks{OnEvent: w.monitor.Observe, ClientStopping: w.stopping, Losses: w.losses}
}

// stopping begins only once the command has the signal, because a crawler would otherwise spend its retries on the failing requests.
func (w *watch) stopping() bool {
	signaled := w.signaled.Load()
	if signaled == nil {
		return false
	}
	age := time.Since(*signaled)
	return age > 2*child.RepeatWindow && age < stoppingTime
}

// start watches until stop is called, whatever becomes of ctx.
func (w *watch) start(ctx context.Context, o *Options, in *factory.Installation, instance *embedded.Instance) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	child.SurviveClosedPipes()
	go w.noteSignals(ctx)
	stopMonitor := w.monitor.Start(ctx, monitor.Options{
		Inspected:    o.route.Inspected(),
		Forwarded:    o.forward,
		Quiet:        o.quiet || o.printsDocument(),
		CountProxies: func() (all, working, unchecked int) { return instance.CountProxies(o.route.Attributes) },
		WhyWaiting: func(ctx context.Context) string {
			activity, _ := instance.Client.Activity(ctx, client.ActivityQuery{}) // Without it, the line only counts the requests.
			return diagnosis.WhyWaiting(activity.Rows, in.Shorten)
		},
		NeedsSession: func(ctx context.Context) string {
			status, _ := instance.Client.SiteStatus(ctx) // The summary asks again.
			return diagnosis.NeedsSession(status.Findings)
		},
		Obstacles: func(ctx context.Context) monitor.Obstacles {
			activity, _ := instance.Client.Activity(ctx, client.ActivityQuery{}) // The next poll asks again.
			return monitor.ObstaclesOf(activity.Rows)
		},
		GiveUp: monitor.GiveUp{After: o.job.giveUpAfter, Progress: w.losses.Progress, Stop: func() { go w.giveUp(ctx) }},
		Say:    func(line string) { fmt.Fprintln(o.Notes, "epx:", output.Printable(line, "")) },
	})
	stopOutages := instance.ReportOutages(ctx, o.route.Attributes)
	return func() {
		cancel()
		stopOutages()
		stopMonitor()
	}
}

// giveUp ends the command with SIGTERM, and kills it if it has not ended after stoppingTime. It returns early when ctx ends.
func (w *watch) giveUp(ctx context.Context) {
	send := func(s os.Signal) {
		w.gaveUp.Store(true)
		select {
		case <-ctx.Done():
		case w.orders <- s:
		}
	}
	// Many crawlers lose their output on a second signal.
	if signaled := w.signaled.Load(); signaled == nil || time.Since(*signaled) >= stoppingTime {
		w.signaled.Store(new(time.Now()))
		send(syscall.SIGTERM)
	}
	select {
	case <-ctx.Done():
	case <-time.After(stoppingTime):
		send(os.Kill)
	}
}

func (w *watch) noteSignals(ctx context.Context) {
	signals := make(chan os.Signal, 1)
	child.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	for {
		select {
		case <-ctx.Done():
			return
		case <-signals:
			w.signaled.Store(new(time.Now()))
		}
	}
}
