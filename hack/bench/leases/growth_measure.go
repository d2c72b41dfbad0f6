package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	fewProxies, manyProxies = "1000", "100000"
	// growthCPU is the minimum CPU time of a run. It is long enough for the runtime's background
	// work to be negligible.
	growthCPU = 40 * time.Millisecond
)

// measureGrowth records the figures that are measured on the picker and the ledger alone.
func measureGrowth(ctx context.Context, f harness.Figures) error {
	few, err := start(ctx, "growth", fewProxies)
	if err != nil {
		return err
	}
	many, err := start(ctx, "growth", manyProxies)
	if err != nil {
		return err
	}

	worst, allocs := 0.0, make([]float64, runs)
	for i, s := range scenarios() {
		ratios := harness.Figures{}
		// The first request of a class builds its ranking, so only the later requests are measured.
		for _, p := range []*harness.Role{few, many} {
			if _, err := run(p, task{Scenario: i, Prepare: true, CPU: 1}); err != nil {
				return err
			}
		}

		for r := range runs {
			a, err := run(few, task{Scenario: i, CPU: growthCPU})
			if err != nil {
				return err
			}
			b, err := run(many, task{Scenario: i, CPU: growthCPU})
			if err != nil {
				return err
			}
			ratios.Add("growth", float64(b.CPU)/float64(a.CPU))
			ratios.Add("few", float64(a.CPU))
			ratios.Add("many", float64(b.CPU))
			allocs[r] = max(allocs[r], a.Allocs, b.Allocs)
		}

		fmt.Fprintf(os.Stderr, "# growth %s: %.2f (%.0f ns at %s, %.0f ns at %s; runs: %.3g)\n", s.name, ratios.Median("growth"),
			ratios.Median("few"), fewProxies, ratios.Median("many"), manyProxies, ratios["growth"])
		// The worst scenario is chosen by its median. Taking the worst of each run would collect
		// the outliers of all scenarios.
		if m := ratios.Median("growth"); m > worst {
			worst, f["lease_growth"] = m, ratios["growth"]
		}
	}

	f["lease_allocs"] = allocs
	return errors.Join(few.End(), many.End())
}

func run(p *harness.Role, t task) (c cost, err error) {
	err = p.Tell(t, &c)
	if err == nil && (c.CPU <= 0 || math.IsNaN(c.Allocs)) {
		err = fmt.Errorf("nothing was measured: %+v", c)
	}
	return c, err
}
