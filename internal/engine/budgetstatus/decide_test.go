package budgetstatus

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
)

var noon = time.Date(2027, 1, 31, 12, 0, 0, 0, time.UTC)

func daily(spec v1alpha1.BudgetSpec) *v1alpha1.Budget {
	spec.Period = v1alpha1.BudgetPeriodDay
	return &v1alpha1.Budget{
		Namespace: "ns", Name: "b", UID: "uid", Generation: 1, Spec: spec,
	}
}

func TestDecide_WritesChangedConditionsAtOnceAndWarnsOncePerLevel(t *testing.T) {
	b, book, now := daily(v1alpha1.BudgetSpec{MaxCost: "10"}), &budget.Book{}, noon
	book.Loaded()
	for _, step := range []struct {
		what       string
		gigabytes  int64
		limit      v1alpha1.Amount
		wait       time.Duration
		amountsDue bool
		want       string
	}{
		{what: "a new Budget", want: "0 Available Jan 31 []"},
		{what: "no change", amountsDue: true},
		{what: "an amount that is not due", gigabytes: 7},
		{what: "an amount that is due", amountsDue: true, want: "7 Available Jan 31 []"},
		{what: "80%", gigabytes: 1, want: "8 NearlySpent Jan 31 [NearlySpent]"},
		{what: "90%", gigabytes: 1, amountsDue: true, want: "9 NearlySpent Jan 31 []"},
		{what: "100%", gigabytes: 1, want: "10 Spent Jan 31 [Spent]"},
		{what: "an overshoot", gigabytes: 1, amountsDue: true, want: "11 Spent Jan 31 []"},
		{what: "a higher limit", limit: "12.5", want: "11 NearlySpent Jan 31 []"},
		{
			what: "a new day that is spent between two passes", wait: 12 * time.Hour,
			gigabytes: 13, want: "13 Spent Feb 1 [NearlySpent Spent]",
		},
		{what: "a new day without traffic", wait: 24 * time.Hour, want: "0 Available Feb 2 []"},
		{what: "a limit of zero", limit: "0", want: "0 Spent Feb 2 [NearlySpent Spent]"},
	} {
		if step.limit != "" {
			b.Spec.MaxCost = step.limit
			b.Generation++
		}

		now = now.Add(step.wait)
		spec := SpecOf(b)
		book.SetBudgets([]*budget.Spec{spec})
		book.ChargeProbe("ns", nil, money.Price{PerGB: money.Unit}, money.Traffic{Bytes: step.gigabytes * 1e9}, now)
		account, _ := book.Status(spec, now)
		got := ""
		if p := Decide(b, Facts{Spec: spec, Account: &account, AmountsDue: step.amountsDue, Now: now}); p != nil {
			b.Status = p.Status
			var warned []string
			for _, w := range p.Warnings {
				warned = append(warned, w.Reason)
			}
			exhausted := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.BudgetConditionExhausted)
			got = fmt.Sprintf("%s %s %s %v",
				p.Status.SpentCost, exhausted.Reason, p.Status.PeriodStart.Format("Jan 2"), warned)
		}

		if got != step.want {
			t.Fatalf("%s: wrote %q, want %q", step.what, got, step.want)
		}
	}
}

func TestDecide_KeepsTheAmountsWhileTheStoreCannotBeLoaded(t *testing.T) {
	b := daily(v1alpha1.BudgetSpec{MaxBytes: "1Ki"})
	f := Facts{
		Spec: SpecOf(b), Account: &budget.Status{Spent: budget.Spend{Bytes: 1024}},
		Storage: keeper.Stored, Now: noon,
	}
	b.Status = Decide(b, f).Status
	f.Account = nil
	if p := Decide(b, f); p != nil {
		t.Errorf("wrote %+v during the load", p.Status)
	}

	f.Storage = keeper.Unavailable
	status := Decide(b, f).Status
	durable := meta.FindStatusCondition(status.Conditions, v1alpha1.BudgetConditionDurable)
	if status.SpentBytes != 1024 ||
		!meta.IsStatusConditionTrue(status.Conditions, v1alpha1.BudgetConditionExhausted) ||
		durable.Reason != v1alpha1.BudgetReasonStoreUnavailable {
		t.Errorf("%+v", status)
	}
}

func TestDecide_SaysWhenTheRestIsReserved(t *testing.T) {
	b := daily(v1alpha1.BudgetSpec{MaxBytes: "1000"})
	f := Facts{
		Spec:    SpecOf(b),
		Account: &budget.Status{Spent: budget.Spend{Bytes: 500}, Remaining: 500, Reserved: true},
		Storage: keeper.Stored, Now: noon,
	}
	c := meta.FindStatusCondition(Decide(b, f).Status.Conditions, v1alpha1.BudgetConditionExhausted)
	if c.Status != "True" || c.Reason != v1alpha1.BudgetReasonReserved {
		t.Errorf("%+v", c)
	}
}

func TestEffective_NamesWhatEscapesTheBudget(t *testing.T) {
	proxies := fleet.NewStore()
	add := func(namespace, name, group string, p fleet.Proxy) {
		p.Key = types.NamespacedName{Namespace: namespace, Name: name}
		p.Attributes = map[string]string{"group": group}
		proxies.Apply(&p)
	}

	priced := fleet.Proxy{Price: money.Price{PerGB: 1}}
	add("ns", "paid", "paid", priced)
	add("ns", "a", "mixed", priced)
	add("ns", "b", "mixed", fleet.Proxy{Price: money.Price{PerHour: 1}})
	add("ns", "c", "mixed", fleet.Proxy{})
	add("ns", "de-1", "pool", fleet.Proxy{Pool: "de"})
	add("ns", "acme-1a", "list", fleet.Proxy{Source: "acme"})
	add("ns", "list-1a", "unnamed", fleet.Proxy{Source: "list"})
	add("ns", "vendor", "vendor", fleet.Proxy{
		Rotating: &rotating.Spec{Choices: map[string][]string{"country": {"de"}}},
	})
	add("other", "a", "foreign", priced)

	for _, c := range []struct {
		key, value string
		maxBytes   v1alpha1.Size
		want       string
	}{
		{"group", "paid", "", "True InUse"},
		{"group", "mixed", "1G", "True InUse"},
		{"group", "mixed", "", "False NoPrice the proxy b has no price"},
		{"group", "pool", "", "False NoPrice the pool de has no price"},
		{
			"group", "list", "",
			"False NoPrice the list acme has no price per GB, so its traffic does not count towards maxCost; pass --price-per-gb",
		},
		{"group", "unnamed", "", "False NoPrice the list has no price per GB"},
		{"group", "foreign", "", "False NoProxies"},
		{"country", "de", "", "False NoProxies"},
	} {
		spec := SpecOf(daily(v1alpha1.BudgetSpec{
			Selector: map[string]v1alpha1.AttributeValue{c.key: v1alpha1.AttributeValue(c.value)},
			MaxBytes: c.maxBytes,
		}))
		got := effective(Facts{Spec: spec, Coverage: CoverageOf(spec, proxies)})
		if !strings.HasPrefix(fmt.Sprint(got.Status, " ", got.Reason, " ", got.Message), c.want) {
			t.Errorf("%s=%s: got %+v, want %s", c.key, c.value, got, c.want)
		}
	}
}

func TestDecide_AMissingPriceStallsOnlyAfterItHasLastedUnderOneSpec(t *testing.T) {
	b := &v1alpha1.Budget{}
	f := Facts{
		Spec: &budget.Spec{Measure: budget.Cost}, Account: &budget.Status{},
		Coverage: Coverage{matches: true, unpriced: &fleet.Proxy{}},
	}
	for _, step := range []struct {
		second     int
		generation int64
		want       string
	}{
		{0, 1, "Reconciling"}, {29, 1, "Reconciling"}, {29, 2, "Reconciling"}, {58, 2, "Reconciling"},
		{59, 2, "Stalled"}, {60, 2, "Stalled"}, {61, 3, "Reconciling"},
	} {
		b.Generation = step.generation
		f.Now = noon.Add(time.Duration(step.second) * time.Second)
		if p := Decide(b, f); p != nil {
			b.Status = p.Status
		}
		if got := b.Status.Conditions[3:]; len(got) != 1 || got[0].Type != step.want {
			t.Errorf("%+v: the conditions end with %+v", step, got)
		}
	}
}
