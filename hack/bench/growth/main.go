// Command growth measures how the CPU time of epx run grows with its proxies, its sites and its
// waiting requests. It prints each figure as `bench <name> <value>` and exits with 1 if a bound is
// missed. It needs Linux, and 16,000 open files.
//
// This process generates the load, and one listener in it plays every proxy and site. Requests are
// inspected, and use plain HTTP so that handshakes do not hide the cost of choosing an exit.
//
// With 10,000 proxies, a page costs more because it needs a new connection. The paced row includes
// the 21 pages that are served each second, and the paused row the reports of 2,000 pauses.
//
// The same work takes up to twice the CPU time while other programs share the cores and their caches,
// so run this on an idle machine. Even there, single runs differ by half. The bounded figures of pages
// and of waiting requests are therefore medians. The bounds in seconds and cores lie just above the figures
// of a slow virtual machine, and a fast one needs about 60% of those.
package main

import (
	"context"
	"flag"
	"os"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/supervisor"
)

var (
	rowNames = flag.String("row", "", "measure only the rows with these `names`, separated by commas")
	profiles = flag.String("profile", "", "write a CPU profile of each measurement into this `directory`, which distorts the figures")
)

// row is a part of the benchmark that can run alone.
type row struct {
	name    string
	measure func(context.Context, harness.Figures) error
	figures []harness.Figure
}

func main() {
	if os.Args[0] == supervisor.Name {
		os.Exit(supervisor.Main(os.Args[1:]))
	}
	if len(os.Args) > 1 && os.Args[1] == "run" {
		os.Exit(runEpx())
	}
	flag.Parse()
	harness.Main(run)
}

func run(ctx context.Context) error {
	all := []row{proxiesRow(), sitesRow(), statedPauseRow(), pacedRow(), pausedRow(), unreachedRateRow(), startRow()}
	rows, err := harness.SelectRows(all, func(r row) string { return r.name }, "growth", *rowNames)
	if err != nil {
		return err
	}

	f := harness.Figures{}
	var wanted []harness.Figure
	for _, r := range rows {
		harness.Note("row %s", r.name)
		if err := r.measure(ctx, f); err != nil { // The figures of the row then count as missed.
			harness.Note("row %s has failed: %v", r.name, err)
		}
		wanted = append(wanted, r.figures...)
	}
	return f.Report(wanted...)
}
