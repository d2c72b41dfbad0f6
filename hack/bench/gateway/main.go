// Command gateway measures the CPU time and memory of egress-gateway, Squid, HAProxy and mitmproxy
// in one run, each in front of the same egress-proxy processes. It prints each figure as
// `bench <name> <value>` and exits with 1 if a bound is missed. It needs Linux.
//
// This process generates the load, and serves the site and the operator's API. The programs under
// test get no external tuning.
//
// Squid uses cache_peer round robin without a cache or a log, and HAProxy runs in TCP mode.
// Inspection is compared with Squid's ssl_bump and mitmproxy. All three sign with one P-256 CA,
// verify the site, speak HTTP/1.1, and have the site's certificate cached. The clients use TLS 1.3
// with X25519 and resume no session.
//
// Mirror is measured over HTTP/2. Each of 16 clients has one connection and one request at a time.
// The handshakes offer X25519MLKEM768, as browsers do. The times of distant transfers include
// opening the connection, and the client grants 10 MiB after its request, as curl 8 does.
//
// # Reading the results
//
// Four egress-proxy processes run on loopback, of which mitmproxy uses only one. A figure is the
// CPU time of the program under test, as the median of five rounds, or of fifteen for the tunnels
// and plain requests. New tunnels and plain requests come from 16 clients, bulk transfers use 4
// tunnels, and the memory of an idle tunnel is measured with 2,000 open. The CPU time of TLS to the
// gateway or to a proxy is not measured.
//
// Squid and mitmproxy tie one connection to the site to each client connection. A new connection
// therefore costs them a second handshake, while the gateway reuses its own connection.
//
// The ratios vary between machines. A small inspected GET takes 0.57 to 0.71 of Squid's time, and a
// GET of 100 KiB has taken up to 1.56 times as long with mirror as with inspect.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

var (
	rounds        = flag.Int("rounds", 5, "how often each workload runs for each program; the median counts")
	onlyInspected = flag.Bool("inspected", false, "measure only inspected traffic")
	onlyDistant   = flag.Bool("distant", false, "measure only the tunnels through a distant proxy")
	onlyMirrored  = flag.Bool("mirrored", false, "measure only HTTP/2 and mirrored connections")
	onlyRow       = flag.String("row", "", "measure only the row with this `name`")
)

func main() {
	if len(os.Args) > 2 && os.Args[1] == profiledRole {
		os.Exit(runProfiledGateway(os.Args[2], os.Args[3:]))
	}
	flag.Parse()
	harness.MainInSandbox(run)
}

// step is one measurement. It starts new programs in a sandbox of its own, because memory that an
// earlier workload has freed would hide growth.
type step struct {
	*world
	sandbox *harness.Sandbox
	f       harness.Figures
	// env has further variables for the inspecting programs.
	env []string
	// rounds is how often compare runs a workload.
	rounds int
}

func run(ctx context.Context, s *harness.Sandbox) error {
	rows, err := selectedRows()
	if err != nil {
		return err
	}
	w, err := newWorld(ctx, s)
	if err != nil {
		return err
	}

	f := harness.Figures{}
	var wanted []harness.Figure
	for _, r := range rows {
		for _, measure := range r.steps {
			if err := harness.InSandbox(func(s *harness.Sandbox) error { return measure(step{world: w, sandbox: s, f: f, rounds: *rounds}, ctx) }); err != nil {
				return err
			}
		}
		wanted = append(wanted, r.figures...)
	}

	return f.Report(wanted...)
}

type steps []func(step, context.Context) error

// target is the upper bound of a ratio. goal is 0 if the bound is already the value that the
// gateway should reach.
type target struct{ bound, goal float64 }

func (t target) figure(name, what string) harness.Figure {
	if t.goal == 0 {
		return harness.AtMost(name, t.bound, what)
	}
	return harness.AtMost(name, t.bound, what).WithGoal(t.goal)
}

// row is a part of the benchmark that can run alone.
type row struct {
	name    string
	steps   steps
	figures []harness.Figure
}

func selectedRows() ([]row, error) {
	distant := row{"distant", steps{step.distant}, distantFigures()}
	all := slices.Concat(uninspectedRows(), []row{distant}, inspectedRows(), mirroredRows())

	switch {
	case *onlyRow != "":
		var names []string
		for _, r := range all {
			if r.name == *onlyRow {
				return []row{r}, nil
			}
			names = append(names, r.name)
		}
		return nil, fmt.Errorf("there is no row %q; the rows are %s", *onlyRow, strings.Join(names, ", "))
	case *onlyDistant:
		return []row{distant}, nil
	case *onlyInspected:
		return inspectedRows(), nil
	case *onlyMirrored:
		return mirroredRows(), nil
	}
	return all, nil
}

func uninspectedRows() []row {
	plain := workloadRow("plain", target{bound: 0.62, goal: 0.5}, plainRequests)
	plain.steps = append(plain.steps, step.recent)
	plain.figures = append(plain.figures,
		harness.AtMost("gateway_recent_cpu_share", 0.05, "time to keep a recent request ÷ the gateway's CPU time for a plain request"))

	return []row{
		workloadRow("connect", target{bound: 1.1, goal: 0.7}, newTunnels),
		plain,
		workloadRow("bulk", target{bound: 0.4}, bulkTransfers),
		{"latency", steps{step.latency}, []harness.Figure{
			harness.Unbounded("gateway_added_p99_micros", "what the gateway adds to the 99th percentile of a new tunnel"),
		}},
		{"memory", steps{step.idle, step.sessions}, []harness.Figure{
			harness.AtMost("gateway_idle_tunnel_kib", 16, "resident memory per idle tunnel"),
			harness.Unbounded("squid_idle_tunnel_kib", "the same for Squid"),
			harness.Unbounded("haproxy_idle_tunnel_kib", "the same for HAProxy"),
			harness.Unbounded("gateway_20000_sessions_resident_mib", "resident memory with 20,000 sessions"),
		}},
		{"pick", steps{step.pick}, []harness.Figure{
			harness.Unbounded("gateway_pick_nanos", "time to admit a connection and pick one of 10 proxies"),
			harness.AtMost("gateway_pick_growth", 1.6, "the same with 10,000 proxies ÷ with 10").WithGoal(1.5),
		}},
	}
}

// workloadRow applies the target to the gateway's CPU time divided by Squid's.
func workloadRow(name string, t target, load uninspectedWorkload) row {
	r := row{name: name, steps: steps{func(s step, ctx context.Context) error { return s.cpu(ctx, name, load) }}}
	for _, program := range []string{"gateway", "squid", "haproxy"} {
		r.figures = append(r.figures, harness.Unbounded(program+"_"+name+"_cpu_micros", "CPU time per connection, request or MiB"))
	}
	r.figures = append(r.figures, t.figure("gateway_"+name+"_ratio_to_squid", "the gateway's CPU time ÷ Squid's"))
	return r
}

func (s step) cpu(ctx context.Context, row string, load uninspectedWorkload) error {
	programs, err := s.startAll(ctx)
	if err != nil {
		return err
	}

	s.rounds *= 3 // These ratios are close to their bounds, so their medians must vary less.
	all, err := s.compare(row, programs, func(p *program) (int, error) { return load(ctx, p.client) })
	for _, micros := range all {
		s.f.Add("gateway_"+row+"_ratio_to_squid", micros["gateway"]/micros["squid"])
	}
	return err
}

// compare records the CPU time per unit of a workload, and returns it by round and program. The
// programs run in turn within each round, so that a change in the machine's speed affects all of them.
func (s step) compare(workload string, programs []*program, run func(*program) (units int, err error)) (all []map[string]float64, err error) {
	for round := range s.rounds + 1 {
		micros := map[string]float64{}
		for _, p := range programs {
			before := p.CPUSeconds()
			units, err := run(p)
			if err != nil {
				return nil, fmt.Errorf("%s through %s: %w", workload, p.Name, err)
			}
			micros[p.Name] = (p.CPUSeconds() - before) * 1e6 / float64(units)
		}

		if round == 0 {
			continue // The first round warms up.
		}
		for name, value := range micros {
			s.f.Add(name+"_"+workload+"_cpu_micros", value)
		}
		all = append(all, micros)
	}
	return all, nil
}

// latency compares the time of one client's new tunnels through the gateway with that of tunnels
// straight to an upstream proxy. The two kinds alternate.
func (s step) latency(ctx context.Context) error {
	p, err := s.startGateway(ctx)
	if err != nil {
		return err
	}

	var took [2][]time.Duration
	for range 3000 {
		for i, c := range []client{p.client, {proxy: s.upstreams[0], site: s.site}} {
			began := time.Now()
			if err := c.fetchInTunnel(ctx, page); err != nil {
				return err
			}
			took[i] = append(took[i], time.Since(began))
		}
	}

	s.f.Add("gateway_added_p99_micros", float64((harness.P99(took[0]) - harness.P99(took[1])).Microseconds()))
	return nil
}

func (s step) idle(ctx context.Context) error {
	programs, err := s.startAll(ctx)
	if err != nil {
		return err
	}
	return s.measureIdle(ctx, "_idle_tunnel_kib", programs)
}

func (s step) measureIdle(ctx context.Context, figure string, programs []*program) error {
	const tunnels = 2000
	for _, p := range programs {
		before := p.ResidentKiB()
		if _, err := s.hold(ctx, p, tunnels); err != nil {
			return err
		}
		s.f.Add(p.Name+figure, (p.ResidentKiB()-before)/tunnels)
	}
	return nil
}

func (s step) sessions(ctx context.Context) error {
	const sessions = 20_000
	p, err := s.startGateway(ctx)
	if err != nil {
		return err
	}

	err = harness.Each(ctx, clients, clients, func(worker int) error {
		return p.client.fetchPlain(ctx, sessions/clients, func(i int) string {
			return harness.ProxyAuthorization(fmt.Sprintf("default,session=%032d", i*clients+worker), s.password)
		})
	})
	if live := s.ledger.Live(); err == nil && live != sessions {
		err = fmt.Errorf("the ledger has %d leases for %d sessions", live, sessions)
	}

	s.f.Add("gateway_20000_sessions_resident_mib", p.ResidentKiB()/1024)
	return err
}

func (s step) pick(ctx context.Context) error {
	return s.goBenchmark(ctx, "Pick", 2, func(nanos []float64) {
		s.f.Add("gateway_pick_nanos", nanos[0])
		s.f.Add("gateway_pick_growth", nanos[1]/nanos[0])
	})
}

// recent needs the CPU time of a plain request, which is the gateway's cheapest workload.
func (s step) recent(ctx context.Context) error {
	return s.goBenchmark(ctx, "Remember", 1, func(nanos []float64) {
		s.f.Add("gateway_recent_cpu_share", nanos[0]/1000/s.f.Median("gateway_plain_cpu_micros"))
	})
}

// goBenchmark runs a Go benchmark of package gateway, and calls record with the times of its cases
// in each round. The picker and the buffer of recent requests cannot be reached from outside
// without sockets.
func (s step) goBenchmark(ctx context.Context, name string, cases int, record func(nanos []float64)) error {
	binary := s.sandbox.File("gateway.test")
	if out, err := exec.CommandContext(ctx, "go", "test", "-vet=off", "-c", "-o", binary, "./internal/dataplane/gateway").CombinedOutput(); err != nil {
		return fmt.Errorf("go test -c: %w\n%s", err, out)
	}

	for range 3 * s.rounds {
		out, err := exec.CommandContext(ctx, binary, "-test.run=^$", "-test.bench="+name, "-test.benchtime=200000x", "-test.cpu=1").CombinedOutput()
		var nanos []float64
		for _, found := range regexp.MustCompile(`([\d.]+) ns/op`).FindAllStringSubmatch(string(out), -1) {
			value, _ := strconv.ParseFloat(found[1], 64)
			nanos = append(nanos, value)
		}
		if err != nil || len(nanos) != cases {
			return fmt.Errorf("the benchmark %s has failed:\n%s", name, out)
		}
		record(nanos)
	}
	return nil
}
