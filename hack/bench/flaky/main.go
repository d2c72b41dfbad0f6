// Command flaky crawls through slow, flaky and rotating proxies with epx run, and compares that
// with a peer that has no gateway. It prints each figure as "bench <name> <value>" and exits with 1
// if a bound is missed. Lost pages and the summaries of epx go to standard error. It needs Linux.
// With -family crawlers, the proxies are reliable and the crawlers differ: they visit many hosts,
// have a short timeout or fetch one page.
//
// This process runs the sites, the proxies and the clients. The gateway and its peer each get their
// own site and proxies from the same seed, and crawl at the same time, so that both run under the
// same CPU load. The seed fixes the pages, the exits and each exit's sequence of faults, but not
// which request meets a fault.
//
// Both crawls are recorded, so that they do equal work, and package audit checks the one through
// the gateway.
//
// # Flaky proxies
//
// The client fetches 1,200 pages of a healthy site with a timeout of 30 seconds and no retries, and
// compares every body with the original. The proxies are the mocks of package flakyproxy, and no
// real proxy was measured. The peer is the loop of package retryloop, which gets the list without
// its dead entries. The time of a page includes all its tries.
//
// # Other crawlers
//
//   - broad fetches three URLs from each host for two minutes, with 32 connections and a timeout of
//     180 seconds. The median round trip is 250 ms.
//   - broad_scrapy crawls the same hosts for 90 seconds with Scrapy and the settings of its guide
//     to broad crawls. The median round trip is 1,200 ms, and the row fails if Scrapy is short of
//     CPU time. Scrapy does not verify certificates, so without the gateway it also gets the pages
//     behind expired ones. The published figure is for the default seed.
//   - broad_memory fetches one URL from each of 20,000 hosts, with 256 connections and a timeout of
//     10 seconds. The median round trip is 20 ms.
//   - short_timeout has 64 connections, a timeout of 10 seconds and two retries, at a site that
//     allows 90 pages in 30 seconds. Its peer is the retry loop.
//   - one_page starts epx run 40 times for one page each, at a site that has banned 8 of the 10
//     proxies.
//
// In a broad crawl, 69 of 100 hosts serve pages. That mix is in openweb.go, and is mostly an
// estimate. The client without a gateway picks a random proxy for each request.
package main

import (
	"context"
	"errors"
	"flag"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// stagger separates the starts of two rows, because a row uses the most CPU time while it starts.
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
