package affinity

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

func TestBrowsers_ManyCookiesAndSitesCostBoundedMemory(t *testing.T) {
	fleet, b, now := exitstest.NewFleet(exitstest.Proxy("a"), exitstest.Proxy("b")), &New(nil, nil).browsers, time.Now()
	for site := range 100 {
		for _, exit := range []string{"ns/a", "ns/b"} {
			image := &message.Request{
				Fields: []message.Field{{Name: "Sec-Fetch-Dest", Value: "image"}, {Name: "Cookie", Value: "id=1"}}}
			image.Inside = message.TLSTunnel
			req := &pipeline.Request{
				Request: image, From: exitstest.Client(), SiteHost: fmt.Sprintf("shop-%d.test", site),
			}
			req.LastTry = fleet.Try(t, exit, "/")

			var resp message.Head
			for n := range 2000 {
				resp.Fields = append(resp.Fields, message.Field{
					Name: "Set-Cookie", Value: fmt.Sprintf("c%d=%s", n, exit),
				})
			}
			req.Record.Arrived = now
			b.observe(req, &resp)
		}
	}

	var recent, later gatewayapi.Report
	b.findings.report(&recent, now)
	b.findings.report(&later, now.Add(findingTime+time.Second))
	if cookies := b.firstExits.Size(); cookies != maxBrowserCookies ||
		len(recent.Findings) != maxFindings || len(later.Findings) != 0 {
		t.Errorf("there are %d cookies and %d findings, of which %d outlast their time",
			cookies, len(recent.Findings), len(later.Findings))
	}
}
