package through_test

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

func TestEnvironment_ExemptsTheAPIsAndReportsOtherBypasses(t *testing.T) {
	remote := []string{"https://api.example:8090/base", ""}
	for name, c := range map[string]struct {
		through.Environment
		noProxy, notice string
	}{
		"remote API": {through.Environment{APIs: remote}, "api.example:8090", ""},
		"a Service":  {through.Environment{APIs: []string{"http://api.egress.svc:8090"}}, "api.egress.svc", ""},
		"Kubernetes": {through.Environment{Direct: remote}, "api.example", ""},
		"local API":  {through.Environment{APIs: []string{"http://[::1]:8090"}}, "127.0.0.1,::1,localhost", ""},
		"demo": {
			through.Environment{APIs: []string{"http://127.0.0.1:8090"}, Site: "http://127.0.0.1:2000"},
			"127.0.0.1/32,127.0.0.1:8090,localhost",
			"",
		},
		"star": {
			through.Environment{Direct: remote, NoProxy: []string{"*", "localhost, *"}},
			"api.example,localhost",
			`ignoring "*"`,
		},
		"every address": {through.Environment{NoProxy: []string{"0.0.0.0/0"}}, "", `ignoring "0.0.0.0/0"`},
		"inherited sites": {
			through.Environment{NoProxy: []string{".example,127.0.0.0/8", "10.0.0.0/8"}},
			".example,10.0.0.0/8,127.0.0.0/8",
			`directly to ".example,10.0.0.0/8"`,
		},
		"already exempted": {
			through.Environment{Direct: remote, NoProxy: []string{"api.example,::1"}},
			"::1,api.example",
			"",
		},
	} {
		variables, notices := c.Variables()
		if variables["no_proxy"] != c.noProxy || variables["NO_PROXY"] != c.noProxy {
			t.Errorf("%s: got %v, want %q in both cases", name, variables, c.noProxy)
		}
		if got := strings.Join(notices, "\n"); len(notices) > 1 ||
			!strings.Contains(got, c.notice) || c.notice == "" && got != "" {
			t.Errorf("%s: got the notices %q, want %q", name, notices, c.notice)
		}
	}
}

func TestEnvironment_LeadsWebSocketsThroughTheGateway(t *testing.T) {
	const proxy = "http://127.0.0.1:3128"
	variables, _ := through.Environment{Proxy: proxy}.Variables()
	for _, name := range []string{"ws_proxy", "wss_proxy", "WS_PROXY", "WSS_PROXY"} {
		if variables[name] != proxy {
			t.Errorf("%s is %q", name, variables[name])
		}
	}
}
