// Command fleet measures the shipped operator and gateways with a large fleet, against a real API server and Valkey. Half of the
// Proxies are VMs of pools on an emulated Compute Engine, and half are imported. docs/operations/capacity.md describes the load.
//
//	go run ./hack/bench/fleet [-n 10000] [-tenth=false] [-starts 3] [-settle 12m] [-idle 2m] [-v] [-profile FILE]
//
// It prints `bench <name> <value>` for each figure, and exits with 1 if a figure exceeds its limit or the fleet does not come up.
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

// These are the sizes that the limits are about. A small fleet must fit the default memory limit of the manifests.
const fullFleet, smallFleet = 10_000, 1_000

// settleTime outlasts two things that take ten minutes: ended leases pile up for the cooldown window, and a latency that was measured
// while the machine was busy is corrected after ten times --min-report-interval, within the next few probes.
const settleTime = 12 * time.Minute

// options are the flags.
type options struct {
	n, starts      int
	settle, idle   time.Duration
	tenth, verbose bool
	profile        string
	// programs is the directory of the built programs.
	programs string
}

func main() {
	var o options
	// The global flag set holds the flags of the Kubernetes libraries, which mean nothing here.
	flags := flag.NewFlagSet("bench-fleet", flag.ExitOnError)
	flags.IntVar(&o.n, "n", fullFleet, "the number of Proxies, which make sets from FLEET")
	flags.BoolVar(&o.tenth, "tenth", true, "also measure a tenth of the fleet, and compare the two")
	flags.IntVar(&o.starts, "starts", 3, "how often a new fleet is brought up; the last one keeps running, and the ready ratio needs two")
	flags.DurationVar(&o.settle, "settle", settleTime, "how long the fleet settles once it is Ready")
	flags.DurationVar(&o.idle, "idle", 2*time.Minute, "how long it is watched after that")
	flags.BoolVar(&o.verbose, "v", false, "show the logs of the programs")
	flags.StringVar(&o.profile, "profile", "", "write heap and CPU profiles of the operator to files whose names start with `FILE`")
	_ = flags.Parse(os.Args[1:]) // It exits on an error.
	ctrl.SetLogger(logr.Discard())
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "fleet:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) (err error) {
	step := 2 * projects
	if o.tenth {
		step *= 10
	}
	if o.n <= 0 || o.n%step != 0 {
		return fmt.Errorf("-n (FLEET) is %d, and must be a positive multiple of %d", o.n, step)
	}
	if o.idle <= 0 || o.starts <= 0 {
		return errors.New("-idle and -starts must be more than 0")
	}
	if o.programs, err = os.MkdirTemp("", "fleet-"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(o.programs)) }()
	if err := build(ctx, o.programs); err != nil {
		return err
	}
	whole, err := measure(ctx, o)
	if err != nil {
		return err
	}
	missed := whole.judge(fleetBounds(), o.n)
	if !o.tenth {
		return missed
	}
	small := o
	small.n, small.settle, small.idle = o.n/10, min(o.settle, time.Minute), min(o.idle, time.Minute)
	tenth, err := measure(ctx, small)
	if err != nil {
		return errors.Join(missed, err)
	}
	empty, err := measureEmpty(ctx, small)
	if err != nil {
		return errors.Join(missed, err)
	}
	return errors.Join(missed, tenth.judge(fleetBounds(), small.n), growth(empty, tenth, whole).judge(growthBounds(), o.n))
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
