package server

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// callWithQuery calls a route of the gateways, such as "GET /v1/gateway/watch", with an empty message.
func (f *fixture) callWithQuery(t *testing.T, route, query string) *http.Response {
	t.Helper()
	method, path, _ := strings.Cut(route, " ")
	req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+f.addr+path+query, strings.NewReader("{}"))
	req.Header.Set("Authorization", "Bearer "+gatewayToken)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return resp
}

// refusalOf returns the status, the code and the message of an error response.
func refusalOf(resp *http.Response) string {
	var body errorBody
	json.UnmarshalDecode(jsontext.NewDecoder(resp.Body), &body)
	return fmt.Sprint(resp.StatusCode, " ", body.Error, ": ", body.Message)
}

func TestProtocol_GatewaysFromTheLowestNumberOnAreServed(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", func(p *fleet.Proxy) { p.Price.PerRequest = money.Unit })
	for name, query := range map[string]string{
		"this build":      gatewayapi.Query("g"),
		"a newer gateway": fmt.Sprintf("?gateway=g&protocol=%d&lowestOperator=%d", gatewayapi.Protocol+1, gatewayapi.Protocol),
	} {
		resp := f.callWithQuery(t, "GET "+gatewayapi.WatchPath, query)
		if resp.StatusCode != http.StatusOK {
			t.Fatalf("%s: %s", name, refusalOf(resp))
		}
		if got := resp.Header.Get(gatewayapi.ProtocolHeader); got != strconv.Itoa(gatewayapi.Protocol) {
			t.Errorf("%s: the operator states the number %q", name, got)
		}

		snapshot := nextUpdate(t, jsontext.NewDecoder(resp.Body), func(gatewayapi.Update) bool { return true })
		if len(snapshot.Settings.Logins) != 1 || len(snapshot.Proxies) != 1 || !snapshot.Proxies[0].Available {
			t.Errorf("%s: the snapshot is %+v", name, snapshot)
		}
		if resp := f.callWithQuery(t, "POST "+gatewayapi.ReportPath, query); resp.StatusCode != http.StatusOK {
			t.Errorf("%s: a report gets %s", name, refusalOf(resp))
		}
	}
	f.wantGateways(t, "after two reports with one ID", &client.GatewayStatus{Connected: 1})
}

func TestProtocol_AMismatchIsRefusedOnEveryRoute(t *testing.T) {
	for name, c := range map[string]struct{ query, want string }{
		"a gateway whose number is too low": {
			"?gateway=g&protocol=1&lowestOperator=1",
			fmt.Sprintf("the gateway has protocol number 1, but the operator needs at least %d; upgrade the gateway",
				gatewayapi.LowestGateway),
		},
		"a gateway that needs a newer operator": {
			"?gateway=g&protocol=900&lowestOperator=800",
			fmt.Sprintf("the operator has protocol number %d, but the gateway needs at least 800; upgrade the operator",
				gatewayapi.Protocol),
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, withGateways)
			wantRefusal := func(route string) {
				if got := refusalOf(f.callWithQuery(t, route, c.query)); got != "409 protocol_mismatch: "+c.want {
					t.Errorf("%s: got %s", route, got)
				}
			}
			wantWarnings := func(want int) {
				if got := strings.Count(f.logs.String(), c.want); got != want {
					t.Errorf("the log has %d warnings, want %d:\n%s", got, want, f.logs)
				}
			}

			for route := range f.server.gateways.routes {
				wantRefusal(route)
			}
			f.wantGateways(t, "after the refusals", nil)
			wantWarnings(1)

			f.clock.Step(mismatchLogInterval)
			wantRefusal("POST " + gatewayapi.Prefix + "unknown")
			wantWarnings(2)
		})
	}
}

func TestProtocol_AMalformedQueryIsInvalid(t *testing.T) {
	f := newFixture(t, withGateways)
	for query, want := range map[string]string{
		"?gateway=g&protocol=two&lowestOperator=2":   "must be numbers",
		"?gateway=g&protocol=-1&lowestOperator=2":    "must be numbers",
		"?gateway=g&protocol=65536&lowestOperator=2": "must be numbers",
		"?gateway=g&protocol=2":                      "must be numbers",
		gatewayapi.Query("a/b"):                      "ID must be",
		"?gateway=g":                                 "must be numbers",
	} {
		got := refusalOf(f.callWithQuery(t, "GET "+gatewayapi.WatchPath, query))
		if !strings.HasPrefix(got, "400 invalid_request") || !strings.Contains(got, want) {
			t.Errorf("%s: got %s", query, got)
		}
	}
}
