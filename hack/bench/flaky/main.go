// Command flaky crawls through slow, flaky and rotating proxies with epx run, beside a peer that has no gateway. It prints each figure as
// "bench <name> <value>" and exits with 1 if a bound is missed. Lost pages and the summaries of epx go to standard error. It needs Linux.
// With -family crawlers, the proxies are reliable and the crawlers differ: they visit many hosts, have a short timeout or fetch one page.
//
// This process is the sites, the proxies and the clients. The gateway and its peer each get their own site and proxies from the same seed,
// and crawl at the same time, so that both meet the same load on the CPU. The seed fixes the pages, the exits and each exit's sequence of
// faults, but not which request meets a fault.
//
// Both crawls are recorded, so that they do equal work, and package audit checks the one through the gateway.
package main

import (
	"context"
	"errors"
	"flag"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// stagger separates the starts of two rows, because a start takes the most CPU time.
const stagger = 2 * time.Second

var (
	family  = flag.String("family", "flaky", "the rows to choose from: flaky or crawlers")
	python  = flag.String("python", "python3", "the Python program that has Scrapy")
	only    = flag.String("row", "", "run only the rows with these comma-separated names")
	seed    = flag.Uint64("seed", 0, "the seed of the pages, the exits and their faults")
	program = flag.String("epx", "", "the path of an epx to measure, instead of building one")
)

// epx is the program that all rows measure.
var epx harness.Epx

func main() {
	flag.Parse()
	harness.MainInSandbox(run)
}

func run(ctx context.Context, s *harness.Sandbox) error {
	rows, known := map[string][]row{"flaky": flakyRows(), "crawlers": crawlerRows()}[*family]
	if !known {
		return errors.New("-family must be flaky or crawlers")
	}
	chosen, err := harness.SelectRows(rows, func(r row) string { return r.name }, *family, *only)
	if err != nil {
		return err
	}
	if epx, err = harness.FindEpx(ctx, s, *program); err != nil {
		return err
	}
	var pairs []harness.Pair
	for _, r := range chosen {
		pairs = append(pairs, r.pair())
	}
	return harness.RunPairs(ctx, stagger, pairs)
}
