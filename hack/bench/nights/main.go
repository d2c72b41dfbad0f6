//go:build linux

// Command nights crawls nginx's limit_req on nine nights in a row, and measures what epx gains by
// remembering the site. It prints each figure as `bench <name> <value>`, and exits with 1 if a night
// after the first has more than a quarter of its rejections, or takes more than 1.15 times its time.
// It needs nginx and curl.
//
// The site limits each address, and refuses one of eight exits. curl fetches 300 pages over eight
// connections. The rows run side by side, each with its own nginx and exits:
//
//   - job runs epx run --job against two requests a second, with a burst of five.
//   - serve crawls the same site through an epx serve, which is started again for each night.
//   - short is a job against five requests a second with a burst of ten, which takes seven seconds.
//
// Each night, the clock of epx is one more day ahead. That needs a build with hack/overlay, which takes
// a few minutes the first time. The site has no TLS, because curl keeps the real clock, and would
// reject the certificates of such a gateway.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/exec"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

const (
	// nightCount goes beyond the week for which the first night's measurement is remembered.
	nightCount = 9
	// These bound a later night, as multiples of the first one's figures.
	mostRejections, mostTime = 0.25, 1.15
)

// row is a limit, and a way to crawl it.
type row struct {
	name        string
	rate, burst int
	isServed    bool
}

var rows = []row{
	{name: "job", rate: 2, burst: 5},
	{name: "serve", rate: 2, burst: 5, isServed: true},
	{name: "short", rate: 5, burst: 10},
}

var (
	rowNames  = flag.String("row", "", "run only the rows with these `names`, separated by commas")
	isVerbose = flag.Bool("v", false, "print the summary of each run")
)

func main() {
	flag.Parse()
	needs.CompletePath()
	harness.MainInSandbox(measure)
}

func measure(ctx context.Context, s *harness.Sandbox) error {
	chosen, err := harness.SelectRows(rows, func(r row) string { return r.name }, "nights", *rowNames)
	if err != nil {
		return err
	}
	wanted := []needs.Need{{Program: "nginx", Package: "nginx"}, {Program: "curl", Package: "curl"}}
	if lack := needs.Missing(wanted, "hack/install servers"); lack != "" {
		return errors.New(lack)
	}
	if err := buildWithShiftedClock(ctx, s); err != nil {
		return err
	}

	results := make([][]night, len(chosen))
	err = harness.Each(ctx, len(chosen), len(chosen), func(i int) error {
		return harness.InSandbox(func(own *harness.Sandbox) (err error) {
			c := crawl{row: chosen[i], Sandbox: own, programs: s}
			results[i], err = c.runNights(ctx)
			return err
		})
	})
	if err != nil {
		return err
	}

	for i, r := range chosen {
		err = errors.Join(err, report("nights_"+r.name, results[i]))
	}
	return err
}

func buildWithShiftedClock(ctx context.Context, s *harness.Sandbox) error {
	goroot, err := exec.CommandContext(ctx, "go", "env", "GOROOT").Output()
	if err != nil {
		return err
	}
	sources, err := overlay.ShiftedClock(strings.TrimSpace(string(goroot)))
	if err != nil {
		return err
	}
	file, err := sources.Write(s.Dir)
	if err != nil {
		return err
	}

	harness.Note("building the programs")
	return s.Build(ctx, "-overlay", file, "./cmd/epx", "./cmd/egress-proxy")
}

// report prints the first night, and the second, the seventh and the worst one as multiples of it.
func report(name string, nights []night) error {
	first := nights[0]
	var rejections, times []float64
	for _, n := range nights[1:] {
		rejections = append(rejections, float64(n.rejected)/float64(first.rejected))
		times = append(times, n.seconds/first.seconds)
	}

	missed := errors.Join(
		harness.AtLeast(name+"_first_rejected", 1, "rejections in the first night").Report(float64(first.rejected)),
		harness.Unbounded(name+"_first_seconds", "time of the first night").Report(first.seconds))
	compare := func(which string, rejected, took float64) {
		missed = errors.Join(missed,
			harness.AtMost(fmt.Sprint(name, "_", which, "_rejected_ratio"), mostRejections, "of the first night's rejections").Report(rejected),
			harness.AtMost(fmt.Sprint(name, "_", which, "_time_ratio"), mostTime, "of the first night's time").Report(took))
	}
	compare("second", rejections[0], times[0])
	compare("seventh", rejections[5], times[5])
	compare("worst", slices.Max(rejections), slices.Max(times))
	return missed
}
