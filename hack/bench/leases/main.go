// Command leases measures what leases and lists cost, against a reference and against themselves in a larger fleet. It
// prints `bench <name> <value>` for each figure, the median of its runs, and says on standard error what it means and how
// far the runs were apart.
//
// It runs itself in other roles: a server with the API, its metrics and its leadership check, a server with the frozen reference (reference.go), both with the
// same fleet and the same changes of verdicts, a load generator, a server with short time limits and a process of bad
// clients for it, and two processes that acquire without HTTP. The runs take turns, so that whatever else the machine does
// bears on both sides of a ratio; each ratio is of one run.
//
// It also compares servers with each lease store to one without (stores.go), which needs valkey-server or redis-server.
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
	case "api", "reference", "besieged":
		return serve(ctx, args[0], args[1])
	case "load":
		return generate(ctx)
	case "bad":
		return besiege(ctx)
	case "growth":
		n, err := strconv.Atoi(args[1])
		if err != nil {
			return err
		}
		return grow(ctx, n)
	}
	f := harness.Figures{}
	for _, measure := range []func(context.Context, harness.Figures) error{measureServers, measureBad, measureGrowth, measureStores} {
		if err := measure(ctx, f); err != nil {
			return err
		}
	}
	return f.Report(figures()...)
}

// start starts a role that has nothing to tell when it is ready.
func start(ctx context.Context, args ...string) (*harness.Role, error) {
	return harness.StartRole(ctx, &harness.Nothing{}, args...)
}
