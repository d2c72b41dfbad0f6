package cli

import (
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestGetCooldowns_ListsExitsThatASiteHasRefused(t *testing.T) {
	crawl := gatewayapi.Crawl{Namespace: "default", Site: "shop.example", Principal: "default"}
	serveReport(t, gatewayapi.Report{Treatments: []gatewayapi.Treatment{
		{Crawl: crawl, Host: "shop.example", Name: "default/p", ID: "p/0", Refused: true},
	}})

	runSteps(t, nil, []step{
		{"get cooldowns", 0, `\np +- +shop.example +refused +- +p.example:80\n$`},
		{"get cooldowns --target other.example", 0, `There are no cooldowns`},
		{"ban p --target shop.example", 0, ``},
		{"get cooldowns", 0, `ADDRESS\np +- +shop.example +banned [^\n]*\n$`},
		{"unban --target shop.example", 0, ``},
		{"get cooldowns", 0, `There are no cooldowns`},
	})
}

func TestGetCooldowns_ListsExitsThatAGatewayPassesOver(t *testing.T) {
	serveJSON(t, func(r *http.Request) string {
		if r.URL.Path == "/v1/activity" {
			return `{"activity": [{"key": "shop.example", "pausedProxies": ["ns/a"],
				"exits": {"causes": {"ns/b": "refused", "ns/c": "resting", "ns/d": "tier"}}}]}`
		}
		return `{"cooldowns": [], "proxies": []}`
	})

	runSteps(t, nil, []step{{"get cooldowns", 0, `ADDRESS\n\S*a .* paused .*\n\S*b .* refused .*\n\S*c .* resting .*\n$`}})
}
