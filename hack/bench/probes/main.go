// Command probes measures the cost of health probes. It compares that cost with a reference
// implementation, and between fleet sizes. It also measures how late the probes of live proxies
// start while other proxies are dead.
//
// It prints each figure as `bench <name> <value>` and explains it on standard error. Figures are
// medians of several runs, and both sides of a ratio come from the same run. Lateness is the 99th
// percentile of thousands of probes. It is measured only once, because that takes minutes on any
// machine.
//
// The command starts copies of itself in these roles, each with a GOMAXPROCS of at most 2:
//
//   - An HTTPS origin.
//   - A forward proxy (internal/dataplane/forwardproxy) on all of 127.0.0.0/8, which can be told to
//     stop responding on some addresses.
//   - Two probers that use this proxy: internal/engine/health, and the frozen reference
//     (reference.go).
//   - A health engine whose probes do nothing, engines on a fake clock, and an engine that sends
//     real probes to a fleet.
//
// It exits with 1 when a figure could not be measured or misses its bound. BENCH_FULL=1 measures
// three times as long, and BENCH_PROFILE=path writes a CPU profile of each role.
package main

import (
	"context"
	"os"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

func main() { harness.Main(runRole) }

// runRole runs this process in the role that its arguments name. Without a role, it runs the benchmark.
func runRole(ctx context.Context) error {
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
		return runGrowthRole(ctx, n)
	case "live":
		return probeFleet(ctx, args[1])
	}
	return measure(ctx)
}

// measure measures everything and prints it.
func measure(ctx context.Context) error {
	if err := os.Setenv("GOMAXPROCS", "2"); err != nil { // The roles inherit it.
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
