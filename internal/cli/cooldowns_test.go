package cli

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestGetCooldowns_ListsExitsThatASiteHasRefused(t *testing.T) {
	crawl := gatewayapi.Crawl{Namespace: "default", Site: "shop.example", Principal: "default"}
	serveReport(t, gatewayapi.Report{Treatments: []gatewayapi.Treatment{
		{Crawl: crawl, Host: "shop.example", Name: "default/p", ID: "p/0", Refused: true},
	}})

	runSteps(t, nil, []step{
		{"get cooldowns", 0, `\np +- +shop.example +blocked +- +p.example:80 +last choice\n$`},
		{"get cooldowns --target other.example", 0, `There are no cooldowns`},
		{"ban p --target shop.example", 0, ``},
		{"get cooldowns", 0, `STANDING\np +- +shop.example +banned [^\n]*\n$`},
		{"unban --target shop.example", 0, ``},
		{"get cooldowns", 0, `There are no cooldowns`},
	})
}
