package summary

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestSummary_ExplainsTheCommonestFailure(t *testing.T) {
	const badCertificate = "got the error tls_certificate_error, such as one for shop.example"
	findings := []client.ProxyFinding{
		{Namespace: "ns", Name: "forger", Trait: "forging"},
		{Namespace: "ns", Name: "a", Trait: "slow"},
	}
	for _, c := range []struct{ code, proxy, want string }{
		{"client_left", "ns/a", "failed because the client stopped waiting, such as one for shop.example" +
			"; inspection holds a slow page back for about 8 seconds, unless its Site has streaming"},
		{"http_response_incomplete", "ns/a", "failed because the body broke off, such as one for shop.example"},
		{
			"tls_certificate_error", "ns/a",
			badCertificate + "; a certificate from a private authority needs --site-ca-file",
		},
		{"tls_certificate_error", "ns/forger", badCertificate},
	} {
		r := client.RecentRequest{
			Host: "shop.example", Error: c.code,
			Tries: []client.RecentTry{{Proxy: c.proxy}},
		}
		r.Tries[0].Error = c.code
		trouble := Trouble{failed: requestGroup{example: r, count: 8}}
		if got := trouble.Lines(findings); !slices.Equal(got, []string{"8 recent requests " + c.want}) {
			t.Errorf("%s through %s: %q", c.code, c.proxy, got)
		}
	}
}

func TestSummary_CountsBrokenBodiesAsFailed(t *testing.T) {
	var total Totals
	total.Add(client.UsageCost{
		Connections: 8, Failures: 8, BytesDown: 800, Results: client.UsageResults{Tries: 32},
	})
	if got := total.String(); got != "0 pages, 0 blocked, 8 failed; 0 of 32 tries were blocked; "+
		output.Volume(800)+"B" {
		t.Error(got)
	}
}

func TestSummary_NamesTheShareOfProbesAboveATenthOfTheBytes(t *testing.T) {
	for probeBytes, want := range map[int64]string{
		0:    "9MB at a cost of 1",
		1e6:  "10MB at a cost of 1",
		2e6:  "11MB at a cost of 1; health checks took 18% of the bytes",
		41e6: "50MB at a cost of 1; health checks took 82% of the bytes",
	} {
		pages := client.UsageCost{Connections: 2, BytesDown: 9e6, Cost: "1"}
		probes := client.UsageCost{Key: usage.Probes, BytesUp: probeBytes / 4, BytesDown: probeBytes * 3 / 4}

		var total Totals
		total.Add(pages)
		total.Add(probes)
		if got := total.String(); got != "2 connections, 0 failed; "+want {
			t.Errorf("%d bytes of probes give %q, want it to end with %q", probeBytes, got, want)
		}
	}
}

func TestSummary_SaysWhatTheCacheHasSavedOrThatItWouldSaveMuch(t *testing.T) {
	for use, want := range map[client.UsageCache]string{
		{}:                         "",
		{Hits: 1, SavedBytes: 2e6}: "the cache served 1 request, which saved 2MB",
		{Hits: 9, SavedBytes: 2e6, SavedCost: "0.5"}: "the cache served 9 requests, which saved 2MB and a cost of 0.5",
		{AvoidableBytes: 2e6, AvoidableCost: "0.1"}:  "",
		{AvoidableBytes: 2e3, AvoidableCost: "0.5"}:  "",
		{
			AvoidableBytes: 2e6, AvoidableCost: "0.5",
		}: "the same scripts, styles and fonts were fetched repeatedly; --cache would have saved about 2MB and a cost of 0.5",
	} {
		var total Totals
		total.Add(client.UsageCost{Cost: "1", Cache: use})
		if got := total.CacheLine(); got != want {
			t.Errorf("%+v gives %q, want %q", use, got, want)
		}
	}
}
