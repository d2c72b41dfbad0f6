package exits_test

import (
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
)

// failAt lets a try for a new host fail as if the link were dead, and reports whether its proxy
// still counts as serving other hosts.
func failAt(t *testing.T, f *exitstest.Fleet, host string) (servesOthers bool) {
	try := f.TryAt(t, host, "", "/")
	found := try.Report(&exits.Outcome{Kind: exits.Failed, MayBeDeadLink: true})
	try.End(exits.Conclusion{Blame: exits.BlameUnclear})
	return found.ServesOthers
}

// A client can have its response, and send further requests, before the try of that response ends.
func TestResponse_VouchesForItsProxyWhenItArrivesAndNotWhenItsTryEnds(t *testing.T) {
	for name, respond := range map[string]func(*exits.Try){
		"an inspected response": func(try *exits.Try) {
			try.Received()
			try.Report(&exits.Outcome{
				Kind: exits.Inspected, FromSite: true, Summary: &site.Summary{},
			})
		},
		"a relayed response": func(try *exits.Try) {
			try.Received()
			try.Report(&exits.Outcome{Kind: exits.Relayed, FromSite: true})
		},
		"the first data of a tunnel": func(try *exits.Try) {
			try.Report(&exits.Outcome{Kind: exits.Opened, FromSite: true})
			try.Moved(0, 1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := exitstest.NewFleet(exitstest.Proxy("a"))
			earlier := f.Try(t, "", "/")
			respond(earlier)

			if !failAt(t, f, "first.test") {
				t.Error("the first failure after a response is not taken for a dead link")
			}
			earlier.End(exits.Conclusion{})
			failAt(t, f, "second.test")
			failAt(t, f, "third.test")
			if failAt(t, f, "fourth.test") {
				t.Error("the fourth failure since the response is still taken for a dead link")
			}

			var report gatewayapi.Report
			f.Manager.Report(&report, exits.Regular)
			if !slices.Equal(report.Doubted, []string{"ns/a"}) {
				t.Errorf("the operator is asked to check %v, want ns/a", report.Doubted)
			}
		})
	}
}
