package cli

import (
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestRequests_SaysThatNoGatewayIsConnected(t *testing.T) {
	serveReport(t, gatewayapi.Report{})
	runSteps(t, nil, []step{{"requests -o json", 0, `^No gateway is connected.*\n\[\]\n$`}})
}

func TestRequests_NamesListedProxiesByAddress(t *testing.T) {
	serveJSON(t, func(*http.Request) string {
		return `{"gateways":1,"continue":"a","requests":[{"time":"2030-01-01T00:00:00Z","principal":"default","result":"ok","tries":[
			{"proxy":"ns/list-1a","address":"192.0.2.1:80","result":"banned"}, {"proxy":"ns/list-2b","address":"gate.example:80","result":"banned"},
			{"proxy":"ns/list-3c","address":"gate.example:80","result":"banned"}, {"proxy":"ns/own","result":"ok"}]}]}`
	})
	runSteps(t, nil, []step{
		{"requests", 0, `1. 192.0.2.1:80: banned\n  2. gate.example:80 \(ns/list-2b\): banned\n.*\n  4. ns/own: ok`},
	})
}

func TestRequestsAndLogs_NameTheInvalidInput(t *testing.T) {
	for args, want := range map[string]string{
		"requests --site=":                 "--site must",
		"requests --site=a/b":              "--site must",
		"requests --result=blocked":        "--result must be ok, banned, rate_limited, relayed or failed",
		"requests --session=a/b":           "--session must",
		"requests --limit=1001":            "--limit must",
		"logs ../keys/x":                   "operator, gateway, events, epx, etcd or kube-apiserver",
		"logs etcd --kubeconfig=not-there": "epx up or epx serve, PROGRAM must be operator or gateway",
		"logs --tail=-2":                   "--tail must",
		"logs -o json":                     "--output does not apply",
	} {
		var out strings.Builder
		code := Run(append([]string{"epx", "--data-dir", t.TempDir()}, strings.Fields(args)...), nil, &out, &out)
		if code != exit.Invalid || !strings.Contains(out.String(), want) {
			t.Errorf("%s: %d, %s", args, code, &out)
		}
	}
}
