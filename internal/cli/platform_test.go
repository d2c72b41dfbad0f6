//go:build unix

package cli

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
)

func TestTopAndStatus_ShowAPlatformAsOneLine(t *testing.T) {
	scheduler := &pace.Scheduler{}
	serveReport(t, gatewayapi.Report{
		Usage: []gatewayapi.Usage{pagesFrom("other.example")},
		Findings: []gatewayapi.Finding{
			{
				Namespace: "default", Principal: "default", Host: "shop.example",
				Platform: site.Shopify, Hosts: 150, Conclusion: gatewayapi.Limits, Sign: "429",
			},
			{
				Namespace: "default", Principal: "default", Host: "dead.example",
				Hosts: 2, Conclusion: gatewayapi.NeverServed,
			},
		},
		Waiting: []gatewayapi.Waiting{
			{Principal: "default", Host: "shop.example", Cause: gatewayapi.ForPause, Count: 4, Longest: 6000},
		},
	}, func(o *server.Options) { o.Pace = scheduler })

	scheduler.Grant(pace.Caller{Gateway: "g"}, &gatewayapi.SiteDemand{
		Namespace: "default", Site: site.PlatformKey(site.Shopify, "default"), Host: "last.example",
		Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		Lines:  []gatewayapi.Line{{Principal: "default", Waiting: 3, Inspected: true}},
	}, time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC))

	const line = "Shopify (150 hosts, such as shop.example) limits the rate (429) for all of them together; " +
		"paced at a learned 0.87/s per exit for Shopify (3 queued); 4 requests have waited up to 6 s for a cooldown to end\n"
	wantOutputs(t, map[string][]string{
		"status":         {`\nShopify +- +- +0.87/s +3 `, regexp.QuoteMeta("Sites:\n  " + line + "\n")},
		"top":            {strings.ReplaceAll(regexp.QuoteMeta(line), " ", `\s+`)},
		"status -o json": {`"problems": \[\]`, `"platform": "Shopify"`},
	})
}

func TestStatus_SuggestsACommandThatMakesAPlatformOfASharedLimit(t *testing.T) {
	serveReport(t, gatewayapi.Report{Findings: []gatewayapi.Finding{{
		Namespace: "default", Principal: "default", Host: "shop.example", Hosts: 12,
		Conclusion: gatewayapi.SharedLimit, Sign: "430",
		Header: "X-Powered-By:Store front/1.0_",
	}}})

	out, notes, code := epx("status --check")
	printed := regexp.MustCompile(`\n12 hosts, such as shop.example, have blocked an exit together \(430\) and may share one limit\n` +
		`.* have the gateway's administrator run:\n +epx ([^']+) '([^']+)' (.+)\n`).FindStringSubmatch(out)
	if code != 0 || printed == nil {
		t.Fatalf("epx status --check exits with %d:\n%s%s", code, out, notes)
	}

	args := append(append(strings.Fields(printed[1]), printed[2], "--dry-run"), strings.Fields(printed[3])...)
	_, manifest, notes := offline(t, "", args...)
	objects, err := embedded.Decode(t.Context(),
		[]embedded.File{{Path: "site.yaml", Data: []byte(manifest)}}, "default")
	if err != nil {
		t.Fatalf("%q: %v\n%s", args, err, notes)
	}

	page := message.Head{Fields: []message.Field{{Name: "x-powered-by", Value: "Store front/1.0_"}}}
	if got := site.NewIndex([]*site.Spec{siteobject.Spec(objects.Sites[0])}).PlatformOf("default",
		&page); got != "platform-x-powered-by-store-front-1-0" {
		t.Errorf("a page with the field belongs to the platform %q", got)
	}
}
