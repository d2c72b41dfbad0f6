package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// period is a range that costs can be shown for. It begins at midnight UTC, as those of Budgets do.
type period struct {
	Name, Label string
	since       func(now time.Time) time.Time
	// pause is the least time between two fetches. The operator adds up every hour or day of the
	// range for each.
	pause time.Duration
}

// periods returns the choices. The first is the default.
func periods() []period {
	start := func(of budget.Period, now time.Time) time.Time {
		since, _ := of.Around(now)
		return since
	}
	return []period{
		{"today", "Today", func(now time.Time) time.Time { return start(budget.Day, now) }, 3 * time.Second},
		{
			"7d", "7 days", func(now time.Time) time.Time { return start(budget.Day, now).AddDate(0, 0, -6) },
			30 * time.Second,
		},
		{"month", "This month", func(now time.Time) time.Time { return start(budget.Month, now) }, 30 * time.Second},
	}
}

// breakdown is what the rows of a bill stand for.
type breakdown struct {
	By    client.UsageBy
	Label string
}

// breakdowns returns the choices. The first is the default.
func breakdowns() []breakdown {
	return []breakdown{
		{client.UsageBySite, "Site"},
		{client.UsageByGroup, "Group"},
		{client.UsageByPrincipal, "Client"},
	}
}

type billKey struct {
	period string
	by     client.UsageBy
}

// bill is a usage report with its amounts parsed.
type bill struct {
	// rows have the most expensive first.
	rows  []*costRow
	byKey map[string]*costRow
	Total costRow
}

type costRow struct {
	client.Usage
	Traffic, Hourly money.Amount
	Cache           gatewayapi.CacheUse
}

// Cost is the sum of both costs.
func (r costRow) Cost() money.Amount { return r.Traffic.Plus(r.Hourly) }

// Shown is the cost, ready to be shown. Bytes at no cost had no price, unless they are those of
// probes, which get no share of hourly prices.
func (r costRow) Shown() string {
	if r.Cost() == 0 && r.Bytes() > 0 && r.Key != "(probes)" {
		return "unknown"
	}
	return cost(r.Cost())
}

// Bytes counts both directions.
func (r costRow) Bytes() int64 { return r.BytesUp + r.BytesDown }

// Per1000 is the cost of 1,000 inspected requests that ended well, or 0 without any.
func (r costRow) Per1000() money.Amount { return new(money.Till).Share(r.Cost(), 1000, r.Results.OK) }

// Of returns the row with that key, or an empty one.
func (b bill) Of(key string) *costRow { return cmp.Or(b.byKey[key], &costRow{}) }

// CostOf is ready to be shown. It does not pass off a bill that could not be fetched as free.
func (b bill) CostOf(key string) string {
	if b.byKey == nil {
		return "–"
	}
	return b.Of(key).Shown()
}

func (c *Console) billFeed(p period, by client.UsageBy) *feed[bill] {
	return &feed[bill]{what: "costs", leastPause: p.pause, fetch: func(ctx context.Context) (bill, error) {
		report, err := c.o.API.UsageReport(ctx, by, p.since(time.Now()), time.Time{})
		if err != nil {
			return bill{}, err
		}
		return newBill(slices.DeleteFunc(report.Usage, func(u client.UsageCost) bool {
			namespace, _, _ := strings.Cut(u.Key, "/")
			return by == client.UsageByGroup && !c.shows(namespace)
		}))
	}}
}

func newBill(usage []client.UsageCost) (bill, error) {
	b := bill{byKey: make(map[string]*costRow, len(usage))}
	for _, u := range usage {
		cached, cacheErr := diagnosis.CacheUseOf(u.Cache)
		row := &costRow{Usage: u.Usage, Cache: cached}
		if err := cmp.Or(cacheErr, row.Traffic.UnmarshalText([]byte(u.TrafficCost)),
			row.Hourly.UnmarshalText([]byte(u.HourlyCost))); err != nil {
			return bill{}, fmt.Errorf("%w: a cost %w", client.ErrBadAnswer, err)
		}

		b.rows = append(b.rows, row)
		b.byKey[u.Key] = row
		add(&b.Total.Usage, u.Usage)
		b.Total.Cache.Add(cached)
		b.Total.Traffic = b.Total.Traffic.Plus(row.Traffic)
		b.Total.Hourly = b.Total.Hourly.Plus(row.Hourly)
	}

	slices.SortFunc(b.rows, func(x, y *costRow) int {
		return cmp.Or(cmp.Compare(y.Cost(), x.Cost()), cmp.Compare(y.Bytes(), x.Bytes()), cmp.Compare(x.Key, y.Key))
	})
	return b, nil
}

// today returns today's costs for a page that is useful without them, and an empty bill while they
// are unknown.
func today(v *view, by client.UsageBy) bill {
	return peek(v, v.c.feeds.bills[billKey{periods()[0].Name, by}]).value
}

// chosen returns the first choice that matches, or else the default, which is the first of all.
func chosen[T any](choices []T, matches func(T) bool) T {
	return choices[max(0, slices.IndexFunc(choices, matches))]
}

func costsPage(v *view) any {
	during := chosen(periods(), func(p period) bool { return p.Name == v.Query.Get("period") })
	by := chosen(breakdowns(), func(b breakdown) bool { return string(b.By) == v.Query.Get("by") })
	b := fromAPI(v, v.c.feeds.bills[billKey{during.Name, by.By}])
	search := nameSearchOf(v)
	rows := slices.DeleteFunc(slices.Clone(b.rows), func(r *costRow) bool { return !search.matches(r.Key) })
	return map[string]any{
		"Periods": periods(), "Period": during, "Since": during.since(time.Now()),
		"Breakdowns": breakdowns(), "Breakdown": by,
		"Total": b.Total, "Rows": pageOf(v, "page", rows, 25),
		"Budgets": pageOf(v, "budgets", fromCluster(v, v.c.feeds.budgets), 10),
	}
}
