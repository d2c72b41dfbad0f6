package server

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestRelay_PassesBoundedListsToTheOtherGatewaysWhileTheyAreRecent(t *testing.T) {
	f := newFixture(t, withGateways)
	event := gatewayapi.ExitEvent{Namespace: "ns", Site: "shop.example", Exit: "a", Kind: gatewayapi.ExitServed, Age: 200}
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
	if !slices.Equal(got.ExitEvents, []gatewayapi.ExitEvent{event}) || len(got.LoginCookies) != gatewayapi.MaxLoginCookies {
		t.Errorf("another gateway has got %+v and %d cookies", got.ExitEvents, len(got.LoginCookies))
	}
	f.clock.Step(time.Minute)
	if late := f.reportAs(t, "i", gatewayapi.Report{}); len(late.ExitEvents)+len(late.LoginCookies) > 0 {
		t.Errorf("the lists of silent gateways are still passed on: %+v", late)
	}
}
