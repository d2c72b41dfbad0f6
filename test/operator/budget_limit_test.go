package operator

import (
	"errors"
	"fmt"
	"io"
	"sync"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// budgetBytes is ten seconds of the metered site's traffic.
const budgetBytes = 10 * siteRate

// limitedCrawl has two gateways, and one vendor whose Budget pays for budgetBytes.
type limitedCrawl struct {
	*meteredCrawl
	vendor   *demovendor.Vendor
	budget   *v1alpha1.Budget
	gateways [2]*gatewayProcess
}

func newLimitedCrawl(t *testing.T) *limitedCrawl {
	x := &limitedCrawl{meteredCrawl: newMeteredCrawl(t, "--lease-store", newStore(t, "file"))}
	x.vendor = x.addPricedVendor("http")
	x.budget = x.addBudget("vendor", fmt.Sprintf(`{period: Month, maxCost: "0.%09d"}`, budgetBytes*vendorPrice))
	x.gateways = [2]*gatewayProcess{x.startGateway(), x.startGateway()}
	return x
}

// startCrawling sends each kind of request through each gateway. wait returns when every client has
// been rejected with the error until.
func (x *limitedCrawl) startCrawling(until error) (wait func()) {
	var clients sync.WaitGroup
	for _, g := range x.gateways {
		for _, kind := range requestKinds {
			c := x.newClient(g, kind, "wait=1") // A gateway without an allowance lets a request wait for one.
			clients.Go(func() {
				if err := c.crawlUntil(until); err != nil {
					x.Errorf("%s: %v", kind, err)
				}
			})
		}
	}
	x.Cleanup(clients.Wait)
	return clients.Wait
}

func (x *limitedCrawl) awaitTraffic() {
	eventually.True(x.T, "a fifth of the Budget is used", func() bool { return x.vendor.Bytes() > budgetBytes/5 })
}

// wantBilled checks that the vendor has counted at least the given percentage of the Budget, and at
// most two seconds of traffic beyond the Budget.
func (x *limitedCrawl) wantBilled(when string, percent int64) {
	x.Helper()
	billed := x.vendor.Bytes()
	x.Logf("%s, the vendor has counted %d of %d bytes: %+.2f s of traffic", when, billed, budgetBytes, float64(billed-budgetBytes)/siteRate)
	if least, most := budgetBytes*percent/100, int64(budgetBytes+2*siteRate); billed < least || billed > most {
		x.Errorf("%s, the vendor has counted %d bytes, want %d to %d", when, billed, least, most)
	}
}

// spendTheRest crawls until both gateways say that the Budget is spent.
func (x *limitedCrawl) spendTheRest() {
	x.Helper()
	x.startCrawling(errBudgetSpent)()
	x.awaitBudget(x.budget, "is spent, and has the vendor's count", func() bool {
		return saysExhausted(x.budget) && within2Percent(x.budget.Status.SpentBytes, x.vendor.Bytes())
	})
	x.wantBilled("at the end", 98)
}

func TestBudget_TwoGatewaysExceedItByAtMostTwoSeconds(t *testing.T) {
	tier.Full(t, "it crawls for ten seconds")
	t.Parallel()
	newLimitedCrawl(t).spendTheRest()
}

// operatorOutages has functions that begin an outage, and return the function that ends it.
var operatorOutages = map[string]func(*limitedCrawl) (end func()){
	"suspended": func(x *limitedCrawl) func() {
		fatal(x.T, x.operator.Process.Signal(syscall.SIGSTOP))
		return func() { fatal(x.T, x.operator.Process.Signal(syscall.SIGCONT)) }
	},
	"killed": func(x *limitedCrawl) func() {
		x.operator.kill(x.T)
		return x.restart
	},
}

func TestBudget_HoldsWhileTheOperatorIsAway(t *testing.T) {
	tier.Full(t, "it crawls for ten seconds")
	t.Parallel()
	for name, begin := range operatorOutages {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newLimitedCrawl(t)

			wait := x.startCrawling(errShareUsed)
			x.awaitTraffic()
			end := begin(x)

			wait()
			x.wantBilled("without the operator", 50)

			end()
			x.spendTheRest()
		})
	}
}

// startDownload requests a page that is a hundred times as large as the Budget. wait returns when
// the download has been cut off.
func (x *limitedCrawl) startDownload(kind string) (wait func()) {
	c, ended := x.newClient(x.gateways[0], kind), make(chan error, 1)
	go func() { ended <- c.download(100 * budgetBytes) }()
	return func() {
		if err := <-ended; !errors.Is(err, io.ErrUnexpectedEOF) && !errors.Is(err, syscall.ECONNRESET) {
			x.Errorf("the download was not cut off, but ended with %v", err)
		}
	}
}

func TestBudget_CutsOffOneLargeDownload(t *testing.T) {
	tier.Full(t, "it downloads for ten seconds")
	t.Parallel()
	for _, kind := range requestKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x := newLimitedCrawl(t)
			x.startDownload(kind)()
			x.wantBilled("after the download", 90)
			x.spendTheRest()
		})
	}
	t.Run("without the operator", func(t *testing.T) {
		t.Parallel()
		x := newLimitedCrawl(t)

		wait := x.startDownload(viaTunnel)
		x.awaitTraffic()
		end := operatorOutages["suspended"](x)

		wait()
		x.wantBilled("after the download", 33)

		end()
		x.spendTheRest()
	})
}
