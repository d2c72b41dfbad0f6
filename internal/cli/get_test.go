package cli

import (
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestGet_WithOnlyAnAPI(t *testing.T) {
	serveReport(t, gatewayapi.Report{})
	t.Setenv("EPX_DATA_DIR", "")
	t.Setenv("XDG_DATA_HOME", t.TempDir())
	runSteps(t, nil, []step{
		{"get proxies q default/p", 0, `^NAME +STATE .*\nq .*\np .*\n$`},
		{"get proxies nobody", exit.NotFound, `there is no proxy "nobody"`},
		{"get proxies --pool de", 0, `^No proxy matches`},
		{"get proxies -n other -o json", 0, `^\[\]`},
		{"get leases", 0, `There are no leases`},
		{"get sites", 0, `There are no sites`},
		{"get pools", exit.Unreachable, `needs the Kubernetes API`},
		{
			"create site shop.example --api https://127.0.0.1:1", exit.Unreachable,
			`ask the gateway's administrator to run it\n$`,
		},
	})
}

func TestGet_FromACluster(t *testing.T) {
	runSteps(t, fakeCluster(t), []step{
		{"get providers", 0, `\nown +local +Pending`},
		{"get vendors", 0, `There are no vendors`},
		{
			"create vendor acme --endpoint 127.0.0.1:7777 --no-auth --no-wait --price-per-gb 4 --budget 5/day",
			0, `Created`,
		},
		{"get vendors acme", 0, `\nacme +Pending +127.0.0.1:7777 +1 +4 +acme +source=acme`},
	})
}

func TestGetProxies_ShowsTheCauseFromTheFirstFailedProbeOn(t *testing.T) {
	serveJSON(t, func(r *http.Request) string {
		if r.URL.Path != "/v1/proxies" {
			return `{"count": 0, "cooldowns": []}`
		}
		const rest = `"namespace": "default", "url": "http://a.test:3128", "ip": "a.test", "port": 3128, "phase": "Provisioning", "failure": "connection refused"}`
		return `{"count": 2, "proxies": [{"name": "dead", "mode": "External", ` +
			rest + `, {"name": "vm", "mode": "Managed", ` + rest + `]}`
	})

	runSteps(t, nil, []step{
		{"get proxies", 0, `CAUSE\ndead +Failing .* a.test:3128 .* connection refused\nvm +Provisioning `},
		{"get proxies dead -o json", 0, `(?s)"phase": "Provisioning".*"failure": "connection refused"`},
	})
}
