package console

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestSites_ShowASlowSiteAmongBusierOnes(t *testing.T) {
	t.Parallel()
	x := newRig(t, stopClock)
	x.put("a", "192.0.2.1")
	pages := func(host string, n int64, latency gatewayapi.Millis) {
		x.carry(gatewayapi.Usage{
			Proxy: "crawl/a", Group: "crawl/proxy/a", Principal: "default", Target: host,
			Connections: n, Results: gatewayapi.Results{OK: n, Tries: n}, Latency: latency * gatewayapi.Millis(n),
		})
	}
	for i := range 30 {
		pages(fmt.Sprintf("busy%d.example", i), 100, 40)
	}
	pages("slow.example", 5, 4000)
	x.open(nil)

	x.shows("/", "slow.example 1 of 1", "4,000 ms")
	x.shows("/sites?sort=-time", "Cost today slow.example 1 of 1 5 4,000 ms")
}

func TestBudget_SaysSinceWhenItCountsAndByHowMuchItIsOverspent(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "192.0.2.1")
	midnight := time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC)
	x.must(x.kube.Create(x.Context(), &v1alpha1.Budget{
		Namespace: "crawl", Name: "late", CreationTimestamp: metav1.NewTime(midnight.Add(15 * time.Hour)),
		Spec:   v1alpha1.BudgetSpec{MaxCost: "0.3", Period: "Day"},
		Status: v1alpha1.BudgetStatus{SpentCost: "0.31", PeriodStart: new(metav1.NewTime(midnight))},
	}))
	x.open(nil)

	const amount = "0.31 of 0.3 a day, counted since 2 January, 15:00 UTC"
	x.shows("/", amount)
	x.shows("/costs", "103% "+amount)
}

func TestToast_NamesAListedProxyByItsAddress(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.ban(x.put("list-1a2b", "", func(p *fleet.Proxy) { p.Source = "list" }), "shop.example")
	x.open(nil)

	want := "Unbanned list-1a2b.proxies.test:3128."
	if got := x.act(http.StatusOK, "/proxies/crawl/list-1a2b/clear", "target=shop.example"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
