// Command leases measures the cost of lease and list requests. It compares that cost with a
// reference implementation, and between fleet sizes. It prints each figure, the median of several
// runs, as `bench <name> <value>`. The figure's meaning and the spread of the runs go to standard
// error.
//
// The command starts copies of itself in these roles:
//
//   - A server with the real API, including its metrics and leadership check.
//   - A server with the frozen reference (reference.go), which gets the same fleet and the same
//     health changes.
//   - A load generator.
//   - A server with two APIs that have short timeouts, and a process of misbehaving clients for one
//     of them.
//   - Two processes that acquire leases without HTTP.
//
// The two sides of a ratio are measured alternately or at the same time, so that other load on the
// machine affects both.
//
// It also compares a server that has no lease store with a server for each store (stores.go). That
// needs valkey-server or redis-server.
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
	case "besieged":
		return servePair(ctx)
	case "api", "reference":
		return serve(ctx, args[0], args[1])
	case "load":
		return generate(ctx)
	case "bad":
		return runBadClients(ctx)
	case "growth":
		n, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		return runGrowthRole(ctx, n)
	}

	f := harness.Figures{}
	for _, measure := range []func(context.Context, harness.Figures) error{measureServers, measureBad, measureGrowth, measureStores} {
		if err := measure(ctx, f); err != nil {
			return err
		}
	}
	return f.Report(figures()...)
}

// start starts a role that sends no data when it is ready.
func start(ctx context.Context, args ...string) (*harness.Role, error) {
	return harness.StartRole(ctx, &harness.Nothing{}, args...)
}
