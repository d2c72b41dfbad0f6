package usage

import (
	"math"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// Figures are the counters and costs that an Archive adds up. No figure is negative, and a sum
// stops at the largest int64.
type Figures struct {
	Totals
	// LatencyMillis adds up how long the inspected requests, whose responses a gateway could read,
	// took until their client got a response.
	LatencyMillis int64
	// TrafficCost is the cost that comes from prices per GB and per request.
	TrafficCost money.Amount
	// HourlyCost is the cost that comes from prices per hour.
	HourlyCost money.Amount
	Cache      gatewayapi.CacheUse
}

// columnCount is the number of counters and costs in Figures, apart from Refused and Cache.
const columnCount = 13

// columns returns the figures in the order of the stored format.
func (f *Figures) columns() [columnCount]*int64 {
	r := &f.Results
	return [...]*int64{
		&f.Connections, &f.BytesUp, &f.BytesDown, &f.Failures, &f.Bans, &r.OK,
		&r.Banned, &r.RateLimited, &r.Tries, &r.BlockedTries,
		&f.LatencyMillis, (*int64)(&f.TrafficCost), (*int64)(&f.HourlyCost),
	}
}

// cacheColumns returns the figures of Cache in the order of the stored format.
func (f *Figures) cacheColumns() [5]*int64 {
	c := &f.Cache
	return [...]*int64{&c.Hits, &c.SavedBytes, (*int64)(&c.SavedCost), &c.AvoidableBytes, (*int64)(&c.AvoidableCost)}
}

// Add adds more to f. It ignores negative figures.
func (f *Figures) Add(more *Figures) {
	from := more.columns()
	for i, to := range f.columns() {
		*to = plus(*to, *from[i])
	}
	f.Refused = plus(f.Refused, more.Refused)
	if more.hasCacheUse() {
		cached := more.cacheColumns()
		for i, to := range f.cacheColumns() {
			*to = plus(*to, *cached[i])
		}
	}
}

func (f *Figures) hasCacheUse() bool { return f.Cache != gatewayapi.CacheUse{} }

// Cost returns the sum of TrafficCost and HourlyCost.
func (f *Figures) Cost() money.Amount { return f.TrafficCost.Plus(f.HourlyCost) }

// size measures the traffic in bytes, so that series can be ranked by importance. Each request,
// refusal or ban counts as the bytes of a small page.
func (t *Totals) size() int64 {
	const requestBytes = 10_000
	requests := min(plus(plus(t.Connections, t.Refused), t.Bans), math.MaxInt64/requestBytes) * requestBytes
	return plus(plus(t.BytesUp, t.BytesDown), requests)
}

// size measures how important a usage series is, in bytes. It is Totals.size plus a weight for the
// cost, so that an expensive series is not merged into gatewayapi.Other. A byte at a price of 1 per
// GB counts like a hundred free bytes.
func (f *Figures) size() int64 {
	const costFactor = 100
	return plus(f.Totals.size(), min(int64(f.Cost()), math.MaxInt64/costFactor)*costFactor)
}

func plus(a, b int64) int64 { return a + min(max(b, 0), math.MaxInt64-a) }
