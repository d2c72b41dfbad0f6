package console

import (
	"strings"
	"testing"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

func stopClock(o *server.Options) { o.Clock = clocktesting.NewFakeClock(o.Clock.Now()) }

func TestOverview_ASiteWithOnlyFailuresIsNeverGreen(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		health     fleet.Health
		tone, says string
	}{
		{fleet.Unhealthy, "bad", "shop.example has no usable exit"},
		{fleet.Healthy, "warn", "100% of the requests to shop.example fail"},
	} {
		x := newRig(t, stopClock)
		p := x.put("a", "192.0.2.1")
		x.fleet.SetVerdict(p.Key, fleet.Verdict{Subject: p.Subject(), Health: c.health})
		x.carry(gatewayapi.Usage{Principal: "default", Target: "shop.example", Connections: 3, Failures: 3})
		x.open(nil)

		if page := x.shows("/"); !strings.Contains(page, `dot `+c.tone+`"><a href="`+x.console.home+`/sites/shop.example`) {
			t.Errorf("the site's dot is not %s", c.tone)
		}
		x.shows("/sites/shop.example", c.says)
	}
}

func TestSites_NameAVendorThatForbidsASite(t *testing.T) {
	t.Parallel()
	x := newRig(t, stopClock)
	x.put("acme", "", func(p *fleet.Proxy) { p.Attributes = nil })
	x.post(gatewayapi.ReportPath, gatewayapi.Report{
		Usage: []gatewayapi.Usage{{Principal: "default", Target: "bank.example", Connections: 1, Failures: 1}},
		Blocked: []gatewayapi.BlockedGroup{{
			Namespace: "crawl", Group: "proxy/acme", Host: "bank.example", Principal: "default",
			NextTrial: 3_600_000, ByVendor: true,
		}},
	})
	x.open(nil)

	for _, path := range []string{"/", "/sites", "/sites/bank.example"} {
		text := markup.ReplaceAllString(x.shows(path, "the vendor acme does not allow this site"), " ")
		if strings.Contains(text, "blocks") || strings.Contains(text, "has blocked") {
			t.Errorf("%s blames the site: %s", path, text)
		}
	}
}
