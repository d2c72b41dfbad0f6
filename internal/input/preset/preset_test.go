package preset_test

import (
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/preset"
)

func presets(t *testing.T) map[string]*preset.Preset {
	t.Helper()
	all, err := preset.All()
	if err != nil {
		t.Fatal(err)
	}

	byName := map[string]*preset.Preset{}
	for i := range all {
		byName[all[i].Name] = &all[i]
	}
	return byName
}

// finish returns the credentials of the exit with the ID 12345678 for an account with the preset's
// example login.
func finish(p *preset.Preset, maxAge *v1alpha1.Duration, country string) string {
	spec := fleet.RotatingSpec(p.Spec(maxAge))
	username, password, _ := strings.Cut(p.Login, ":")
	via := spec.Finish(proxyspec.Proxy{Username: username, Password: password},
		spec.NewExit(2345678, map[string]string{"country": country}))
	return via.Username + ":" + via.Password
}

func TestPresets_FollowTheVendorsGrammars(t *testing.T) {
	grammars := map[string]struct{ anywhere, germany string }{
		"apify": {"groups-GROUP,session-12345678:PASSWORD", "groups-GROUP,session-12345678,country-DE:PASSWORD"},
		"brightdata": {
			"brd-customer-CUSTOMER-zone-ZONE-session-12345678:PASSWORD",
			"brd-customer-CUSTOMER-zone-ZONE-country-de-session-12345678:PASSWORD",
		},
		"dataimpulse": {"USER__sessid.12345678:PASSWORD", "USER__cr.de;sessid.12345678:PASSWORD"},
		"iproyal": {
			"USER:PASSWORD_session-12345678_lifetime-10m",
			"USER:PASSWORD_country-de_session-12345678_lifetime-10m",
		},
		"netnut": {"USER-res-any-sid-12345678:PASSWORD", "USER-res-de-sid-12345678:PASSWORD"},
		"oxylabs": {
			"customer-USER-sessid-12345678-sesstime-10:PASSWORD",
			"customer-USER-cc-DE-sessid-12345678-sesstime-10:PASSWORD",
		},
		"soax": {
			"package-NUMBER-sessionid-12345678-sessionlength-600:PASSWORD",
			"package-NUMBER-country-de-sessionid-12345678-sessionlength-600:PASSWORD",
		},
		"webshare": {"USER-12345678:PASSWORD", "USER-de-12345678:PASSWORD"},
		"zyte":     {"KEY:", "KEY:"},
	}

	all := presets(t)
	if len(all) != len(grammars) {
		t.Errorf("there are %d presets and %d grammars", len(all), len(grammars))
	}

	for name, p := range all {
		want := grammars[name]
		for country, want := range map[string]string{
			"": want.anywhere, "de": want.germany, "de-sessid-1": want.anywhere,
		} {
			if got := finish(p, nil, country); got != want {
				t.Errorf("%s with country=%s: got %s, want %s", name, country, got, want)
			}
		}

		if len(p.Sources) == 0 || !strings.HasPrefix(p.Sources[0], "https://") {
			t.Errorf("%s has the sources %q", name, p.Sources)
		}
	}
}

func TestPresets_SayWhenTheyWereChecked(t *testing.T) {
	for name, p := range presets(t) {
		if _, err := time.Parse(time.DateOnly, p.Checked); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestPresets_AskForALifetimeOfAtLeastMaxAge(t *testing.T) {
	all := presets(t)
	for name, want := range map[string]string{
		"oxylabs": "-sesstime-2:", "iproyal": "_lifetime-2m", "soax": "-sessionlength-90:",
	} {
		if got := finish(all[name], v1alpha1.NewDuration(90*time.Second), ""); !strings.Contains(got, want) {
			t.Errorf("%s: %s lacks %s", name, got, want)
		}
	}
}

func TestPresets_WebshareAdmitsOnlyCountries(t *testing.T) {
	choices := fleet.RotatingSpec(presets(t)["webshare"].Spec(nil)).Choices
	for value, want := range map[string]bool{"us": true, "no": true, "rotate": false, "1234": false} {
		if got := choices.Admits("country", value); got != want {
			t.Errorf("country=%s is admitted: %v", value, got)
		}
	}
}

func TestPresets_NetnutKnowsBritainOnlyAsUK(t *testing.T) {
	choices := fleet.RotatingSpec(presets(t)["netnut"].Spec(nil)).Choices
	for value, want := range map[string]bool{"uk": true, "any": true, "no": true, "gb": false} {
		if got := choices.Admits("country", value); got != want {
			t.Errorf("country=%s is admitted: %v", value, got)
		}
	}
}

func TestPresets_KeepTheirOwnLimits(t *testing.T) {
	for name, p := range presets(t) {
		username, _, _ := strings.Cut(p.Login, ":")
		if err := errors.Join(p.Limits.Check(p.Spec(nil)), p.Limits.CheckUsername(username)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// meaningOf returns what a preset makes of a response to a plain request, or "".
func meaningOf(t *testing.T, p *preset.Preset, response string) proxyspec.Meaning {
	t.Helper()
	via := fleet.RotatingSpec(p.Spec(nil)).Finish(proxyspec.Proxy{}, rotating.Exit{})
	conn := wire.Replay([]byte("HTTP/1.1 " + response + "\r\nContent-Length: 0\r\n\r\n"))
	var head http1.Head
	if err := head.ReadResponse(conn, http.MethodGet, upstream.MaxHeaderBytes); err != nil {
		t.Fatal(err)
	}
	return meaningIn(via.Explain(&head.Head, upstream.ErrorBody(conn, &head.Head)))
}

func meaningIn(err error) proxyspec.Meaning {
	if explained, ok := errors.AsType[*proxyspec.VendorError](err); ok {
		return explained.Meaning
	}
	return ""
}

func TestPresets_ExplainTheVendorsErrors(t *testing.T) {
	all := presets(t)
	for _, c := range []struct {
		preset, response string
		want             proxyspec.Meaning
	}{
		{"brightdata", "407 Auth failed\r\nx-brd-err-code: client_10020", proxyspec.Exhausted},
		{"brightdata", "502 Proxy Error\r\nx-brd-err-code: client_10100", proxyspec.Exhausted},
		{"brightdata", "502 Proxy Error\r\nProxy-Status: brd; details=\"client_10100\"", proxyspec.Exhausted},
		{"brightdata", "502 Proxy Error\r\nx-brd-err-code: client-10100", proxyspec.Exhausted},
		{"brightdata", "502 Proxy Error\r\nProxy-Status: brd; details=\"client-10100: limit\"", proxyspec.Exhausted},
		{"brightdata", "502 Proxy Error\r\nProxy-Status: brd; details=\"peer-30030\"", proxyspec.NoExit},
		{"brightdata", "403 Forbidden\r\nProxy-Status: brd; details=\"policy-20050\"", proxyspec.SiteProhibited},
		{"brightdata", "502 Proxy Error\r\nProxy-Status: brd; next-hop=\"shop.example:10100\"", ""},
		{"brightdata", "400 Bad Request\r\nx-brd-err-code: client_10061", proxyspec.NoExit},
		{"brightdata", "400 Bad Request\r\nx-brd-err-code: client_10062", proxyspec.NoExit},
		{"brightdata", "502 Proxy Error\r\nx-brd-err-code: peer_30030", proxyspec.NoExit},
		{"brightdata", "502 Proxy Error: No peers available", proxyspec.NoExit},
		{"brightdata", "403 Forbidden\r\nx-brd-err-code: policy_20050", proxyspec.SiteProhibited},
		{"brightdata", "402 Payment Required\r\nx-brd-err-code: policy_20130", proxyspec.RequestRefused},
		{"brightdata", "402 Payment Required\r\nProxy-Status: brd; details=\"policy_20140\"", proxyspec.RequestRefused},
		{
			"brightdata",
			"400 Bad Request\r\nx-brd-error-code: premium\r\nx-brd-error: Premium permissions are needed",
			proxyspec.RequestRefused,
		},
		{
			"brightdata", "400 Bad Request\r\nx-brd-err-code: client_10061\r\nx-brd-error: Peer not found",
			proxyspec.NoExit,
		},
		{"zyte", "400 Bad Request\r\nZyte-Error-Type: /request/invalid", proxyspec.RequestRefused},
		{"zyte", "407 Proxy Authentication Required\r\nZyte-Error-Type: /auth/key-not-found", proxyspec.LoginRejected},
		{
			"brightdata",
			"429 Too Many Requests\r\nx-brd-error-code: client_10110\r\nx-brd-error: Requests rate from account is too high",
			proxyspec.AccountLimited,
		},
		{"brightdata", "429 Too Many Requests\r\nx-brd-err-code: client_10110", proxyspec.AccountLimited},
		{"brightdata", "429 Too Many Requests\r\nx-brd-error: The request was auto-throttled", proxyspec.SiteLimited},
		{
			"brightdata", "502 Bad Gateway\r\nx-brd-error-code: rate_limit\r\nx-brd-error: Navigation failed",
			proxyspec.SiteLimited,
		},
		{
			"brightdata",
			"502 Bad Gateway\r\nx-brd-error-code: reject_block\r\nx-brd-error: captcha or protection page found",
			proxyspec.NoExit,
		},
		{"brightdata", "407 Auth failed\r\nx-brd-err-code: client_10000\r\nx-brd-error: Auth failed", ""},
		{"zyte", "403 Forbidden\r\nZyte-Error-Type: /auth/account-suspended", proxyspec.Exhausted},
		{"zyte", "429 Too Many Requests\r\nZyte-Error-Type: /limits/over-user-limit", proxyspec.AccountLimited},
		{"zyte", "429 Too Many Requests\r\nZyte-Error-Type: /limits/over-org-domain-limit", proxyspec.SiteLimited},
		{"zyte", "503 Service Unavailable\r\nZyte-Error-Type: /limits/over-global-limit", proxyspec.SiteLimited},
		{"zyte", "451 Unavailable\r\nZyte-Error-Type: /download/domain-forbidden", proxyspec.SiteProhibited},
		{"zyte", "520 Ban\r\nZyte-Error-Type: /download/temporary-error", proxyspec.NoExit},
		{"dataimpulse", "407 TRAFFIC_EXHAUSTED", proxyspec.Exhausted},
		{"dataimpulse", "407 THREADS_EXHAUSTED", ""},
		{"dataimpulse", "503 NO_RAY", proxyspec.NoExit},
		{"dataimpulse", "403 SITE_PERMANENTLY_BLOCKED", proxyspec.SiteProhibited},
		{"dataimpulse", "403 HOST_BLOCKED", proxyspec.SiteProhibited},
		{"dataimpulse", "403 PORT_BLOCKED", proxyspec.SiteProhibited},
		{
			"oxylabs", "407 Proxy Authentication Required\r\nX-Error-Description: Traffic limit reached",
			proxyspec.Exhausted,
		},
		{"oxylabs", "403 Forbidden\r\nX-Error-Description: Restricted target", proxyspec.SiteProhibited},
		{"webshare", "402 Payment Required\r\nX-Webshare-Reason: bandwidthlimit", proxyspec.Exhausted},
		{"webshare", "407 Proxy Authentication Required\r\nX-Webshare-Reason: no_proxies_allocated", proxyspec.NoExit},
		{
			"webshare", "403 Forbidden\r\nX-Webshare-Error-Reason: client_connect_forbidden_host",
			proxyspec.SiteProhibited,
		},
	} {
		if got := meaningOf(t, all[c.preset], c.response); got != c.want {
			t.Errorf("%s, %q: got %q, want %q", c.preset, c.response, got, c.want)
		}
	}
}

func TestPresets_LeaveAWrongPasswordAndTheSitesErrorsAlone(t *testing.T) {
	for name, p := range presets(t) {
		for _, response := range []string{
			"407 Proxy Authentication Required", "402 Payment Required", "403 Forbidden",
			"429 Too Many Requests", "502 Bad Gateway", "503 Service Unavailable",
		} {
			if got := meaningOf(t, p, response); got != "" {
				t.Errorf("%s takes %s for %s", name, response, got)
			}
		}
	}
}

func TestPresets_ExplainABareStatusOnlyForATunnel(t *testing.T) {
	all := presets(t)
	for name, statuses := range map[string][]int{"oxylabs": {502, 525}, "iproyal": {503, 504}} {
		for _, status := range statuses {
			vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.WriteHeader(status)
			}))
			defer vendor.Close()

			conn, err := net.Dial("tcp", vendor.Listener.Addr().String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()

			via := fleet.RotatingSpec(all[name].Spec(nil)).Finish(proxyspec.Proxy{}, rotating.Exit{})
			if err := upstream.Tunnel(wire.New(conn), &via, "shop.example:443",
				""); meaningIn(err) != proxyspec.NoExit {
				t.Errorf("%s, %d: got %v, want no exit", name, status, err)
			}
		}
	}
}
