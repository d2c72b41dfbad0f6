package operator

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// crashForgets is the period of recent spending that a crash may lose.
const crashForgets = 10 * time.Second

func (x *meteredCrawl) wantSpent(when string, g *gatewayProcess) {
	x.Helper()
	for _, kind := range requestKinds {
		if err := x.newClient(g, kind).download(1); !errors.Is(err, errBudgetSpent) {
			x.Fatalf("%s, a request (%s) was not rejected for the spent Budget: %v", when, kind, err)
		}
	}
}

func (x *meteredCrawl) awaitPage(what string, g *gatewayProcess) {
	x.Helper()
	c := x.newClient(g, viaTunnel)
	eventually.Succeeds(x.T, what, func() error { return c.download(1) })
}

func TestBudget_StaysSpentAfterAKillAndIsNeverLeased(t *testing.T) {
	tier.Full(t, "it lets the ten seconds pass that a crash may forget")
	t.Parallel()
	for _, kind := range storeKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x := newMeteredCrawl(t, "--lease-store", newStore(t, kind))
			vendor := x.addPricedVendor("http")
			direct := crawler{t, &operatorProcess{api: x.address}, testToken}

			eventually.True(t, "a lease without a Budget", func() bool { return direct.lease("", "{}").status == http.StatusCreated })

			wantNoLease := func(when string) {
				t.Helper()
				if r := direct.lease("", "{}"); r.status != http.StatusConflict {
					t.Fatalf("%s, a request for a lease got %+v", when, r)
				}
			}

			b := x.addBudget("vendor", `{period: Month, maxBytes: 1M}`)
			wantNoLease("before any traffic")

			spender, survivor := x.startGateway(), x.startGateway()
			fatal(t, x.newClient(spender, viaTunnel).crawlUntil(errBudgetSpent))
			spentAt, rejected := time.Now(), x.newClient(spender, viaPlainRequest)
			eventually.True(t, "the spending is old enough to survive a crash", func() bool {
				if err := rejected.download(1); err == nil {
					t.Fatal("a page has arrived although the Budget is spent")
				}
				return time.Since(spentAt) > crashForgets
			})

			billed := vendor.Bytes()

			spender.kill(t) // Now only the store can tell the next operator what was spent.
			x.operator.kill(t)
			x.wantSpent("without the operator", survivor)

			stop := keepBusy(1, func(int) {
				if r := direct.lease("", "{}"); r.status == http.StatusCreated {
					t.Errorf("the starting operator granted %+v", r)
				}
			})
			defer stop()
			x.restart()
			stop()
			wantNoLease("after the restart")

			fresh := x.startGateway()
			x.wantSpent("at a new gateway", fresh)
			x.wantSpent("at a gateway that has kept running", survivor)

			// The new generation also shows that the status is from the new operator.
			fatal(t, x.c.Patch(t.Context(), b, mergePatch(`{"spec":{"maxBytes":"1G"}}`)))
			x.awaitBudget(b, "has kept its count", func() bool { return !saysExhausted(b) && within2Percent(b.Status.SpentBytes, billed) })
			x.awaitPage("a page after the limit was raised", fresh)
			x.awaitPage("a page after the limit was raised", survivor)
		})
	}
}

// backdateDay edits the usage store of a stopped operator, so that today's spending of its one
// Budget is yesterday's.
func backdateDay(t *testing.T, path string, today time.Time) {
	day := func(start time.Time) []byte { return []byte(`"day":{"start":"` + start.Format(time.RFC3339)) }
	s := file.New(path)
	var changed []store.Entry

	_, err := s.Load(t.Context(), func(entries []store.Entry) {
		for _, e := range entries {
			if strings.HasPrefix(e.Key, "budget/") && bytes.Contains(e.Value, day(today)) {
				changed = append(changed, store.Entry{Key: e.Key, Value: bytes.Replace(e.Value, day(today), day(today.AddDate(0, 0, -1)), 1), TTL: time.Hour})
			}
		}
	})
	fatal(t, errors.Join(err, s.Write(t.Context(), store.Batch{Entries: changed}), s.Close()))

	if len(changed) != 1 {
		t.Fatalf("the store has %d accounts for today, want one", len(changed))
	}
}

func TestBudget_RefillsWhenItsPeriodHasEnded(t *testing.T) {
	tier.Full(t, "it restarts the operator")
	t.Parallel()
	url := newStore(t, "file")
	x := newMeteredCrawl(t, "--lease-store", url)
	x.addPricedVendor("http")
	b := x.addBudget("vendor", `{period: Day, maxBytes: 1M}`)
	g := x.startGateway()
	fatal(t, x.newClient(g, viaTunnel).crawlUntil(errBudgetSpent))
	x.awaitBudget(b, "is spent", func() bool { return saysExhausted(b) })

	fatal(t, x.operator.stop(t))
	today, _ := budget.Day.Around(time.Now())
	backdateDay(t, strings.TrimPrefix(url, "file://")+".usage", today)
	x.restart()
	x.awaitPage("a page on the new day", g)
	x.awaitBudget(b, "has refilled", func() bool {
		return !saysExhausted(b) && b.Status.SpentBytes < siteChunk && b.Status.PeriodStart.Time.Equal(today)
	})

	// The month still has the spending, so the Budget has not refilled because its account was lost.
	fatal(t, x.c.Patch(t.Context(), b, mergePatch(`{"spec":{"period":"Month"}}`)))
	x.awaitBudget(b, "is spent for the month", func() bool { return saysExhausted(b) })
}
