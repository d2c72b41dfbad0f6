package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
)

func TestTopAndStatus_SayWhatDoesNotHoldWithoutInspection(t *testing.T) {
	tunnel := func(host string) gatewayapi.Usage {
		return gatewayapi.Usage{
			Proxy: "default/p", Group: "default/proxy/p", Principal: "default",
			Target: host, BytesDown: 5000, Tunneled: true,
		}
	}
	serveReport(t, gatewayapi.Report{
		Usage: []gatewayapi.Usage{
			tunnel("shop.example"), tunnel("bank.example"), pagesFrom("bank.example"),
			tunnel("news.example"), tunnel("other.example"),
			// This is for robots.txt.
			{Proxy: "default/p", Principal: "default", Target: "shop.example", Results: gatewayapi.Results{Tries: 1}},
		},
	}, func(o *server.Options) {
		rate := site.RateLimit{Total: site.Rate{Count: 1, Seconds: 1}}
		o.Sites = &site.Holder{}
		o.Sites.Set(site.NewIndex([]*site.Spec{
			{
				Namespace: "default", Name: "shop", Hosts: []string{"shop.example"},
				RateLimit: rate, Robots: "examplebot",
			},
			{
				Namespace: "default", Name: "bank", Hosts: []string{"bank.example"},
				Passthrough: true, Refuse: []site.Resource{site.Image},
			},
			{Namespace: "default", Name: "news", Hosts: []string{"news.example"}, CooldownSeconds: 60},
			{Namespace: "unused", Name: "other", Hosts: []string{"other.example"}, Robots: "examplebot"},
		}))

		o.Pace = &pace.Scheduler{}
		o.Pace.Grant(pace.Caller{Gateway: "g"}, &gatewayapi.SiteDemand{
			Namespace: "default", Site: o.Sites.Index().Find("default", "shop.example").Key, Host: "shop.example",
			Lines: []gatewayapi.Line{{Principal: "default", Waiting: 1}}, RateLimit: rate,
		}, o.Clock.Now())
	})

	const (
		shop = `new tunnels are paced at a stated 1/s in total; its traffic is not inspected, so the Site shop cannot apply ` +
			`rateLimit \(a tunnel counts as one request\) or robots; pass --inspect to epx run or epx url\n`
		bank = `some of its traffic is not inspected, so the Site bank cannot apply refuse; remove its passthrough, and pass --inspect .*\n`
	)
	runSteps(t, nil, []step{
		{"status --check", 0, `\nSites:\n  bank.example: ` + bank + `  shop.example: ` + shop + `\z`},
		{"top", 0, shop},
	})
}
