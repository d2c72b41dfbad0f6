package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestRelay_PassesBoundedListsToTheOtherGatewaysWhileTheyAreRecent(t *testing.T) {
	f := newFixture(t, withGateways)
	event := gatewayapi.ExitEvent{
		Namespace: "ns", Site: "shop.example", Exit: "a", Kind: gatewayapi.ExitServed, Age: 200,
	}
	report := gatewayapi.Report{
		ExitEvents:   []gatewayapi.ExitEvent{{Exit: strings.Repeat("x", 1000)}, {Exit: "future", Age: -1}, event},
		LoginCookies: make([]gatewayapi.CookieDigest, 2*gatewayapi.MaxLoginCookies),
	}
	f.reportAs(t, "g", report)
	if own := f.reportAs(t, "g", report); len(own.ExitEvents)+len(own.LoginCookies) > 0 {
		t.Errorf("a gateway has got its own lists: %+v", own)
	}

	f.reportAs(t, "g", gatewayapi.Report{Uncounted: true})
	f.reportAs(t, "h", gatewayapi.Report{LoginCookies: report.LoginCookies})
	f.clock.Step(time.Second)
	event.Age += 1000
	got := f.reportAs(t, "i", gatewayapi.Report{})
	if !slices.Equal(got.ExitEvents, []gatewayapi.ExitEvent{event}) ||
		len(got.LoginCookies) != gatewayapi.MaxLoginCookies {
		t.Errorf("another gateway has got %+v and %d cookies", got.ExitEvents, len(got.LoginCookies))
	}

	f.clock.Step(time.Minute)
	if late := f.reportAs(t, "i", gatewayapi.Report{}); len(late.ExitEvents)+len(late.LoginCookies) > 0 {
		t.Errorf("the lists of silent gateways are still passed on: %+v", late)
	}
}

func TestRelay_DropsOversizedFactsAboutSites(t *testing.T) {
	f := newFixture(t, withGateways)
	fact := gatewayapi.SiteFact{
		Sign: site.Sign{Outcome: site.Limited, Name: "429", HasRetryAfter: true}, Meaning: "limit",
	}
	f.reportAs(t, "g", gatewayapi.Report{Rejecting: []gatewayapi.RejectingSite{
		{Site: "many.example", Facts: make([]gatewayapi.SiteFact, gatewayapi.MaxSiteFacts+1)},
		{Site: "long.example", Facts: []gatewayapi.SiteFact{{Meaning: strings.Repeat("x", 1000)}}},
		{Site: "shop.example", Facts: []gatewayapi.SiteFact{fact}},
	}})

	if got := f.reportAs(t, "h", gatewayapi.Report{}).Rejecting; len(got) != 1 ||
		!slices.Equal(got[0].Facts, []gatewayapi.SiteFact{fact}) {
		t.Errorf("another gateway has got %+v", got)
	}
}
