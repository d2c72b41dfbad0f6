package exits

import (
	"crypto/sha256"
	"runtime"
	"testing"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// A million connections would take too long, so the test drives the searches without sockets. Of every
// three IDs, the site refuses one that has worked and one that has not, and a client reports the third.
func TestVendor_MemoryIsFlatOverAMillionBannedIDs(t *testing.T) {
	tier.Full(t, "it uses a million IDs")
	if tier.Race {
		t.Skip("it takes many minutes under the race detector, and runs in make test-full")
	}

	sites := &site.Holder{}
	m := New(Options{
		Transport: transport.New(transport.Options{}), Pacing: pacing.New(pacing.Options{}),
		Budgets: accounting.NewBudgets(""), Sites: sites, Clock: clock.RealClock{},
		MayRefetch: ownership.NewHistory().MayRefetch,
	})

	client := &Client{Password: sha256.Sum256(nil)}
	m.Apply(&gatewayapi.Update{
		Epoch:    "e",
		Settings: &gatewayapi.Settings{Logins: []gatewayapi.Login{{Digest: sha256.Sum256(nil)}}, Authority: "ca"},
		Proxies: []gatewayapi.Proxy{
			{
				Name: "ns/vendor", ID: "vendor", Available: true,
				Rotating: fleet.RotatingSpec(&v1alpha1.Rotating{Username: "u-{id}"}),
			},
			{Name: "ns/banned", ID: "banned", Available: true},
		},
		Cooldowns: []gatewayapi.Cooldown{{Owner: "banned", Target: "shop.test", Banned: true, Left: 3_600_000}},
	}, true)

	challenge := site.Summary{Outcome: site.Refused, Name: "challenge", Final: true}
	use := func(ids int) (heap int64) {
		for n := range ids {
			var search Search
			search.Begin(m, Query{
				Client: client, Host: "shop.test",
				Page: Page{Address: "shop.test:443", Path: "/", Use: ownership.AsSent},
			})

			try, refusal := search.Acquire(t.Context(), &Need{})
			if refusal != nil || try.ExitName() == "" {
				t.Fatalf("request %d got %+v and %+v, want an exit of the vendor", n, try, refusal)
			}
			if n%3 != 1 {
				try.Report(&Outcome{Kind: Inspected, Summary: &site.Summary{Grade: site.Served}})
			}

			var conclusion Conclusion
			if n%3 == 2 {
				m.Apply(&gatewayapi.Update{
					Epoch: "e", Spent: []gatewayapi.SpentExit{{Name: try.ExitName(), Banned: true}},
				}, false)
			} else {
				conclusion.Suspect = &blocks.Rejection{Sign: challenge.Sign}
			}

			for _, check := range try.End(conclusion) {
				for check.Next(t.Context()) != nil {
					check.Report(ControlResult{Summary: challenge, Conclusive: true})
				}
			}
		}

		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	before := use(1000)
	grown := use(1_000_000) - before
	t.Logf("the heap has grown by %d bytes", grown)
	var report gatewayapi.Report
	m.Report(&report, Regular)
	if grown > 1<<20 || len(report.Bans) > 0 {
		t.Errorf("the heap has grown by %d bytes, with %d pending bans", grown, len(report.Bans))
	}
}
