package standing_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/standing"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func told(access gatewayapi.Access, cause gatewayapi.SkipCause, proxies ...string) []gatewayapi.Standing {
	return []gatewayapi.Standing{{Proxies: proxies, Access: access, Cause: cause}}
}

func TestDescribe_AnExitStandsAsWellAsItsBestProxy(t *testing.T) {
	table := standing.NewTable(time.Now())
	for name, exit := range map[string]string{"a": "192.0.2.1", "b": "192.0.2.1", "c": "", "d": ""} {
		table.AddProxy(name, "", exit)
	}
	table.AddCooldown("a", "shop.test")
	table.AddCooldown("c", "")
	table.AddGateway("www.shop.test", told(gatewayapi.LastChoice, gatewayapi.SkipsResting, "b", "c", "hidden"))

	all := table.Describe([]string{"www.shop.test", "shop.test"})
	want := []client.SiteStanding{
		{Exits: 3, Usable: 2, InCooldown: 1, Unchecked: true},
		{Target: "www.shop.test", Exits: 3, Usable: 1, LastChoices: 1, InCooldown: 1},
		{Target: "shop.test", Exits: 3, Usable: 2, InCooldown: 1, Unchecked: true},
	}
	if fmt.Sprint(all.Sites) != fmt.Sprint(want) {
		t.Errorf("got %+v, want %+v", all.Sites, want)
	}
	if len(all.Proxies) != 1 || all.Proxies[0].Proxy != "b" {
		t.Errorf("got the standings %+v, want only that of b", all.Proxies)
	}
}

func TestAddGateway_TheMostSevereGatewayDecidesInAnyOrder(t *testing.T) {
	replies := [][]gatewayapi.Standing{
		nil, told(gatewayapi.LastChoice, gatewayapi.SkipsResting, "a"), told(gatewayapi.InCooldown, gatewayapi.SkipsPaused, "a"),
		{{Proxies: []string{"a"}, Access: gatewayapi.Excluded, Cause: gatewayapi.SkipsForBudget, OpenToOthers: true}},
		told("unknown", "unknown", "a"),
	}
	for first := range replies {
		table := standing.NewTable(time.Now())
		table.AddProxy("a", "", "")
		for i := range replies {
			table.AddGateway("shop.test", replies[(first+i)%len(replies)])
		}
		if got := table.Exits("shop.test").Causes["a"]; got != "paused" {
			t.Errorf("beginning with reply %d, the cause is %q", first, got)
		}
	}
}
