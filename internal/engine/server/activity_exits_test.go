package server

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestActivity_ExitsAreWhatEveryGatewayWouldPick(t *testing.T) {
	f := newPacedFixture(t)
	f.server.gateways.recent.timeout = time.Minute
	f.reportAs(t, "g", pagesFrom("shop.example", "a", 1))
	exitsOf := func(token string, q client.ActivityQuery) (exits []*client.SiteExits) {
		for _, row := range f.activityOf(t, token, q).Rows {
			exits = append(exits, row.Exits)
		}
		return exits
	}
	passingOver := func(names ...string) func(gatewayapi.RecentQuery) []gatewayapi.RecentResponse {
		return func(q gatewayapi.RecentQuery) []gatewayapi.RecentResponse {
			paused := gatewayapi.Standing{Proxies: names, Access: gatewayapi.InCooldown, Cause: gatewayapi.SkipsPaused}
			return []gatewayapi.RecentResponse{{Standings: map[string][]gatewayapi.Standing{q.Hosts[1]: {paused}}}}
		}
	}

	f.scriptedGateway(t, "busy", having())
	if got := exitsOf("a", client.ActivityQuery{Exits: true}); len(got) != 1 || got[0] != nil {
		t.Errorf("if no gateway has examined the host, the exits are %v", got)
	}

	f.scriptedGateway(t, "g", passingOver("ns/near", "ns/gone"))
	f.scriptedGateway(t, "h", passingOver("ns/near"))
	paused := map[string]string{"ns/near": "paused"}
	none := []*client.SiteExits{{Available: 1, Unusable: []string{"ns/near"}, Causes: paused}}
	other := []*client.SiteExits{{Available: 2, Usable: 1, Unusable: []string{"ns/near"}, Causes: paused}}
	for name, c := range map[string]struct {
		token string
		query client.ActivityQuery
		want  []*client.SiteExits
	}{
		"a principal's own site":   {"a", client.ActivityQuery{Exits: true}, none},
		"a query without exits":    {"a", client.ActivityQuery{}, []*client.SiteExits{nil}},
		"another principal's site": {"b", client.ActivityQuery{Site: "shop.example", Exits: true}, nil},
		"an observer's idle site":  {"observer", client.ActivityQuery{Site: "idle.example", Exits: true}, other},
	} {
		if diff := cmp.Diff(c.want, exitsOf(c.token, c.query)); diff != "" {
			t.Errorf("%s:\n%s", name, diff)
		}
	}
}
