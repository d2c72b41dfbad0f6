package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
)

func TestStatus_ShowsTheBusiestSiteAfterABroadCrawl(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	clock := clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC))
	traffic := usage.New(clock)
	var scheduler pace.Scheduler
	serveUsageAt(t, clock, func(o *server.Options) {
		o.Usage = traffic
		o.Pace = &scheduler
		o.Fleet.Apply(&fleet.Proxy{Key: types.NamespacedName{Namespace: "default", Name: "p"}})
	})
	crawl := func(host string, totals usage.Totals) {
		traffic.Add("default", "default/p", host, totals)
		scheduler.Grant(pace.Caller{Gateway: "g"}, &gatewayapi.SiteDemand{
			Namespace: "default", Site: host, Host: host, Lines: []gatewayapi.Line{{Principal: "default", Inspected: true}},
			Limits: []gatewayapi.Limit{{Accepted: 10, Span: 1000, Pause: 9000, Announced: true}},
		}, clock.Now())
	}
	for i := range 1000 {
		crawl(fmt.Sprintf("site%d.example", i), usage.Totals{Connections: 1})
	}
	crawl("zoo.example", usage.Totals{Connections: 500, Results: usage.Results{OK: 300, Banned: 200}})
	got, notes, _ := runUsage("status")
	for _, want := range []string{"Last hour   1500 requests", "WAITING\nzoo.example", "zoo.example has blocked 200 of 500 recent requests"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing from\n%s%s", want, got, notes)
		}
	}
}

func TestTopStatusAndRequests_SayWhatTheSitesDo(t *testing.T) {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	const gatewayToken = "the-token-of-the-gateways"
	serveUsageAt(t, clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC)), func(o *server.Options) {
		o.Gateway.Token = gatewayToken
		o.Fleet.Apply(&fleet.Proxy{Key: types.NamespacedName{Namespace: "default", Name: "p"}})
	})
	report, _ := json.Marshal(gatewayapi.Report{
		Usage: []gatewayapi.Usage{{
			Proxy: "default/p", Principal: "default", Target: "shop.example", Connections: 50, Forbidden: 10, Controls: 3,
			Results: gatewayapi.Results{OK: 40, Banned: 10, Tries: 63, BlockedTries: 20}, Rejections: map[string]int64{"403": 20},
		}},
		Findings: []gatewayapi.Finding{
			{Namespace: "default", Host: "shop.example", Principal: "default", Conclusion: gatewayapi.Forbids, Sign: "403"},
			{Namespace: "default", Host: "news.example", Principal: "default", Conclusion: gatewayapi.Down, Sign: "\x1b[2J", For: 40_000},
		},
		Waiting: []gatewayapi.Waiting{{Principal: "default", Host: "news.example", Cause: gatewayapi.ForPause, Count: 8, Longest: 12_000}},
	})
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, os.Getenv("EGRESS_API")+gatewayapi.ReportPath+"?id=g", bytes.NewReader(report))
	req.Header.Set("Authorization", "Bearer "+gatewayToken)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	resp.Body.Close()

	const (
		down     = `has been down for 40 s \( \[2J\); the crawl stands still: 8 requests have waited up to 12 s for a pause to end\n`
		forbids  = `forbids some URLs \(403\) through exits that work; 20% of the requests are for forbidden URLs\n`
		evidence = ` +rejected tries: 20 with 403; 3 control requests\n`
	)
	for command, patterns := range map[string][]string{
		"top":            {`shop.example +40.0 +0 +0% .*\n  ` + forbids + evidence, `news.example +0 +0 +- +- +- +- +- +8 .*\n  ` + down},
		"status":         {`Sites:\n  shop.example ` + forbids + evidence + `\nNeeds attention:\n(.*\n)*  news.example ` + down},
		"status -o json": {`"conclusion": "down"`, `"cause": "pause"`},
		"requests":       {`Sites:\n  news.example ` + down + `\z`},
	} {
		out, notes, _ := runUsage(command)
		for _, pattern := range patterns {
			if !regexp.MustCompile(pattern).MatchString(out + notes) {
				t.Errorf("epx %s does not match %s:\n%s%s", command, pattern, out, notes)
			}
		}
	}
}
