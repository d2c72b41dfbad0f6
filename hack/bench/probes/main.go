// Command probes measures what probing costs, against a reference and against itself with more targets, and how late
// probes of live targets begin while others are dead. It prints `bench <name> <value>` for each figure and says on
// standard error what it means. Figures are medians of runs, and each ratio is of one run; lateness is a 99th percentile
// of thousands of probes and is measured once, as it takes its minutes whatever the machine.
//
// It runs itself in other roles: an https origin, a forward proxy (internal/dataplane/forwardproxy) that answers on every address
// of 127.0.0.0/8 and of which a part goes dark when told, one process that probes through it with internal/health and
// one with the frozen reference (reference.go), an engine whose probes do nothing, engines under a clock that the
// benchmark moves, and one that probes a fleet for real. All of them keep to two cores' worth of threads.
//
// It exits with 1 when a figure could not be measured or misses its bound. BENCH_FULL=1 measures three times as long, and
// BENCH_PROFILE=path writes a CPU profile of each role.
package main

import (
	"context"
	"os"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

func main() { harness.Main(play) }

// play is the process in the role that its arguments name.
func play(ctx context.Context) error {
	args := append(os.Args[1:], "", "")
	switch args[0] {
	case "origin":
		return serveOrigin(ctx)
	case "proxy":
		return serveProxies(ctx, args[1])
	case roleProber, roleReference:
		return probeInRounds(ctx, args[0], args[1])
	case "idle":
		return probeNothing(ctx)
	case "growth":
		n, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		return grow(ctx, n)
	case "live":
		return probeFleet(ctx, args[1])
	}
	return measure(ctx)
}

// measure measures everything and prints it.
func measure(ctx context.Context) error {
	if err := os.Setenv("GOMAXPROCS", "2"); err != nil { // for the roles
		return err
	}
	f := harness.Figures{}
	s, err := startSite(ctx)
	if err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { return measureCPU(ctx, s, f) },
		func() error { return measureGrowth(ctx, f) },
		func() error { return measureLateness(ctx, s, f) },
		s.end,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return f.Report(figures()...)
}
