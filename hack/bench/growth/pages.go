package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	connections   = 150
	measuredPages = 10_000
	// boundedRounds is how often a figure with a bound is measured.
	boundedRounds = 3
)

// measurePages records the cost of a page under the name of u. It first crawls warmUp pages, from
// which the gateway learns which exits the site rejects.
func measurePages(ctx context.Context, f harness.Figures, u setup, warmUp int, hostOf func(int) string) error {
	return u.withProbed(ctx, func(g *gateway) error {
		if _, err := g.crawl(ctx, warmUp, connections, hostOf); err != nil {
			return err
		}

		used, err := g.measure(ctx, func() error { return g.crawlAll(ctx, measuredPages, connections, hostOf) })
		if err == nil {
			f.Add(u.name+"_cpu_micros", used.cpu*1e6/measuredPages)
			f.Add(u.name+"_lock_wait_micros", used.lockWait*1e6/measuredPages)
		}
		return err
	})
}

func pageFigures(name string) []harness.Figure {
	cpu := harness.Unbounded(name+"_cpu_micros", "CPU time per page")
	if name == refusingList(10_000, 0).name {
		cpu = harness.AtMost(name+"_cpu_micros", 520, "CPU time per page").WithGoal(190)
	}
	return []harness.Figure{
		cpu,
		harness.Unbounded(name+"_lock_wait_micros", "time per page that requests wait for the lock of package exits"),
	}
}

// addRatio records the ratio of two figures. The result is NaN if one of them is missing.
func addRatio(f harness.Figures, name, dividend, divisor string) {
	f.Add(name, f.Median(dividend)/f.Median(divisor))
}

func refusingList(proxies, percent int) setup {
	return setup{name: fmt.Sprintf("growth_%d_proxies_%d_refused", proxies, percent), proxies: proxies, respond: func(_ string, proxy int) string {
		if proxy%100 < percent {
			return refused
		}
		return served
	}}
}

func proxiesRow() row {
	few, healthy, mostlyRefused := refusingList(50, 0), refusingList(10_000, 0), refusingList(10_000, 95)
	lists := []setup{few}
	for _, proxies := range []int{100, 1000, 10_000} {
		lists = append(lists, refusingList(proxies, 0), refusingList(proxies, 50), refusingList(proxies, 95))
	}

	r := row{name: "proxies"}
	for _, u := range lists {
		r.figures = append(r.figures, pageFigures(u.name)...)
	}
	for _, u := range lists[1:] {
		r.figures = append(r.figures, harness.Unbounded(u.name+"_ratio", "CPU time per page ÷ that with 50 healthy proxies").WithGoal(1.1))
	}
	r.figures = append(r.figures, harness.AtMost("growth_refused_ratio", 1.5, "CPU time per page with 10,000 proxies if 95% are refused ÷ if none is"))

	r.measure = func(ctx context.Context, f harness.Figures) error {
		for _, u := range slices.Concat(lists, slices.Repeat([]setup{healthy, mostlyRefused}, boundedRounds-1)) {
			if err := measurePages(ctx, f, u, 2000+2*u.proxies, onlyShop); err != nil {
				return err
			}
		}
		for _, u := range lists {
			addRatio(f, u.name+"_ratio", u.name+"_cpu_micros", few.name+"_cpu_micros")
		}
		addRatio(f, "growth_refused_ratio", mostlyRefused.name+"_cpu_micros", healthy.name+"_cpu_micros")
		return nil
	}
	return r
}

// sitesRow crawls healthy sites through 1,000 proxies. The largest size fills the table of sites.
// The bound compares the two larger sizes, because a new connection doubles the cost of a page, and
// both of them have more pairs of a site and a proxy than the gateway keeps idle connections.
func sitesRow() row {
	sizes := []int{1, 10, 100}
	nameOf := func(sites int) string { return fmt.Sprintf("growth_%d_sites", sites) }
	r := row{name: "sites"}
	for _, sites := range sizes {
		r.figures = append(r.figures, pageFigures(nameOf(sites))...)
	}
	r.figures = append(r.figures,
		harness.Unbounded("growth_10_sites_ratio", "CPU time per page with 10 sites and 1,000 proxies ÷ with one site"),
		harness.AtMost("growth_sites_ratio", 1.5, "the same with 100 sites ÷ with 10"))

	r.measure = func(ctx context.Context, f harness.Figures) error {
		for _, sites := range sizes {
			hostOf := func(page int) string { return fmt.Sprintf("site%d.test", page%sites) }
			if err := measurePages(ctx, f, setup{name: nameOf(sites), proxies: 1000}, 2000+600*sites, hostOf); err != nil {
				return err
			}
		}
		addRatio(f, "growth_10_sites_ratio", nameOf(10)+"_cpu_micros", nameOf(1)+"_cpu_micros")
		addRatio(f, "growth_sites_ratio", nameOf(100)+"_cpu_micros", nameOf(10)+"_cpu_micros")
		return nil
	}
	return r
}

// statedPauseRow lets two hosts ask for a pause: the shop after its first page, and another host
// from the start. It then crawls other hosts. Each of those gets two requests, because the gateway
// soon forgets a host that has served only one page.
func statedPauseRow() row {
	const name, hosts, endTestInterval = "growth_requests_during_stated_pause", 100_000, 5 * time.Minute
	const neverServes = "closed.test"
	measure := func(ctx context.Context, f harness.Figures) error {
		var reached atomic.Int64
		u := setup{name: "growth_stated_pause", proxies: 1, respond: func(host string, _ int) string {
			if host != shop && host != neverServes {
				return served
			}
			if reached.Add(1) == 1 {
				return served
			}
			return pausedForLong
		}}
		return u.withProbed(ctx, func(g *gateway) error {
			otherHost := func(page int) string { return fmt.Sprintf("host%d.test", page/2) }
			// While other sites serve a crawler, a request to a paused site fails at once. These
			// few hosts are not enough to count as a broad crawl.
			tryPaused := func() error {
				if err := g.crawlAll(ctx, 2, 1, otherHost); err != nil {
					return err
				}
				_, err := g.crawl(ctx, 2, 1, func(page int) string { return []string{shop, neverServes}[page%2] })
				return err
			}

			if err := g.crawlAll(ctx, 1, 1, onlyShop); err != nil {
				return err
			}

			began := time.Now()
			if err := tryPaused(); err != nil {
				return err
			}
			if err := g.crawlAll(ctx, 2*hosts, 16, otherHost); err != nil {
				return err
			}

			before := reached.Load()
			if time.Since(began) >= endTestInterval {
				return fmt.Errorf("the crawl has taken more than %s, after which the gateway tests a stated end", endTestInterval)
			}
			err := tryPaused()
			f.Add(name, float64(reached.Load()-before))
			return err
		})
	}
	return row{"stated_pause", measure, []harness.Figure{harness.AtMost(name, 0, "requests that reach a paused site after 100,000 other hosts")}}
}

func startRow() row {
	sizes := []int{1000, 10_000, 30_000, 100_000}
	nameOf := func(proxies int) string { return fmt.Sprintf("growth_start_%d_cpu_seconds", proxies) }
	r := row{name: "start", figures: []harness.Figure{
		harness.Unbounded(nameOf(1000), "CPU time until each of 1,000 proxies is probed and a page has arrived"),
		harness.Unbounded(nameOf(10_000), "the same with 10,000"),
		harness.AtMost(nameOf(30_000), 17, "the same with 30,000").WithGoal(3.25),
		harness.AtMost(nameOf(100_000), 60, "the same with 100,000").WithGoal(14.5),
		harness.AtMost("growth_start_ratio", 15, "CPU time of the start with 100,000 proxies ÷ with 10,000"),
	}}

	r.measure = func(ctx context.Context, f harness.Figures) error {
		for _, proxies := range sizes {
			err := setup{name: nameOf(proxies), proxies: proxies}.withProbed(ctx, func(g *gateway) error {
				err := g.crawlAll(ctx, 1, 1, onlyShop)
				if err == nil {
					f.Add(nameOf(proxies), g.CPUSeconds())
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		addRatio(f, "growth_start_ratio", nameOf(100_000), nameOf(10_000))
		return nil
	}
	return r
}
