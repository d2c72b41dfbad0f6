// Command gateway measures the CPU time and memory of egress-gateway, Squid and HAProxy in one run, each in front of the same four
// egress-proxy processes. It prints each figure as `bench <name> <value>` and exits with 1 if a bound is missed. It needs Linux.
//
// This process generates the load and is the site and the operator's API. The programs under test get no tuning from outside.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
)

var rounds = flag.Int("rounds", 5, "how often each workload runs for each program; the median counts")

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// results prints figures and remembers the bounds that were missed.
type results struct{ missed []error }

func (r *results) print(name string, value float64) { fmt.Printf("bench %s %.4g\n", name, value) }

func (r *results) atMost(name string, value, bound float64) {
	if r.print(name, value); !(value > 0 && value <= bound) { // zero means that /proc could not be read
		r.missed = append(r.missed, fmt.Errorf("%s is %.4g, but must be above 0 and at most %g", name, value, bound))
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func run(ctx context.Context) error {
	w, err := newWorld(ctx)
	defer w.close()
	if err != nil {
		return err
	}
	var r results
	for _, step := range []func(context.Context, *world, *results) error{measureCPU, measureLatency, measureIdle, measureSessions, measurePick} {
		if err := step(ctx, w, &r); err != nil {
			return err
		}
	}
	return errors.Join(r.missed...)
}

// measureCPU runs the programs in turn within each round, so that a change in the machine's speed affects all of them.
func measureCPU(ctx context.Context, w *world, r *results) error {
	programs, err := w.startAll(ctx)
	defer stopAll(programs)
	if err != nil {
		return err
	}
	for _, load := range workloads {
		micros, ratios := make([][]float64, len(programs)), []float64(nil)
		for round := range *rounds + 1 {
			for i, p := range programs {
				before := p.cpu()
				units, err := load.run(ctx, p.client(w))
				if err != nil {
					return fmt.Errorf("%s through %s: %w", load.name, p.name, err)
				}
				if round > 0 { // the first round warms up
					micros[i] = append(micros[i], float64((p.cpu()-before).Microseconds())/float64(units))
				}
			}
			if round > 0 {
				ratios = append(ratios, micros[0][round-1]/micros[1][round-1])
			}
		}
		for i, p := range programs {
			r.print(p.name+"_"+load.name+"_cpu_micros", median(micros[i]))
		}
		r.atMost("gateway_"+load.name+"_ratio_to_squid", median(ratios), load.bound)
	}
	return nil
}

// measureLatency compares one client's new tunnels through the gateway with those straight to an upstream proxy.
func measureLatency(ctx context.Context, w *world, r *results) error {
	p, err := w.startGateway(ctx)
	defer p.stop()
	if err != nil {
		return err
	}
	p99, err := latencies(p.client(w), client{proxy: w.upstreams[0], site: w.site})
	if err == nil {
		r.print("gateway_added_p99_micros", p99[0]-p99[1])
	}
	return err
}

// measureIdle starts each program afresh, because memory that an earlier workload has freed would hide the growth.
func measureIdle(ctx context.Context, w *world, r *results) error {
	const tunnels = 2000
	programs, err := w.startAll(ctx)
	defer stopAll(programs)
	if err != nil {
		return err
	}
	for _, p := range programs {
		before := p.residentKiB()
		closeAll, err := p.client(w).openIdle(tunnels)
		each := (p.residentKiB() - before) / tunnels
		if closeAll(); err != nil {
			return fmt.Errorf("idle tunnels through %s: %w", p.name, err)
		}
		if p == programs[0] {
			r.atMost("gateway_idle_tunnel_kib", each, 16)
		} else {
			r.print(p.name+"_idle_tunnel_kib", each)
		}
	}
	return nil
}

func measureSessions(ctx context.Context, w *world, r *results) error {
	p, err := w.startGateway(ctx)
	defer p.stop()
	if err != nil {
		return err
	}
	const sessions = 20_000
	if err := p.client(w).useSessions(ctx, w.password, sessions); err != nil {
		return err
	}
	if live := w.ledger.Live(); live != sessions {
		return fmt.Errorf("the ledger has %d leases for %d sessions", live, sessions)
	}
	r.print("gateway_20000_sessions_resident_mib", p.residentKiB()/1024)
	return nil
}

// measurePick runs a Go benchmark, because the picker cannot be reached from outside without sockets.
func measurePick(ctx context.Context, w *world, r *results) error {
	binary := filepath.Join(w.dir, "gateway.test")
	if out, err := exec.CommandContext(ctx, "go", "test", "-vet=off", "-c", "-o", binary, "./internal/dataplane/gateway").CombinedOutput(); err != nil {
		return fmt.Errorf("go test -c: %w\n%s", err, out)
	}
	var nanos, ratios []float64
	for range 3 * *rounds {
		out, err := exec.CommandContext(ctx, binary, "-test.run=^$", "-test.bench=Pick", "-test.benchtime=200000x", "-test.cpu=1").CombinedOutput()
		found := regexp.MustCompile(`([\d.]+) ns/op`).FindAllStringSubmatch(string(out), -1)
		if err != nil || len(found) != 2 {
			return fmt.Errorf("the benchmark of picks failed:\n%s", out)
		}
		few, _ := strconv.ParseFloat(found[0][1], 64)
		many, _ := strconv.ParseFloat(found[1][1], 64)
		nanos, ratios = append(nanos, few), append(ratios, many/few)
	}
	r.print("gateway_pick_nanos", median(nanos))
	r.atMost("gateway_pick_growth", median(ratios), 1.5)
	return nil
}
