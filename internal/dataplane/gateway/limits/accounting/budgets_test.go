package accounting_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

var start = time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)

func budgetOfTeam(id string) *budget.Spec {
	return &budget.Spec{ID: id, Namespace: "ns", Name: id, Principals: []string{"team"}, Measure: budget.Bytes}
}

func newBudgets(specs ...*budget.Spec) *accounting.Budgets {
	b := accounting.NewBudgets("")
	b.Set(&budget.Set{All: specs}, start)
	return b
}

// fund reports at start, and gets an allowance of so many bytes for each named Budget.
func fund(b *accounting.Budgets, left map[string]int64) {
	allowances := map[string]budget.Allowance{}
	for id, bytes := range left {
		allowances[id] = budget.Allowance{Measure: budget.Bytes, Left: bytes}
	}
	b.Fund(b.Spending(false, start), allowances, start)
}

func TestBudgets_StopAPrincipalOnlyOnceTheOperatorWasAsked(t *testing.T) {
	for name, c := range map[string]struct {
		asked         bool
		left          map[string]int64
		principal     string
		bytes         int64
		closed, stops bool
	}{
		"a new Budget holds requests back, and cuts nothing": {principal: "team", closed: true},
		"a report without a response stops traffic": {
			asked: true, principal: "team", closed: true, stops: true,
		},
		"traffic within the allowance goes on": {
			asked: true, left: map[string]int64{"b": 100}, principal: "team", bytes: 99,
		},
		"the last byte of the allowance stops traffic": {
			asked: true, left: map[string]int64{"b": 100}, principal: "team",
			bytes: 100, closed: true, stops: true,
		},
		"a spent Budget does not bind another principal": {
			asked: true, left: map[string]int64{"b": 0}, principal: "other", bytes: 100,
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBudgets(budgetOfTeam("b"))
			if c.asked {
				fund(b, c.left)
			}

			coverage := b.Covering("ns", nil)
			coverage.Charge(c.principal, budget.Spend{Bytes: c.bytes})
			p := accounting.Payer{Principal: c.principal}
			closed, stops, bars := coverage.Closed(p, start) != nil, coverage.Stops(p, start), b.Bars(p, start)
			if closed != c.closed || stops != c.stops || (len(bars) > 0) != c.stops {
				t.Errorf("closed is %t, stops is %t and the bars are %v, want %t and %t",
					closed, stops, bars, c.closed, c.stops)
			}
		})
	}
}

func TestBudgets_ChargeOnlyTheProxiesAndPrincipalsThatTheyCover(t *testing.T) {
	german := budgetOfTeam("german")
	german.Selector = map[string]string{"country": "de"}
	b := newBudgets(budgetOfTeam("all"), german)
	b.Covering("ns", german.Selector).Charge("team", budget.Spend{Bytes: 1})
	b.Covering("ns", nil).Charge("team", budget.Spend{Bytes: 10})
	b.Covering("ns", german.Selector).Charge("other", budget.Spend{Bytes: 100})
	b.Covering("other", german.Selector).Charge("team", budget.Spend{Bytes: 1000})
	if got := b.Spending(false, start); got[0].Total.Bytes != 11 || got[1].Total.Bytes != 1 {
		t.Errorf("the spending is %+v, want 11 bytes for all proxies and 1 for the German ones", got)
	}
}

func TestCoverage_NamesASpentBudgetBeforeAnUnfundedOne(t *testing.T) {
	b := newBudgets(budgetOfTeam("first"), budgetOfTeam("spent"), budgetOfTeam("last"))
	fund(b, map[string]int64{"spent": 0})
	if got := b.Covering("ns", nil).Closed(accounting.Payer{Principal: "team"}, start).Status(start); got.Spec.ID != "spent" {
		t.Errorf("got the Budget %s, want the spent one", got.Spec.ID)
	}
}

func TestBudgets_KeepTheAccountOfABudgetThatReturnsInTime(t *testing.T) {
	for absence, want := range map[time.Duration]int64{budget.AbsentMemory: 70, budget.AbsentMemory + time.Second: 0} {
		b := newBudgets(budgetOfTeam("b"))
		b.Covering("ns", nil).Charge("team", budget.Spend{Bytes: 70})
		b.Set(&budget.Set{}, start)
		later := start.Add(absence)
		b.Set(&budget.Set{}, later)
		b.Set(&budget.Set{All: []*budget.Spec{budgetOfTeam("b")}}, later)
		if got := b.Spending(false, later)[0].Total.Bytes; got != want {
			t.Errorf("after %v, the account has %d bytes, want %d", absence, got, want)
		}
	}
}

func TestBudgets_AskForAllowancesPromptlyOnlyAfterAChange(t *testing.T) {
	b := newBudgets(budgetOfTeam("b"))
	first := b.Spending(true, start)
	second := b.Spending(true, start)
	if len(first) != 1 || len(second) != 0 {
		t.Errorf("two prompt reports have %v and %v, want the Budget only in the first", first, second)
	}
}

func TestBudgets_AnnounceEachChangeOfStateOnce(t *testing.T) {
	b := newBudgets(budgetOfTeam("b"))
	want := func(states ...budget.State) {
		t.Helper()
		var got []budget.State
		for _, change := range b.Changes(start) {
			got = append(got, change.State)
		}
		if !slices.Equal(got, states) {
			t.Errorf("the changes are %v, want %v", got, states)
		}
	}

	want()
	fund(b, map[string]int64{"b": 100})
	want(budget.Open)
	b.Covering("ns", nil).Charge("team", budget.Spend{Bytes: 100})
	want(budget.Spent)
	want()
}

func TestReservation_IsSettledOnceAndOnlyInTheBudgetsThatHoldIt(t *testing.T) {
	late := budgetOfTeam("late")
	late.Principals = []string{"other"}
	b := newBudgets(budgetOfTeam("b"), late)
	coverage := b.Covering("ns", nil)
	free, _ := coverage.Reserve(accounting.Payer{Principal: "team"}, 1, start)
	billed, _ := coverage.Reserve(accounting.Payer{Principal: "team"}, 10, start)
	coverage.Reserve(accounting.Payer{Principal: "team"}, 100, start)
	b.Set(&budget.Set{All: []*budget.Spec{budgetOfTeam("b"), budgetOfTeam("late")}}, start)
	free.Release()
	free.Release()
	billed.Charge()
	billed.Release()

	got := b.Spending(false, start)
	if got[0].Total.Cost != 10 || got[0].Pending != 100 || got[1].Total.Cost != 0 || got[1].Pending != 0 {
		t.Errorf("the spending is %+v, want 10 spent and 100 pending in the first Budget alone", got)
	}
}
