// Command fleet measures the operator with a large fleet: 10,000 Proxies, half of them External and half VMs of an emulated
// Compute Engine in 20 projects, one of which never answers. The real control plane, the shipped binaries; every Proxy is probed
// through a real egress-proxy at a loopback address of its own. Meanwhile metrics are scraped, proxies listed, orphans looked
// for, and 200 leases granted a second.
//
//	go run ./hack/bench/fleet [-n 10000] [-starts 3] [-settle 12m] [-idle 2m] [-v] [-profile FILE]
//
// It prints `bench <name> <value>` for each figure and ends with 1 when a figure is out of its bounds or the fleet does not
// come up. It takes about 40 minutes on two cores. docs/operations/capacity.md says what the figures mean.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	ctrl "sigs.k8s.io/controller-runtime"
)

// fullFleet is the size that the bounds are about.
const fullFleet = 10_000

// settleTime outlasts two things that take ten minutes: ended leases pile up for the cooldown window, and a latency that was measured
// while the machine was busy is corrected after ten times --min-report-interval, within the next few probes.
const settleTime = 12 * time.Minute

// options are the flags.
type options struct {
	n, starts    int
	settle, idle time.Duration
	verbose      bool
	profile      string
}

func main() {
	var o options
	flag.IntVar(&o.n, "n", fullFleet, "Proxies, a multiple of 40")
	flag.IntVar(&o.starts, "starts", 3, "how often a new fleet is brought up, at least 2; the last one lives on")
	flag.DurationVar(&o.settle, "settle", settleTime, "how long the fleet is left to settle once it is Ready")
	flag.DurationVar(&o.idle, "idle", 2*time.Minute, "how long it is watched after that")
	flag.BoolVar(&o.verbose, "v", false, "show the operator's log")
	flag.StringVar(&o.profile, "profile", "", "write profiles of the operator's heap to FILE.ready and FILE.idle, and run it outside of a cgroup")
	flag.Parse()
	ctrl.SetLogger(logr.Discard())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

var errOutOfBounds = errors.New("a figure is out of its bounds")

func run(ctx context.Context, o options) (err error) {
	if o.n <= 0 || o.n%(2*projects) != 0 {
		return fmt.Errorf("-n=%d: want a multiple of %d", o.n, 2*projects)
	}
	if o.idle <= 0 {
		return fmt.Errorf("-idle=%s: want more than 0", o.idle)
	}
	if o.starts < 2 {
		return fmt.Errorf("-starts=%d: want at least 2", o.starts)
	}
	dir, err := os.MkdirTemp("", "fleet-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if err := build(ctx, dir); err != nil {
		return err
	}
	f, err := measure(ctx, dir, o)
	if err != nil {
		return err
	}
	if !f.print(o.n) {
		return errOutOfBounds
	}
	return nil
}

func note(format string, args ...any) {
	fmt.Fprintf(os.Stderr, "# %s: %s\n", time.Now().Format(time.TimeOnly), fmt.Sprintf(format, args...))
}

func wait(ctx context.Context, d time.Duration) error {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-timer.C:
		return nil
	}
}
