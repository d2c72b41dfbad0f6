package main

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// Waiting requests get settleTime to arrive and to be rejected, and are then measured for waitTime.
const settleTime, waitTime = 3 * time.Second, 5 * time.Second

// maxRounds bounds how often new requests are sent to replace those that have not waited.
const maxRounds = 10

// waitingRow measures the share of a core that epx uses while requests wait. Each number of
// requests has its own run of epx, and only the largest has bounds: mostCores, and mostRatio times the
// smallest, which also holds a fast machine to account.
func waitingRow(name string, mostCores, mostRatio float64, run func(ctx context.Context, name string, requests int, hold func(*gateway) error) error) row {
	sizes := append([]int{500}, slices.Repeat([]int{50, 5000}, boundedRounds)...)
	nameOf := func(requests int) string { return fmt.Sprintf("growth_%s_%d_cores", name, requests) }
	ratio := "growth_" + name + "_ratio"
	r := row{name: name, figures: []harness.Figure{
		harness.Unbounded(nameOf(50), "cores while 50 requests wait"),
		harness.Unbounded(nameOf(500), "the same with 500"),
		harness.AtMost(nameOf(5000), mostCores, "the same with 5,000").WithGoal(0.04),
		harness.AtMost(ratio, mostRatio, "cores with 5,000 ÷ with 50"),
	}}

	r.measure = func(ctx context.Context, f harness.Figures) error {
		for _, requests := range sizes {
			err := run(ctx, nameOf(requests), requests, func(g *gateway) error {
				cores, err := g.coresWhileWaiting(ctx, requests)
				if err == nil {
					f.Add(nameOf(requests), cores)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		addRatio(f, ratio, nameOf(5000), nameOf(50))
		return nil
	}
	return r
}

func (g *gateway) coresWhileWaiting(ctx context.Context, requests int) (float64, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// The first requests may use up their tries before every exit is paused, and are replaced.
	var waiting atomic.Int64
	for round := 0; round < 2 || int(waiting.Load()) < requests*99/100 && round < maxRounds; round++ {
		if err := g.hold(ctx, requests-int(waiting.Load()), &waiting); err != nil {
			return 0, err
		}
		harness.Wait(ctx, settleTime)
	}

	began := time.Now()
	used, err := g.measure(ctx, func() error {
		harness.Wait(ctx, waitTime)
		return ctx.Err()
	})
	if n := int(waiting.Load()); err == nil && n < requests*9/10 {
		err = fmt.Errorf("%s: only %d of %d requests have waited", g.name, n, requests)
	}
	return used.cpu / time.Since(began).Seconds(), err
}

// pacedRow sets a rate at which the last request is sent after four minutes, so that none is rejected.
func pacedRow() row {
	return waitingRow("paced", 0.13, 9, func(ctx context.Context, name string, requests int, hold func(*gateway) error) error {
		return setup{name: name, proxies: 20, rate: fmt.Sprintf("%d/m", requests/4)}.withProbed(ctx, hold)
	})
}

// pausedRow lets the shop serve each proxy, and then ask all of them for a pause.
func pausedRow() row {
	const proxies = 2000
	return waitingRow("paused", 0.16, 4.5, func(ctx context.Context, name string, _ int, hold func(*gateway) error) error {
		var pauses atomic.Bool
		u := setup{name: name, proxies: proxies, respond: func(string, int) string {
			if pauses.Load() {
				return pausedForLong
			}
			return served
		}}
		return u.withProbed(ctx, func(g *gateway) error {
			if err := g.crawlAll(ctx, proxies, 16, onlyShop); err != nil {
				return err
			}
			pauses.Store(true)
			return hold(g)
		})
	})
}

// unreachedRateRow compares the speed of a crawl that asks for 300 pages a second with and without
// a rate limit of 5,000 a second.
func unreachedRateRow() row {
	const name, pages, connections = "growth_unreached_rate_speed", 1500, 30
	measure := func(ctx context.Context, f harness.Figures) error {
		respond := func(string, int) string {
			harness.Wait(ctx, 100*time.Millisecond)
			return served
		}

		took := map[string]float64{}
		for _, rate := range []string{"", "5000/s"} {
			err := setup{name: name, proxies: 20, rate: rate, respond: respond}.withProbed(ctx, func(g *gateway) error {
				began := time.Now()
				err := g.crawlAll(ctx, pages, connections, onlyShop)
				took[rate] = time.Since(began).Seconds()
				return err
			})
			if err != nil {
				return err
			}
		}
		f.Add(name, took[""]/took["5000/s"])
		return nil
	}
	return row{"unreached_rate", measure, []harness.Figure{harness.AtLeast(name, 0.9, "speed with pages of 100 ms under a rate that is not reached ÷ without")}}
}
