//go:build linux

package cli

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// startTiers starts a host with the list own of the proxies p and q. The proxies r, s and t are in
// tier 1.
func startTiers(t *testing.T, blocked []gatewayapi.BlockedGroup, usage ...gatewayapi.Usage) (*fakeHost, views) {
	h := startHost(t, problem{cause: func(h *fakeHost) {
		healthy := fleet.Verdict{Health: fleet.Healthy}
		h.change("pq", healthy, func(p *fleet.Proxy) { p.Source = "own" })
		h.change("rst", healthy, func(p *fleet.Proxy) { p.Tier = 1 })
	}})
	sendReport(t, gatewayapi.Report{Blocked: blocked, Usage: usage})
	return h, views{t, h.cluster}
}

func shopUsage(proxy, group string, pages, failures int64) gatewayapi.Usage {
	return gatewayapi.Usage{
		Proxy: "default/" + proxy, Group: "default/" + group, Principal: "default", Target: "shop.example",
		Connections: pages + failures, Failures: failures, Results: gatewayapi.Results{OK: pages, Tries: pages},
	}
}

var blockedList = []gatewayapi.BlockedGroup{{
	Namespace: "default", Group: "source/own", Host: "shop.example", Principal: "default", NextTrial: 600_000,
}}

func TestAttention_ABlockedListIsANoteWhileTheNextTierGetsThePages(t *testing.T) {
	h, v := startTiers(t, blockedList, shopUsage("r", "proxy/r", 60, 0))
	wantNote := func(note string) {
		t.Helper()
		wantOutputs(t, map[string][]string{"status": {`Sites:\n  shop.example blocks the \w+ own; ` + note + `\n`}})
		console, _ := v.console()
		posted, _ := v.webhook()
		if all := slices.Concat(v.status(), console, posted); len(all) > 0 {
			t.Errorf("the views ask for attention: %q", all)
		}
	}

	wantNote("100% of the requests use tier 1, the proxy r")
	fetch, stop := v.openConsole()
	eventually.True(t, "the site's page has the note", func() bool {
		page := fetch("/sites/shop.example")
		return strings.Contains(page, "use tier 1, the proxy r") && !strings.Contains(page, `class="banner bad"><b>shop.example`)
	})
	stop()

	// The block outlasts the crawl and its figures.
	h.clock.Step(20 * time.Minute)
	sendReport(t, gatewayapi.Report{Blocked: blockedList})
	wantNote("the last 60 pages came through tier 1, the proxy r")
}

func TestAttention_ABlockedListNeedsItUnlessOtherProxiesGetThePages(t *testing.T) {
	for name, usage := range map[string]gatewayapi.Usage{
		"only the list has had pages": shopUsage("p", "source/own", 60, 0),
		"the next tier fails":         shopUsage("r", "proxy/r", 6, 3),
	} {
		t.Run(name, func(t *testing.T) {
			_, v := startTiers(t, blockedList, usage)
			if got := v.status(); len(got) != 1 || !strings.HasPrefix(got[0], "shop.example blocks the ") {
				t.Errorf("epx status lists %q", got)
			}
		})
	}
}

func TestAttention_ABannedListIsANoteWhileTheNextTierGetsThePages(t *testing.T) {
	h, v := startTiers(t, nil, shopUsage("r", "proxy/r", 60, 0))
	api, err := client.New(client.Options{BaseURL: os.Getenv("EGRESS_API"), Token: os.Getenv("DISCOVERY_TOKEN")})
	h.must(err)
	for _, name := range []string{"p", "q"} {
		h.must(api.ReportProxy(t.Context(), "default", name, client.Report{Result: client.ResultBanned, Target: "shop.example"}))
	}

	wantOutputs(t, map[string][]string{"status": {`has banned every exit of the \w+ own; .* use tier 1, the proxy r\n`}})
	during := v.status()

	h.clock.Step(2 * time.Minute)
	sendReport(t, gatewayapi.Report{})
	if after := v.status(); len(during)+len(after) > 0 {
		t.Errorf("epx status lists %q during the crawl, and %q after it", during, after)
	}
}
