package main

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

const (
	sites = 10_000
	day   = 24 * time.Hour
	// The last hourlyDays days are counted hour by hour. Each earlier day is counted in one step,
	// which stores as much data and saves minutes.
	hourlyDays = 4
)

// crawl generates the traffic. Its names and numbers are random, so they compress no better than
// real ones.
type crawl struct {
	random *rand.Rand
	sites  []string
	fleet  []*fleet.Proxy
}

func newCrawl() *crawl {
	c := &crawl{random: rand.New(rand.NewPCG(1, 2))}
	for range sites {
		name := make([]byte, 8+c.random.IntN(7))
		for i := range name {
			name[i] = 'a' + byte(c.random.IntN(26))
		}
		c.sites = append(c.sites, "www."+string(name)+".example")
	}

	c.fleet = []*fleet.Proxy{{
		Key: types.NamespacedName{Namespace: "crawl", Name: "a"}, Pool: "own", Endpoint: fleet.Endpoint{Host: "192.0.2.1"},
		Price: money.Price{PerHour: 3 * money.Unit},
	}}
	return c
}

// count adds the traffic of the given number of hours: on average 100 requests for each site and
// hour, a tenth of them through a vendor.
func (c *crawl) count(archive *usage.Archive, hours int64) {
	for i, site := range c.sites {
		principal := []string{"prices", "news", "search"}[i%3]
		archive.Add(principal, site, "crawl/pool/own", c.traffic(180*hours, 0))
		archive.Add(principal, site, "crawl/source/acme", c.traffic(20*hours, 4_200_000_000))
	}
}

func (c *crawl) traffic(most int64, perGB money.Amount) (f usage.Figures) {
	some := func(of int64) int64 { return c.random.Int64N(of + 1) }
	n := 1 + some(most)
	f.Connections = n
	f.BytesUp = 500*n + some(1000*n)
	f.BytesDown = 10_000*n + some(200_000*n)
	f.Failures = some(n / 20)
	f.Bans = some(n / 50)

	r := &f.Results
	r.Banned = some(n / 20)
	r.RateLimited = some(n / 20)
	r.OK = n - f.Failures - r.Banned - r.RateLimited
	r.BlockedTries = r.Banned + r.RateLimited + some(n/10)
	r.Tries = r.OK + r.BlockedTries

	f.LatencyMillis = 100*n + some(1000*n)
	f.TrafficCost = new(money.Till).Bytes(f.BytesUp+f.BytesDown, perGB)
	return f
}

// fill writes the 35 days before the current hour to each store.
func (c *crawl) fill(ctx context.Context, stores []store.Store) error {
	for _, s := range stores {
		if _, err := s.Load(ctx, func([]store.Entry) {}); err != nil {
			return err
		}
	}

	end := time.Now().Truncate(time.Hour)
	clock := clocktesting.NewFakeClock(end.Add(-35 * day))
	archive := usage.NewArchive(clock, logr.Discard())
	archive.Loaded()
	archive.SetFleet(c.fleet)

	for clock.Now().Before(end) && ctx.Err() == nil {
		step := time.Hour
		if end.Sub(clock.Now()) > hourlyDays*day {
			step = day
		}
		c.count(archive, int64(step/time.Hour))
		clock.Step(step)
		batch := store.Batch{Entries: archive.Changes(false, clock.Now()), Epoch: "bench"}
		for _, s := range stores {
			if err := s.Write(ctx, batch); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}
