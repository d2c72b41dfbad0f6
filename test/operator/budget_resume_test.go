package operator

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// statusInterval is the documented interval at which a Budget's amounts are written.
const statusInterval = 5 * time.Second

// spendAll spends b through a gateway, and kills that, so that only the status knows the amount.
func (x *meteredCrawl) spendAll(b *v1alpha1.Budget) {
	x.Helper()
	g := x.startGateway()
	fatal(x.T, x.newClient(g, viaTunnel).crawlUntil(errBudgetSpent))
	x.awaitBudget(b, "is spent", func() bool { return saysExhausted(b) })
	g.kill(x.T)
}

// wantResumed raises the limit of b. The new generation shows that the status is from the current
// operator, which must count about as many bytes as the vendor has billed.
func (x *meteredCrawl) wantResumed(b *v1alpha1.Budget, billed int64) {
	x.Helper()
	fatal(x.T, x.c.Patch(x.Context(), b, mergePatch(`{"spec":{"maxBytes":"1G"}}`)))
	x.awaitBudget(b, "has kept its count", func() bool { return !saysExhausted(b) && within2Percent(b.Status.SpentBytes, billed) })
}

func TestBudget_StaysSpentWithoutAStore(t *testing.T) {
	t.Parallel()
	x := newMeteredCrawl(t)
	x.addPricedVendor("http")
	b := x.addBudget("vendor", `{period: Month, maxCost: "0.001"}`)
	x.spendAll(b)
	if durable := conditionText(b.Status.Conditions, v1alpha1.BudgetConditionDurable); !strings.HasPrefix(durable, "True") {
		t.Errorf("Durable is %s", durable)
	}

	x.operator.kill(t)
	x.restart()
	x.wantSpent("after a kill", x.startGateway())

	fatal(t, x.operator.stop(t))
	x.args = append(x.args, "--lease-store", newStore(t, "file"))
	x.restart()
	x.wantSpent("with a new store", x.startGateway())
}

func TestBudget_StaysSpentUnderANewLeaderWithoutAStore(t *testing.T) {
	tier.Full(t, "it runs two operators")
	t.Parallel()
	x := newMeteredCrawl(t)
	fatal(t, x.operator.stop(t))
	x.args = append(x.args, "--leader-elect", "--leader-election-namespace", x.ns, shortElection)
	x.restart()
	x.addPricedVendor("http")
	b := x.addBudget("vendor", `{period: Month, maxBytes: 300k}`)

	// The standby has read the Budget before anything is spent.
	standby := x.startOperator(append([]string{loopbackAllowed}, x.args...)...)
	(&operatorProcess{api: standby.probes}).eventually(t, "/readyz", http.StatusOK)
	x.spendAll(b)

	x.operator.kill(t)
	standby.eventually(t, "/v1/proxies", http.StatusOK)
	x.use(standby)
	x.wantSpent("under the new leader", x.startGateway())
}

func TestBudget_KeepsAPartOfItsLimitWithoutAStore(t *testing.T) {
	tier.Full(t, "it waits for the status to be written")
	t.Parallel()
	for name, end := range map[string]func(*meteredCrawl){
		"a stop forgets nothing": func(x *meteredCrawl) { fatal(x.T, x.operator.stop(x.T)) },
		"a kill forgets only the last interval": func(x *meteredCrawl) {
			const margin = 3 * time.Second // for the next poll, and for a busy machine
			last := time.Now()
			eventually.True(x.T, "the interval has passed", func() bool { return time.Since(last) > statusInterval+margin })
			x.operator.kill(x.T)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newMeteredCrawl(t)
			vendor := x.addPricedVendor("http")
			b := x.addBudget("vendor", `{period: Month, maxBytes: 100M}`)
			g := x.startGateway()
			c := x.newClient(g, viaTunnel)
			eventually.Succeeds(t, "the first page", func() error { return c.download(1) })
			x.awaitBudget(b, "has begun an interval", func() bool { return b.Status.SpentBytes > 0 })

			fatal(t, c.download(siteRate/2))
			c.CloseIdleConnections()
			fatal(t, g.stop(t))
			end(x)
			x.restart()
			x.wantResumed(b, vendor.Bytes())
		})
	}
}

func TestBudget_RefillsWithoutAStoreWhenItsPeriodHasEnded(t *testing.T) {
	tier.Full(t, "it restarts the operator")
	t.Parallel()
	x := newMeteredCrawl(t)
	x.addPricedVendor("http")
	b := x.addBudget("vendor", `{period: Day, maxBytes: 300k}`)
	x.spendAll(b)

	x.operator.kill(t)
	today, _ := budget.Day.Around(time.Now())
	yesterday := today.AddDate(0, 0, -1).Format(time.RFC3339)
	fatal(t, x.c.Status().Patch(t.Context(), b, mergePatch(fmt.Sprintf(`{"status":{"periodStart":%q}}`, yesterday))))
	x.restart()
	x.awaitPage("a page on the new day", x.startGateway())
	x.awaitBudget(b, "has refilled", func() bool {
		return !saysExhausted(b) && b.Status.SpentBytes < siteChunk && b.Status.PeriodStart.Time.Equal(today)
	})
}
