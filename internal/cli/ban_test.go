package cli

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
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
	serveJSON(t, func(r *http.Request) string {
		if r.URL.Path == "/v1/standings" {
			return `{"sites": [{"exits": 5, "usable": 4, "inCooldown": 1}]}`
		}
		if lists.Add(1)%2 == 1 {
			return `{"cooldowns": [` + before + `]}`
		}
		return `{"cooldowns": [` + after + `]}`
	})

	runSteps(t, nil, []step{
		{"unban --target www.shop.example", 0, `1 exit is in cooldown for all sites.*\nEnded 2 cooldowns`},
		{"unban --target unknown.example", 0, `1 exit is in cooldown for all sites.*\nEnded 0 cooldowns`},
	})
}

func TestBanAndUnban_TakeTheHostAndPortThatTopPrints(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		for name, host := range map[string]string{
			"list-1a": "192.0.2.1", "list-2b": "2001:db8::1",
			"list-3c": "gate.example", "list-4d": "gate.example",
		} {
			o.Fleet.Apply(&fleet.Proxy{
				Key: types.NamespacedName{Namespace: "default", Name: name}, UID: name,
				Source: "list", Endpoint: fleet.Endpoint{Scheme: "http", Host: host, Port: 80},
			})
		}
	})

	runSteps(t, nil, []step{
		{"ban 192.0.2.1:80", 0, `^192.0.2.1:80 is in cooldown for every site`},
		{"ban [2001:db8::1]:80", 0, `^\[2001:db8::1\]:80 is in cooldown`},
		{"ban 192.0.2.1:81", exit.NotFound, `no proxy has the name or the address`},
		{
			"ban gate.example:80", exit.Invalid,
			`2 proxies have the address gate.example:80; name one of them, such as list-3c`,
		},
		{"unban 192.0.2.1:80", 0, `Ended 1 cooldown\.`},
	})
}

func TestBanAndUnban_TakeALineOfAListAndShowNoPassword(t *testing.T) {
	serveReport(t, gatewayapi.Report{}, func(o *server.Options) {
		o.Fleet.Apply(&fleet.Proxy{
			Key: types.NamespacedName{Namespace: "default", Name: "list-1a"}, UID: "1a", Source: "list",
			Endpoint: fleet.Endpoint{Scheme: "http", Host: "192.0.2.1", Port: 80},
		})
	})

	for argument, isKnown := range map[string]bool{
		"192.0.2.1:80:user:hunter2":         true,
		"user:hunter2@192.0.2.1:80":         true,
		"http://user:hunter2@192.0.2.1:80/": true,
		"http://192.0.2.1:80":               true,
		"192.0.2.1:81:user:hunter2":         false,
		"192.0.2.1:81:user:hunter2/a":       false,
		"192.0.2.1:99999:user:hunter2":      false,
		"192.0.2.1,81,user,hunter2":         false,
		"192.0.2.1 81 user hunter2":         false,
		"ftp://user:hunter2@192.0.2.1:80":   false,
		"user:hunter2":                      false,
	} {
		for _, command := range []string{"ban", "unban", "ban --session=unknown"} {
			var printed strings.Builder
			code := Run(append(strings.Fields("epx "+command), argument), strings.NewReader(""), &printed, &printed)
			succeeds := isKnown && !strings.Contains(command, "--session")
			if (code == 0) != succeeds || strings.Contains(printed.String(), "hunter2") {
				t.Errorf("epx %s %s: exit code %d: %s", command, argument, code, &printed)
			}
		}
	}
}
