// Command fleet measures the shipped operator and gateways with a large fleet, against a real API
// server and Valkey. Half of the Proxies are VMs of pools on an emulated Compute Engine, and half
// are imported.
//
//	go run ./hack/bench/fleet [-n 2000] [-settle 30s] [-idle 1m] [-v] [-profile FILE]
//
// It prints `bench <name> <value>` for each figure, and exits with 1 if a figure exceeds its bound or
// the fleet does not work. Only figures that do not depend on the speed of the machine have a bound.
//
// FLEET sets the size for make bench-fleet. The workload grows with it, and for FLEET=10000 it is:
//
//   - 5,000 emulated Compute Engine VMs in 20 pools and projects, one of which never responds, and
//     5,000 imported proxies with 1,000 Secrets.
//   - One HTTPS probe per proxy every 30 s, and a metrics scrape every 15 s.
//   - 20,000 lasting leases and 10,000 cooldowns in Redis 7.0, plus 200 short leases and 10 bans
//     per second.
//   - Two gateways with 100 new tunnels per second and 1,000 open ones.
//
// # The figures
//
// The operator runs without a memory limit, first with the whole fleet and then with a tenth of it.
//
//   - The writes per Proxy are those of Proxies, pools and Events in the API server's audit log.
//     They include rejected writes, but not corrections of a latency.
//   - The growth of the heap is the live heap per Proxy beyond that of an empty operator, divided
//     by the same figure for the small fleet.
//   - The growth of CPU use is the cores per Proxy once the fleet has settled, divided by the same
//     figure for the small fleet.
//   - The idle writes are counted once the fleet has settled, without corrections of a latency and
//     without heartbeats.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"time"

	"github.com/go-logr/logr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// options are the flags.
type options struct {
	n            int
	settle, idle time.Duration
	verbose      bool
	profile      string
}

func main() {
	var o options
	// The global flag set holds the flags of the Kubernetes libraries, which mean nothing here.
	flags := flag.NewFlagSet("bench-fleet", flag.ExitOnError)
	flags.IntVar(&o.n, "n", 2000, "the number of Proxies, which make sets from FLEET")
	flags.DurationVar(&o.settle, "settle", 30*time.Second, "how long the fleet settles once it is Ready; ended leases pile up for ten minutes")
	flags.DurationVar(&o.idle, "idle", time.Minute, "how long it is watched after that")
	flags.BoolVar(&o.verbose, "v", false, "show the logs of the programs")
	flags.StringVar(&o.profile, "profile", "", "write heap and CPU profiles of the operator to files whose names start with `FILE`")
	_ = flags.Parse(os.Args[1:]) // It exits on an error.

	ctrl.SetLogger(logr.Discard())
	harness.Main(o.run)
}

func (o options) run(ctx context.Context) error {
	// A tenth of the fleet must also divide into two halves and their projects.
	const step = 10 * 2 * projects
	if o.n <= 0 || o.n%step != 0 {
		return fmt.Errorf("-n (FLEET) is %d, and must be a positive multiple of %d", o.n, step)
	}
	if o.idle <= 0 {
		return errors.New("-idle must be more than 0")
	}

	return harness.InSandbox(func(programs *harness.Sandbox) error {
		if err := programs.Build(ctx, "./cmd/..."); err != nil {
			return err
		}

		whole, err := measure(ctx, o, programs)
		if err != nil {
			return err
		}

		small := o
		small.n, small.settle = o.n/10, min(o.settle, time.Minute)
		tenth, err := measure(ctx, small, programs)
		if err != nil {
			return err
		}

		compare(whole, tenth)
		return whole.Report(figuresOf(o.n)...)
	})
}
