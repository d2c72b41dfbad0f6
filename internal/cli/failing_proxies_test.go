//go:build linux

package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestFailingProxies_ShowTheirLastErrorAndTheirCounts(t *testing.T) {
	const rejected, flaky = "the proxy rejected the credentials (407)", "6 of 7 recent tries failed, last error: status 502"
	h := startHost(t, problem{cause: func(h *fakeHost) {
		listed := func(name string) func(*fleet.Proxy) {
			return func(p *fleet.Proxy) { p.Source, p.Mode = name, "External" }
		}
		h.change("pq", fleet.Verdict{Health: fleet.Unhealthy, Message: rejected}, listed("acme"))
		h.change("rs", fleet.Verdict{Health: fleet.Healthy}, listed("own"))
	}})
	sendReport(t, gatewayapi.Report{
		ProxyFindings: []gatewayapi.ProxyFinding{
			{Proxy: "default/r", Trait: gatewayapi.Flaky, Tries: 7, Failures: 6, LastError: "status 502"},
		},
		Usage: []gatewayapi.Usage{shopUsage("s", "source/own", 1, 0)},
	})

	wantOutputs(t, map[string][]string{
		"status":         {`1 proxy is flaky: r.example:80 \(r, ` + flaky + `\)`},
		"status -o json": {`"lastError": "status 502"`},
	})

	fetch, stop := views{t, h.cluster}.openConsole()
	defer stop()
	const ofList = "health checks fail for 2 of 2 proxies, one like this: " + rejected
	for path, texts := range map[string][]string{
		"/":                   {flaky},
		"/proxies":            {flaky, rejected},
		"/proxies/default/r":  {flaky},
		"/providers":          {flaky, ofList},
		"/sites/shop.example": {flaky, ofList},
	} {
		eventually.Succeeds(t, path, func() error {
			page := fetch(path)
			for _, text := range texts {
				if !strings.Contains(page, text) {
					return fmt.Errorf("the page lacks %q", text)
				}
			}
			return nil
		})
	}
}
