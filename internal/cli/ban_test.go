package cli

import (
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestBanAndUnban(t *testing.T) {
	serveReport(t, gatewayapi.Report{})
	runSteps(t, nil, []step{
		{"ban", exit.Invalid, `name a proxy, an exit address or --session`},
		{"ban p --for 0s", exit.Invalid, `--for must be positive`},
		{"ban unknown", exit.NotFound, `no proxy has the name`},
		{"ban --session unknown", exit.NotFound, `there is no session unknown;`},
		{"ban --session unknown default/gone", exit.NotFound, `or no proxy default/gone`},
		{"ban p --target https://Shop.example/cart --rate-limited", 0, `^p is in cooldown for shop.example.\n$`},
		{"get cooldowns --target www.shop.example", 0, `\np +- +shop.example +rate_limited`},
		{"unban", exit.Invalid, `name a proxy, an exit address or --target`},
		{"unban p", 0, `Ended 1 cooldown\.`},
		{"get cooldowns -o json", 0, `^\[\]`},
	})
}

func TestUnban_CountsOnlyTheCooldownsOfItsTarget(t *testing.T) {
	const after = `{"proxy": "ns/e"}`
	const before = `{"proxy": "ns/a", "target": "www.shop.example"}, {"proxy": "ns/b", "target": "shop.example"},
		{"proxy": "ns/c", "target": "other.example"}, {"proxy": "ns/d"}, ` + after
	var lists atomic.Int32
	serveJSON(t, func(*http.Request) string {
		if lists.Add(1)%2 == 1 {
			return `{"cooldowns": [` + before + `]}`
		}
		return `{"cooldowns": [` + after + `]}`
	})
	runSteps(t, nil, []step{
		{"unban --target www.shop.example", 0, `1 cooldown remains.*\nEnded 2 cooldowns`},
		{"unban --target unknown.example", 0, `1 cooldown remains.*\nEnded 0 cooldowns`},
	})
}
