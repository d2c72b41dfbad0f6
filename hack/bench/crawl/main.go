// Command crawl measures how many pages a crawler without retries or reports gets from HTTPS sites
// that block it, with inspection and with plain round-robin tunnels. It prints each figure as
// `bench <name> <value>` and exits with 1 if a bound is missed. It needs Linux.
//
// This process simulates the sites, the vendors and the crawlers, and one epx up runs everything
// else. The crawls run concurrently, each with its own site and exits. That does not distort the
// results, because the bounds are counts and ratios.
//
// All crawls are recorded, so that they do equal work, and package audit checks those with inspection.
//
// The row "tiers" compares the gateway with models of two algorithms, not with real products: the
// scores in proxy_configuration.py of crawlee-python 8ea5bde7, and a waterfall that retries each
// blocked request through the vendor. Both models send the same requests one at a time, and try
// each at most twice.
//
// The modes "limits" and "sites" measure pacing. The mode "limits" reports the worse of two inspected
// crawls: in one the principals share both gateways, and in the other each principal has its own.
// Separate runs measure autoscaling, and compare two idle minutes with and without 10,000 Sites.
//
// # The workloads
//
// Most rows crawl 1,000 pages of the demo's sites through a mock vendor or a pool of five, or of
// eight at a site that sends 429. The counts include control requests, and the rates include the
// time that it takes to learn the limit.
//
// The row "tiers" crawls ten sites, each with 500 pages of 30 kB, through a pool of five and a
// vendor. Three sites block the pool, so 1,500 pages need the vendor. Two others forbid robots.txt
// to everyone.
//
// In the mode "limits", two principals with 64 and 4 clients crawl a Site whose total rate is 20
// requests a second. The operator is stopped for 60 seconds, and later a gateway is killed. The run
// for autoscaling has a pool of 1 to 6 members, in which requests wait for 20 seconds. The pool
// should grow under a rate of 5 a second for each exit, but not under the same rate in total.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// mode is one way to run the benchmark.
type mode struct {
	measure func(context.Context, *harness.Sandbox) error
	// longest is the time limit of the mode, not counting the build of the programs.
	longest time.Duration
}

func modes() map[string]mode {
	return map[string]mode{"rows": {measureRows, 5 * time.Minute}, "limits": {measureLimits, 5 * time.Minute}, "sites": {measureSites, 15 * time.Minute}}
}

var (
	only     = flag.String("row", "", "run only the rows with these comma-separated `names`")
	modeName = flag.String("mode", "rows", "what to measure: rows, limits (a stated rate under faults, and autoscaling) or sites (the cost of idle Sites)")
)

func main() {
	flag.Parse()
	log.SetLogger(logr.Discard())
	harness.MainInSandbox(run)
}

func run(ctx context.Context, s *harness.Sandbox) error {
	m, known := modes()[*modeName]
	if !known {
		return fmt.Errorf("-mode: there is no mode %q", *modeName)
	}

	harness.Note("building the programs")
	if err := s.Build(ctx, "./cmd/..."); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, m.longest, errors.New("the benchmark has taken too long"))
	defer cancel()
	return errors.Join(m.measure(ctx, s), context.Cause(ctx))
}

func measureRows(ctx context.Context, s *harness.Sandbox) error {
	chosen, err := harness.SelectRows(rows(), func(r row) string { return r.name }, "blocks", *only)
	if err != nil {
		return err
	}

	crawls, err := newCrawls(ctx, s, chosen, true, false)
	if err != nil {
		return err
	}
	metrics, err := s.Address()
	if err != nil {
		return err
	}
	system, err := startSystem(ctx, s, crawls, "--metrics-listen="+metrics)
	if err != nil {
		return err
	}

	outcomes := make([]outcome, len(crawls))
	crawlAll := func(which func(*crawl) bool) error {
		return harness.Each(ctx, len(crawls), len(crawls), func(i int) (err error) {
			if which(crawls[i]) {
				outcomes[i], err = crawls[i].run(ctx, system)
			}
			return err
		})
	}

	harness.Note("crawling")
	if err := crawlAll(func(c *crawl) bool { return c.rate == 0 }); err != nil {
		return err
	}
	if err := system.startSecondGateway(ctx); err != nil {
		return err
	}
	if err := crawlAll(func(c *crawl) bool { return c.rate > 0 }); err != nil {
		return err
	}

	return errors.Join(report(crawls, outcomes), auditCrawls(ctx, crawls, metrics, system.second.status))
}

// report prints the figures of all crawls. Only those with inspection have bounds.
func report(crawls []*crawl, outcomes []outcome) (missed error) {
	for i, c := range crawls {
		for _, m := range c.measures {
			name := c.name() + "_" + m.name
			figure := harness.Unbounded(name, m.what)
			if c.inspect && m.bound != nil {
				figure = m.bound(name, m.limit, m.what)
			}
			missed = errors.Join(missed, figure.Report(m.of(outcomes[i])))
		}
		if c.tiers && !c.inspect {
			missed = errors.Join(missed, reportPeers())
		}
	}
	return missed
}
