package budget_test

import (
	"fmt"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
)

// tick is how often a gateway counts its connections. A gateway reports at every fifth tick, and
// the operator saves at every twentieth.
const tick = 100 * time.Millisecond

// world is an operator with a store, and gateways that each send so many bytes in a tick while they may.
type world struct {
	now      time.Time
	ticks    int
	spec     *budget.Spec
	book     *budget.Book
	stored   map[string]store.Entry
	gateways []*gateway
	started  int
	billed   int64
}

type link uint8

const (
	connected link = iota
	cutOff
	responsesLost
)

type gateway struct {
	budget.Balance
	id    string
	phase int
	rate  int64
	place string
	link  link
}

func newWorld(limit int64, rates ...int64) *world {
	w := &world{
		now: time.Date(2027, 1, 30, 12, 0, 0, 0, time.UTC), stored: map[string]store.Entry{},
		spec: &budget.Spec{
			ID: "uid", Namespace: "ns", Name: "acme", Period: budget.Day, Measure: budget.Bytes, Limit: limit,
		},
	}
	w.restartOperator()
	for _, rate := range rates {
		w.gateways = append(w.gateways, w.newGateway(rate))
	}
	return w
}

func (w *world) newGateway(rate int64) *gateway {
	w.started++
	return &gateway{Spec: w.spec, id: fmt.Sprint(w.started), phase: 2 * w.started, rate: rate}
}

func (w *world) restartOperator() {
	w.book = &budget.Book{}
	w.book.SetBudgets([]*budget.Spec{w.spec})
	for _, e := range w.stored {
		w.book.Restore([]store.Entry{e})
	}
	w.book.Loaded()
}

func (w *world) run(d time.Duration) {
	for range d / tick {
		w.ticks++
		w.now = w.now.Add(tick)
		for _, g := range w.gateways {
			if g.State(w.now) == budget.Open {
				g.Charge(budget.Spend{Bytes: g.rate})
				w.billed += g.rate
			}
			if (w.ticks+g.phase)%5 == 0 {
				w.report(g, false)
			}
		}

		if w.ticks%20 == 0 {
			for _, e := range w.book.Changes(false, w.now) {
				w.stored[e.Key] = e
			}
		}
	}
}

func (w *world) report(g *gateway, leaving bool) {
	if g.link == cutOff {
		return
	}

	s := g.Spending(w.now)
	s.Place = g.place
	if a, granted := w.book.Settle(g.id, []budget.Spending{s}, leaving, w.now)[s.Budget]; granted &&
		g.link == connected {
		g.Grant(s, a, w.now)
	}
}

func (w *world) status() budget.Status {
	status, _ := w.book.Status(w.spec, w.now)
	return status
}

func TestABudgetIsExceededByAtMostTwoSecondsOfTrafficAndIsUsedUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		rates := rapid.SliceOfN(rapid.Int64Range(1, 1000), 1, 4).Draw(t, "rates")
		var perSecond int64
		for _, rate := range rates {
			perSecond += 10 * rate
		}

		w := newWorld(perSecond*rapid.Int64Range(0, 100).Draw(t, "seconds in the Budget"), rates...)
		w.run(4 * time.Second) // a crash before the first save would forget what was reported until then
		links := rapid.SampledFrom([]link{connected, cutOff, responsesLost})
		t.Repeat(map[string]func(*rapid.T){
			"run": func(t *rapid.T) { // for at most five minutes, after which a gateway that is cut off counts as dead
				w.run(tick * time.Duration(min(rapid.IntRange(1, 300).Draw(t, "ticks"), 3000-w.ticks)))
			},
			"link": func(t *rapid.T) {
				rapid.SampledFrom(w.gateways).Draw(t, "gateway").link = links.Draw(t, "link")
			},
			"restart": func(*rapid.T) { w.restartOperator() },
			"outage": func(t *rapid.T) {
				for _, g := range w.gateways {
					g.link = cutOff
				}
			},
		})

		for _, g := range w.gateways {
			g.link = connected
		}
		w.run(2 * time.Minute)
		if over := w.billed - w.spec.Limit; over < 0 || over > 2*perSecond || w.status().Spent.Bytes != w.billed {
			t.Fatalf("exceeded by %.2f seconds of traffic; %d bytes were sent and %d counted",
				float64(over)/float64(perSecond), w.billed, w.status().Spent.Bytes)
		}
	})
}

func TestNoGatewayIsStoppedEarlyWhileAllGetResponses(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Int64Range(1, 20_000).Draw(t, "limit"))
		t.Repeat(map[string]func(*rapid.T){
			"start": func(t *rapid.T) {
				g := w.newGateway(rapid.Int64Range(0, 1000).Draw(t, "rate"))
				w.gateways = append(w.gateways, g)
				w.report(g, false)
			},
			"tick": func(*rapid.T) { w.run(tick) },
			"": func(t *rapid.T) {
				for _, g := range w.gateways {
					if state := g.State(w.now); state != budget.Open && w.billed < w.spec.Limit {
						t.Fatalf("gateway %s has state %d after %d of %d bytes", g.id, state, w.billed, w.spec.Limit)
					}
				}
			},
		})
	})
}

func TestNothingIsWithheldForAGatewayThatReturnsWithoutAReserve(t *testing.T) {
	w := newWorld(1000, 10)
	w.run(time.Second)
	returning := w.gateways[0]
	returning.link = cutOff
	w.run(time.Minute)
	returning.link = connected
	w.report(returning, false)

	other := w.newGateway(0)
	allowed := w.book.Settle(other.id, []budget.Spending{other.Spending(w.now)}, false, w.now)["uid"]
	if allowed.Withheld || allowed.Left != w.spec.Limit-w.billed {
		t.Errorf("after %d bytes, another gateway is allowed %+v", w.billed, allowed)
	}
}

func TestTheReserveOfAGatewayThatGetsNoResponsesIsWithheld(t *testing.T) {
	w := newWorld(1000, 0)
	w.run(time.Second)
	unanswered := w.gateways[0]
	unanswered.link = responsesLost
	w.run(2 * time.Second)

	w.gateways = append(w.gateways, w.newGateway(10))
	w.run(time.Minute)
	unanswered.rate = 10 // It has not heard of what the other one has spent.
	if w.run(time.Minute); w.billed != w.spec.Limit {
		t.Errorf("%d bytes were sent, want %d", w.billed, w.spec.Limit)
	}
}

func TestABudgetRefillsAtTheEndOfItsPeriodInUTC(t *testing.T) {
	for period, end := range map[budget.Period]time.Time{
		budget.Day:   time.Date(2027, 1, 31, 0, 0, 0, 0, time.UTC),
		budget.Month: time.Date(2027, 2, 1, 0, 0, 0, 0, time.UTC),
	} {
		w := newWorld(1000, 10)
		w.spec.Period = period
		w.run(time.Minute)
		w.now = end.Add(-time.Minute).In(time.FixedZone("east", 5*3600))
		w.restartOperator()
		w.run(59 * time.Second)
		if w.billed != 1000 || w.status().Remaining != 0 {
			t.Errorf("%s: before the end, %d bytes were sent, and the status is %+v", period, w.billed, w.status())
		}

		w.run(time.Minute)
		if w.billed != 2000 || !w.status().PeriodStart.Equal(end) {
			t.Errorf("%s: after the end, %d bytes were sent, and the status is %+v", period, w.billed, w.status())
		}

		w.now = w.now.Add(-time.Hour)
		if w.status().Remaining != 0 {
			t.Errorf("%s: setting the clock back has refilled the Budget", period)
		}
	}
}

func TestTheReserveOfAKilledGatewayIsWithheldOnlyUntilItLapses(t *testing.T) {
	for leaving, usable := range map[bool]int64{false: 500, true: 1000} {
		w := newWorld(1000, 0)
		w.run(time.Second)
		w.report(w.gateways[0], leaving)
		w.gateways[0] = w.newGateway(1)
		w.run(4 * time.Minute)
		if withheld := w.gateways[0].State(w.now) == budget.Withheld; w.billed != usable ||
			withheld == leaving || w.status().Reserved == leaving {
			t.Errorf("leaving is %t: the successor has sent %d bytes, want %d", leaving, w.billed, usable)
		}
		if w.run(3 * time.Minute); w.billed != 1000 {
			t.Errorf("leaving is %t: in the end it has sent %d bytes", leaving, w.billed)
		}
	}
}

func TestASuccessorInTheSamePlaceGetsTheReserveOfAKilledGateway(t *testing.T) {
	for place, usable := range map[string]int64{"here": 1000, "elsewhere": 500} {
		w := newWorld(1000, 0)
		w.gateways[0].place = "here"
		w.run(2 * time.Second)
		w.restartOperator()
		w.gateways[0] = w.newGateway(10)
		w.gateways[0].place = place
		if w.run(time.Minute); w.billed != usable {
			t.Errorf("%s: the successor has sent %d bytes, want %d", place, w.billed, usable)
		}
	}
}

func TestAnOperatorWithoutAStoreDoesNotChargeEarlierTrafficAgain(t *testing.T) {
	w := newWorld(1000, 10)
	w.run(time.Minute)
	clear(w.stored)
	w.restartOperator()
	w.gateways[0].rate = 0
	if w.run(time.Second); w.status().Spent.Bytes != 0 {
		t.Errorf("the status is %+v", w.status())
	}
}

func TestNothingIsAllowedBeforeTheStoreIsLoaded(t *testing.T) {
	w := newWorld(1000, 10)
	w.book = &budget.Book{}
	w.book.SetBudgets([]*budget.Spec{w.spec})
	if w.run(time.Minute); w.billed != 0 || w.gateways[0].State(w.now) != budget.Unfunded {
		t.Errorf("%d bytes were sent", w.billed)
	}
}

func TestProbesCountOnlyForBudgetsOfAllPrincipalsThatCoverTheProxy(t *testing.T) {
	acme, now := map[string]string{"source": "acme"}, time.Now()
	specs := []*budget.Spec{
		{ID: "all", Name: "daily", Namespace: "ns", Selector: acme, Measure: budget.Cost, Limit: 8000},
		{ID: "team", Namespace: "ns", Principals: []string{"team"}, Limit: 0},
		{ID: "elsewhere", Namespace: "other", Limit: 0},
		{ID: "another source", Namespace: "ns", Selector: map[string]string{"source": "x"}, Limit: 0},
	}

	var book budget.Book
	book.SetBudgets(specs)
	book.Loaded()
	for _, want := range []string{"", "daily"} {
		book.ChargeProbe("ns", acme, money.Price{PerGB: 4 * money.Unit}, money.Traffic{Bytes: 1000}, now)
		if got, stops := book.StopsProbes("ns", acme, now); got != want || stops != (want != "") {
			t.Errorf("probes are stopped by %q (%t), want %q", got, stops, want)
		}
	}

	for _, spec := range specs[1:] {
		if status, _ := book.Status(spec, now); status.Spent != (budget.Spend{}) {
			t.Errorf("%s has %+v", spec.ID, status)
		}
	}
}

// Stored accounts must open in every later release, so this text must not change.
func TestAStoredAccountOpensWhole(t *testing.T) {
	w := newWorld(1000)
	w.stored["budget/uid"] = store.Entry{Key: "budget/uid", Value: []byte(`{
		"day": {"start": "2027-01-30T00:00:00Z", "spent": {"bytes": 100, "cost": "0.25"}},
		"month": {"start": "2027-01-01T00:00:00Z", "spent": {"bytes": 700, "cost": "3"}},
		"gateways": {
			"a": {"seen": "2027-01-30T11:59:00Z", "total": {"bytes": 40, "cost": "0.1"}, "measure": "bytes", "reserve": 300},
			"b": {"seen": "2027-01-30T11:59:00Z", "total": {"bytes": 60, "cost": "0.15"}, "measure": "bytes", "reserve": 200, "place": "x"}}}`)}
	w.restartOperator()

	allowed := w.book.Settle("a",
		[]budget.Spending{{Budget: "uid", Total: budget.Spend{Bytes: 50, Cost: money.Unit / 5}}}, false, w.now)
	day := w.status().Spent
	w.spec.Period = budget.Month
	if got, want := fmt.Sprint(allowed["uid"], day,
		w.status().Spent), "{bytes 690 345 true} {110 0.35} {710 3.1}"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func FuzzRestore(f *testing.F) {
	f.Add([]byte(`{"day":{"start":"2027-01-30T00:00:00Z","spent":{"bytes":-5}},"gateways":{"a":null,"b":{"reserve":-1}}}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		w := newWorld(100, 10)
		w.stored["budget/uid"] = store.Entry{Key: "budget/uid", Value: value}
		w.restartOperator()
		if w.run(5 * time.Second); w.billed > 300 {
			t.Errorf("%d bytes were sent", w.billed)
		}
	})
}
