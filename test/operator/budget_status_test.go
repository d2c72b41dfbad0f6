package operator

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	eventsv1 "k8s.io/api/events/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func (w *world) createBudget(name, spec string) *v1alpha1.Budget {
	w.Helper()
	b := &v1alpha1.Budget{Namespace: w.ns, Name: name}
	fatal(w.T, yaml.UnmarshalStrict([]byte(spec), &b.Spec))
	fatal(w.T, w.c.Create(w.Context(), b))
	return b
}

// awaitBudgetReasons updates b until Exhausted, Effective, Durable and, if it is present, Stalled
// have these reasons.
func (w *world) awaitBudgetReasons(b *v1alpha1.Budget, want ...string) {
	w.Helper()
	eventually.Succeeds(w.T, "the status of the Budget", func() error {
		fatal(w.T, w.c.Get(w.Context(), client.ObjectKeyFromObject(b), b))

		var got []string
		for _, c := range b.Status.Conditions {
			got = append(got, c.Reason)
		}
		if b.Status.ObservedGeneration != b.Generation || !slices.Equal(got, want) {
			return fmt.Errorf("got %+v, want %s", b.Status, want)
		}
		return nil
	})
}

func TestBudget_IsSpentByProbesAndPausesThem(t *testing.T) {
	tier.Full(t, "it waits for several probes and passes")
	t.Parallel()
	w := newWorld(t)
	var probes atomic.Int32
	proxy := w.external(func(http.ResponseWriter, *http.Request) { probes.Add(1) })
	b := w.createBudget("acme", `{selector: {source: acme}, period: Month, maxCost: "0.5"}`)

	operator := w.start("--lease-store=file://" + filepath.Join(t.TempDir(), "leases"))
	w.awaitBudgetReasons(b, "Available", "NoProxies", "Stored")

	first := w.add("first", proxy, attribute("source", "acme"))
	w.awaitBudgetReasons(b, "Available", "NoPrice", "Stored", "NoPrice")

	fatal(t, w.c.Patch(t.Context(), first, mergePatch(`{"spec":{"price":{"perGB":"1000000"}}}`)))
	w.awaitBudgetReasons(b, "Spent", "InUse", "Stored")
	if b.Status.SpentBytes < 500 || b.Status.PeriodStart.UTC().Day() != 1 {
		t.Errorf("%+v", b.Status)
	}
	if !strings.Contains(scrape(operator.metrics), `proxy_operator_budget_spent_ratio{budget="acme",namespace="`+w.ns+`"} 1`) {
		t.Error("the metric does not show that the Budget is spent")
	}

	eventually.Succeeds(t, "one Event for each level", func() error {
		var events eventsv1.EventList
		fatal(t, w.c.List(t.Context(), &events, client.InNamespace(w.ns)))
		var got []string
		for _, e := range events.Items {
			if e.Regarding.UID == b.UID {
				got = append(got, e.Reason)
			}
		}
		if slices.Sort(got); !slices.Equal(got, []string{"NearlySpent", "Spent"}) {
			return fmt.Errorf("got %s", got)
		}
		return nil
	})

	before := probes.Load()
	proxy.Price = first.Spec.Price
	w.add("second", proxy, attribute("source", "acme"))
	eventually.True(t, "the new proxy says that its probes are paused", func() bool {
		return strings.HasPrefix(conditionText(w.get("second").Status.Conditions, v1alpha1.ConditionReady), "False ProbesPaused")
	})
	if !w.ready("first") || probes.Load() != before {
		t.Errorf("%d probes were made, and the first proxy has %+v", probes.Load()-before, w.get("first").Status)
	}

	fatal(t, w.c.Patch(t.Context(), b, mergePatch(`{"spec":{"maxCost":"1000"}}`)))
	w.awaitBudgetReasons(b, "Available", "InUse", "Stored")
	w.allReady()
}

func TestBudget_TheOperatorIsNotReadyBeforeItKnowsAll(t *testing.T) {
	t.Parallel()
	w, answer := newWorld(t), make(chan struct{})
	env := interceptAPI(t, func(r *http.Request) func() {
		// This matches the requests of the informer cache.
		if strings.HasSuffix(r.URL.Path, "/budgets") && r.URL.Query().Get("limit") != "1" {
			select {
			case <-answer:
			case <-r.Context().Done():
			}
		}
		return nil
	})
	b := w.createBudget("all", `{period: Day, maxBytes: 1G}`)

	operator := w.startWith(env)
	eventually.True(t, "the operator waits only for Budgets", func() bool { return strings.Contains(page(operator.probes, "/readyz"), "Budgets have not been read") })
	operator.eventually(t, "/v1/proxies", http.StatusServiceUnavailable)

	close(answer)
	operator.eventually(t, "/v1/proxies", http.StatusOK)
	w.awaitBudgetReasons(b, "Available", "NoProxies", "NoLeaseStore")
}

func TestBudget_AnOperatorThatCannotWatchBudgetsServesAndRecovers(t *testing.T) {
	tier.Full(t, "it waits for the operator to try again")
	t.Parallel()
	for name, breakRequest := range map[string]func(*http.Request){
		"no CRD":        func(r *http.Request) { r.URL.Path += "-absent" },
		"no permission": func(r *http.Request) { r.Header.Set("Impersonate-User", "nobody") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w, repaired := newWorld(t), atomic.Bool{}
			env := interceptAPI(t, func(r *http.Request) func() {
				if strings.HasSuffix(r.URL.Path, "/budgets") && !repaired.Load() {
					breakRequest(r)
				}
				return nil
			})

			b := w.createBudget("all", `{period: Day, maxBytes: 1G}`)
			operator := w.startWith(env)
			operator.eventually(t, "/v1/proxies", http.StatusOK)
			// Without the CRD, there are no Budgets that it could miss.
			if shown := operator.cannotRead("Budget"); shown != (name == "no permission") {
				t.Errorf("the metric says that Budgets cannot be read: %t", shown)
			}

			repaired.Store(true)
			w.awaitBudgetReasons(b, "Available", "NoProxies", "NoLeaseStore")
			if operator.cannotRead("Budget") {
				t.Error("the metric still says that Budgets cannot be read")
			}
			if log := operator.log.String(); strings.Count(log, "Budgets are ignored") != 1 || strings.Contains(log, `"level":"error"`) {
				t.Error("the operator did not log exactly one warning and no error")
			}
		})
	}
}
