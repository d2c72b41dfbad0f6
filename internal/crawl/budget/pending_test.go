package budget_test

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// newWorldOfRequests has so many gateways, of which the store knows. Its Budget pays for limit
// requests at the price 1.
func newWorldOfRequests(limit int64, gateways int) *world {
	w := newWorld(limit, make([]int64, gateways)...)
	w.spec.Measure = budget.Cost
	w.run(4 * time.Second)
	return w
}

func (w *world) wantSpent(t *testing.T, when string, want money.Amount) {
	t.Helper()
	if got := w.status().Spent.Cost; got != want {
		t.Errorf("%s, the Budget has spent %d, want %d", when, got, want)
	}
}

func TestAPendingPriceCountsForAllGatewaysUntilItIsReleased(t *testing.T) {
	w := newWorldOfRequests(10, 2)
	holder, other := w.gateways[0], w.gateways[1]
	holder.Hold(10)
	if holder.State(w.now) != budget.Spent {
		t.Error("the gateway can spend what it holds")
	}

	w.run(3 * time.Minute)
	if other.State(w.now) != budget.Spent {
		t.Error("another gateway can spend what is held")
	}

	w.restartOperator()
	holder.Release(10)
	holder.Charge(budget.Spend{Cost: 3})
	w.run(2 * time.Second)
	w.wantSpent(t, "after the responses", 3)
	if holder.State(w.now) != budget.Open || other.State(w.now) != budget.Open {
		t.Error("the released price cannot be spent")
	}
}

func TestAPendingPriceStaysSpentIfItsGatewayEnds(t *testing.T) {
	for name, end := range map[string]func(*world, *gateway){
		"it is killed": func(_ *world, g *gateway) { g.link = cutOff },
		"it exits": func(w *world, g *gateway) {
			w.report(g, true)
			g.link = cutOff
		},
	} {
		w := newWorldOfRequests(10, 2)
		w.gateways[0].Hold(4)
		w.run(time.Second)
		end(w, w.gateways[0])
		w.run(2 * time.Hour)
		w.wantSpent(t, "if "+name, 4)
	}
}

func TestAPriceFromYesterdayIsNotRefundedToday(t *testing.T) {
	w := newWorldOfRequests(10, 2)
	holder, other := w.gateways[0], w.gateways[1]
	holder.Hold(4)
	w.report(holder, false)
	_, w.now = budget.Day.Around(w.now)
	other.Charge(budget.Spend{Cost: 7})
	w.report(other, false)
	holder.Release(4)
	w.report(holder, false)
	w.wantSpent(t, "on the next day", 7)
}

func TestAReleasedPriceIsNotSpentAgainOnceAnotherGatewayHasExceededTheBudget(t *testing.T) {
	w := newWorldOfRequests(10, 2)
	holder, other := w.gateways[0], w.gateways[1]
	holder.Hold(4)
	other.Charge(budget.Spend{Cost: 10})
	w.run(time.Second)
	holder.Release(4)
	if holder.State(w.now) != budget.Spent {
		t.Error("the gateway can go on")
	}
}

func TestReleasedPricesNeverLetAGatewayExceedItsBudget(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limit := rapid.Int64Range(0, 20).Draw(t, "limit")
		w := newWorldOfRequests(limit, 1)
		g, underWay := w.gateways[0], int64(0)
		t.Repeat(map[string]func(*rapid.T){
			"send": func(t *rapid.T) {
				for range rapid.IntRange(1, 8).Draw(t, "requests") {
					if g.State(w.now) == budget.Open {
						g.Hold(1)
						underWay++
					}
				}
			},
			"respond": func(t *rapid.T) {
				ended := rapid.Int64Range(0, underWay).Draw(t, "responses")
				billed := rapid.Int64Range(0, ended).Draw(t, "billed")
				g.Release(money.Amount(ended))
				g.Charge(budget.Spend{Cost: money.Amount(billed)})
				underWay -= ended
				w.billed += billed
			},
			"run": func(t *rapid.T) { w.run(tick * time.Duration(rapid.IntRange(1, 30).Draw(t, "ticks"))) },
			"link": func(t *rapid.T) {
				g.link = rapid.SampledFrom([]link{connected, cutOff, responsesLost}).Draw(t, "link")
			},
			"restart": func(*rapid.T) { w.restartOperator() },
			"": func(t *rapid.T) {
				if w.billed+underWay > limit {
					t.Fatalf("%d requests are billed, and %d may be", w.billed, underWay)
				}
			},
		})

		g.link = connected
		w.run(time.Second)
		if spent := int64(w.status().Spent.Cost); spent != w.billed+underWay {
			t.Fatalf("the Budget has spent %d for %d billed requests and %d under way", spent, w.billed, underWay)
		}
	})
}
