package cli

import (
	"encoding/json"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestTop_RoundsCosts(t *testing.T) {
	for want, row := range map[string]client.ActivityRow{
		"unknown": {CostPerHour: "0", BytesDown: 1},
		"0":       {CostPerHour: "0"},
		"<0.001":  {CostPerHour: "0.0004"},
		"0.019":   {CostPerHour: "0.0185"},
		"1.000":   {CostPerHour: "0.9999"},
		"12.35":   {CostPerHour: "12.345"},
	} {
		activity, _ := json.Marshal(client.Activity{Rows: []client.ActivityRow{row}})
		serveJSON(t, func(*http.Request) string { return string(activity) })
		runSteps(t, nil, []step{{"top", 0, `COST/H +VIA\n.* ` + want + ` +-\n`}})
	}
}

func TestTop_NamesListedProxiesByAddressAndLeavesTheQueueOutOfTheirTime(t *testing.T) {
	activity, _ := json.Marshal(client.Activity{Rows: []client.ActivityRow{
		{
			Key: "ns/list-1a", Address: "192.0.2.1:80", Failures: 2,
			Inspected: &client.InspectedActivity{LatencyMillis: 30_000, FetchMillis: 30},
		},
		{Key: "ns/list-2b", Address: "gate.example:80"},
		{Key: "ns/list-3c", Address: "gate.example:80"}, {Key: "ns/own"},
	}})
	serveJSON(t, func(*http.Request) string { return string(activity) })
	runSteps(t, nil, []step{
		{
			"top --by exit", 0,
			`\n192.0.2.1:80 [^a]* 30ms .*\ngate.example:80 \(ns/list-2b\) .*\ngate.example:80 \(ns/list-3c\) .*\nns/own `,
		},
		{"top --by principal", 0, `LATENCY .*\nns/list-1a .* 30.0s `},
		{"top --by exit -o json", 0, `"key": "ns/list-1a"`},
	})
}

func TestTop_RejectsInvalidFlags(t *testing.T) {
	for _, flag := range []string{"--by=proxy", "--site=", "--site=a,b"} {
		name, _, _ := strings.Cut(flag, "=")
		if _, stderr, code := epx("top " + flag); code != exit.Invalid || !strings.Contains(stderr, name+" must be") {
			t.Errorf("%s: exit code %d, %s", flag, code, stderr)
		}
	}
}

func TestUnknownPath_SuggestsThatTheOperatorIsOlder(t *testing.T) {
	serveReport(t, gatewayapi.Report{})
	t.Setenv("EGRESS_API", os.Getenv("EGRESS_API")+"/unknown")
	const hint = `no such path; the operator may be older than epx`
	runSteps(t, nil, []step{
		{"top", exit.Unreachable, hint},
		{"requests", exit.Unreachable, hint},
		{"status", exit.Unreachable, hint},
	})
}
