package console

import (
	"strings"
	"testing"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

func TestOverview_SaysWhyACrawlIsSlowAndListsItFirst(t *testing.T) {
	t.Parallel()
	limit := site.RateLimit{Total: site.Rate{Count: 1, Seconds: 60}}
	sites := site.NewIndex([]*site.Spec{
		{Namespace: "crawl", Name: "slow", Hosts: []string{"slow.example"}, RateLimit: limit},
	})
	x := newRig(t, func(o *server.Options) {
		o.Clock = clocktesting.NewFakeClock(o.Clock.Now())
		o.Sites = &site.Holder{}
		o.Sites.Set(sites)
	})
	x.put("a", "192.0.2.1")
	pages := func(host string, n int64, latency gatewayapi.Millis) gatewayapi.Usage {
		return gatewayapi.Usage{
			Proxy: "crawl/a", Group: "crawl/proxy/a", Principal: "default", Target: host,
			Connections: n, Results: gatewayapi.Results{OK: n, Tries: n},
			Latency: latency * gatewayapi.Millis(n), FetchTime: 40 * gatewayapi.Millis(n),
		}
	}
	x.carry(pages("busy.example", 500, 40), pages("slow.example", 10, 5200))
	x.post(gatewayapi.PacePath, gatewayapi.PaceRequest{Sites: []gatewayapi.SiteDemand{{
		Namespace: "crawl", Site: sites.Find("crawl", "slow.example").Key, Host: "slow.example", RateLimit: limit,
		Lines: []gatewayapi.Line{{Principal: "default", Waiting: 26, Inspected: true}},
	}}})
	x.open(nil)

	page := x.shows("/", "Queued requests 26 now",
		"1/m 26 5,200 ms 40 ms paced at a stated 1/m in total busy.example 1 of 1")
	for _, row := range []string{
		`dot warn"><a href="` + x.console.home + "/sites/slow.example", `dot ok"><a href="` + x.console.home + "/sites/busy.example",
	} {
		if !strings.Contains(page, row) {
			t.Errorf("the overview lacks %s", row)
		}
	}
}

func TestWithoutKubernetes_PagesHaveOnlyColumnsThatSaySomething(t *testing.T) {
	t.Parallel()
	x := newRig(t)
	x.put("a", "", func(p *fleet.Proxy) { p.Attributes = nil })
	x.hold("default", "cart")
	x.carry(gatewayapi.Usage{Proxy: "crawl/a", Principal: "default", Target: "shop.example", Connections: 1})
	x.open(func(o *Options) { o.Kube = nil })

	x.shows("/proxies", "Proxy State Latency Open Data Kept from a Available")
	x.shows("/principals", "Principal Sessions Proxies held", "Principal Proxy Sessions default a cart")
	x.shows("/sites/shop.example", "Group State Traffic now In cooldown a proxy")
	for _, path := range []string{"/", "/proxies", "/proxies/crawl/a", "/sites", "/principals"} {
		text := markup.ReplaceAllString(x.shows(path), " ")
		if strings.Contains(strings.ToLower(text), "lease") || strings.Contains(text, "crawl ") {
			t.Errorf("%s names leases or the namespace: %s", path, text)
		}
	}

	x.put("b", "192.0.2.2", func(p *fleet.Proxy) {
		p.Key.Namespace = "other"
		p.Tier = 1
		p.Cap = 2
	})
	x.shows("/proxies", "Proxy State Exit Tier Latency Open Leases Data Kept from Attributes a crawl")
}
