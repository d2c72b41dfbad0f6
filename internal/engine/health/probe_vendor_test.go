package health

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func vendorRule(meaning v1alpha1.Meaning, status int32, description string) v1alpha1.VendorError {
	rule := v1alpha1.VendorError{Meaning: meaning, Match: v1alpha1.VendorMatch{Status: []int32{status}}}
	if description != "" {
		rule.Match.Header = &v1alpha1.HeaderMatch{Name: "X-Error-Description", Contains: description}
	}
	return rule
}

// startVendor returns a mock vendor that speaks scheme, and a target without a probe URL.
func startVendor(t *testing.T, scheme string) (*demovendor.Vendor, Target) {
	t.Helper()
	var options demovendor.Options
	target := Target{Credentials: &provider.Credentials{Username: demovendor.Username, Password: demovendor.Password}}
	rules := []v1alpha1.VendorError{
		vendorRule(v1alpha1.MeaningExhausted, 407, "traffic limit"),
		vendorRule(v1alpha1.MeaningNoExit, 502, "no exit"),
		vendorRule(v1alpha1.MeaningSiteProhibited, 403, "restricted target"),
	}

	switch scheme {
	case proxyspec.HTTPS:
		options.Certificate = new(certificate(nil))
		target.TLS = &v1alpha1.EndpointTLS{
			CABundle: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: options.Certificate.Certificate[0]}),
		}
	case proxyspec.SOCKS5:
		for i := range rules {
			rules[i].Match.Header = nil
		}
	}

	vendor, err := demovendor.Start(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(vendor.Close)

	target.Endpoint = endpointOf(t, vendor.Address.String())
	target.Endpoint.Scheme = scheme
	target.Rotating = fleet.RotatingSpec(&v1alpha1.Rotating{
		Username: "customer-{username}[-cc-{country}]-sessid-{id}", Errors: rules,
		ID: &v1alpha1.RotatingID{Length: new(int32(12))}, Choices: map[string]v1alpha1.ChoiceValues{"country": {"de"}},
	})
	return vendor, target
}

// firstExitsFail returns faults under which the first n tries get no exit.
func firstExitsFail(n int32) demovendor.Faults {
	var tries atomic.Int32
	return demovendor.Faults{NoExit: func(string) bool { return tries.Add(1) <= n }}
}

func TestProbe_OfARotatingProxyUsesNewIDsAndNamesTheVendorsReason(t *testing.T) {
	plain := httptest.NewServer(status(http.StatusNoContent))
	t.Cleanup(plain.Close)

	secure, ca := tlsOrigin(t, status(http.StatusNoContent))
	for _, scheme := range []string{proxyspec.HTTP, proxyspec.HTTPS, proxyspec.SOCKS5} {
		for _, url := range []string{plain.URL, "https://" + secure} {
			vendor, target := startVendor(t, scheme)
			target.Probe = v1alpha1.Probe{URL: url, CABundle: ca, Timeout: enough}
			ids := map[string]bool{}
			for name, tc := range map[string]struct {
				faults          demovendor.Faults
				tries           int
				reason, message string
			}{
				"no fault":        {demovendor.Faults{}, 1, v1alpha1.ReasonProbeSucceeded, "204"},
				"two bad exits":   {firstExitsFail(2), 3, v1alpha1.ReasonProbeSucceeded, "204"},
				"three bad exits": {firstExitsFail(3), 3, v1alpha1.ReasonProxyRefused, "no exit available (status 502"},
				"exhausted": {
					demovendor.Faults{Exhausted: true},
					1,
					v1alpha1.ReasonAccountExhausted,
					"exhausted or suspended (status 407",
				},
				"prohibited": {
					demovendor.Faults{Restricted: "127.0.0.1"},
					1,
					v1alpha1.ReasonProxyRefused,
					"choose another spec.healthCheck.url",
				},
			} {
				name = fmt.Sprintf("%s, %s, %s", scheme, url, name)
				vendor.SetFaults(tc.faults)
				before := len(vendor.Usernames())
				r := NewProber(ProberOptions{}).Probe(t.Context(), target)
				used := vendor.Usernames()[before:]
				if r.Reason != tc.reason || !strings.Contains(r.Message, tc.message) || len(used) != tc.tries {
					t.Errorf("%s: got %+v after %d tries, want %s with %q after %d",
						name, r, len(used), tc.reason, tc.message, tc.tries)
				}

				for _, username := range used {
					id := demovendor.ID(username)
					if ids[id] || username != "customer-demo-sessid-"+id || strings.Contains(r.Message, id) {
						t.Errorf("%s: the user name %q is wrong, was used before or shows in %q",
							name, username, r.Message)
					}
					ids[id] = true
				}
			}
		}
	}
}

func TestProbe_TriesAnotherExitIfTheProbeURLBlocksOne(t *testing.T) {
	var requests atomic.Int32
	origin, ca := tlsOrigin(t, func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusForbidden)
		}
	})

	_, target := startVendor(t, proxyspec.HTTP)
	target.Probe = v1alpha1.Probe{URL: "https://" + origin, CABundle: ca, Timeout: enough}
	if r := NewProber(ProberOptions{}).Probe(t.Context(), target); !r.OK || requests.Load() != 2 {
		t.Errorf("got %+v after %d requests", r, requests.Load())
	}
}

func TestProbe_PointsToTheTemplatesIfTheVendorRejectsTheUserName(t *testing.T) {
	vendor, target := startVendor(t, proxyspec.HTTP)
	target.Rotating.Username = "{username}-session-{id}"
	target.Probe = v1alpha1.Probe{URL: "http://127.0.0.1:1/", Timeout: enough}
	r := NewProber(ProberOptions{}).Probe(t.Context(), target)
	if r.Reason != v1alpha1.ReasonProxyAuthFailed ||
		!strings.HasSuffix(r.Message, "spec.rotating") || len(vendor.Usernames()) != 1 {
		t.Errorf("got %+v after %d tries", r, len(vendor.Usernames()))
	}
}

func TestProbe_DialsAPortOfTheRange(t *testing.T) {
	sticky := serve(t, says("HTTP/1.1 204 No Content\r\n\r\n"))
	r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
		Endpoint: serve(t, says("HTTP/1.1 500 Not a sticky port\r\n\r\n")),
		Rotating: &rotating.Spec{IDs: rotating.Ports(uint16(sticky.Port), uint16(sticky.Port))},
		Probe:    v1alpha1.Probe{URL: "http://target.test/", Timeout: enough},
	})
	if !r.OK {
		t.Errorf("got %+v", r)
	}
}

func TestProbe_AppliesTheVendorsRulesToAPlainResponse(t *testing.T) {
	const exhausted = v1alpha1.ReasonAccountExhausted
	for name, tc := range map[string]struct {
		match          v1alpha1.VendorMatch
		response, want string
	}{
		"reason phrase": {
			v1alpha1.VendorMatch{ReasonContains: "traffic_exhausted"},
			"407 TRAFFIC_EXHAUSTED\r\n\r\n",
			exhausted,
		},
		"chunked body": {
			v1alpha1.VendorMatch{BodyContains: "no credit"},
			"502 Bad\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nno \r\nf\r\ncredit sentinel\r\n0\r\n\r\n", exhausted,
		},
		"a proxy's status": {v1alpha1.VendorMatch{Status: []int32{402}}, "402 sentinel\r\n\r\n", exhausted},
		"possibly the site's status": {
			v1alpha1.VendorMatch{Status: []int32{503}},
			"503 sentinel\r\n\r\n",
			v1alpha1.ReasonUnexpectedStatus,
		},
		"a page with the text": {
			v1alpha1.VendorMatch{BodyContains: "no credit"},
			"200 OK\r\n\r\nno credit",
			v1alpha1.ReasonProbeSucceeded,
		},
	} {
		r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
			Endpoint: serve(t, says("HTTP/1.1 "+tc.response)),
			Rotating: fleet.RotatingSpec(&v1alpha1.Rotating{
				Errors: []v1alpha1.VendorError{{Match: tc.match, Meaning: v1alpha1.MeaningExhausted}},
			}),
			Probe: v1alpha1.Probe{URL: "http://target.test/", Timeout: enough},
		})
		if r.Reason != tc.want || strings.Contains(r.Message, "sentinel") {
			t.Errorf("%s: got %+v, want %s", name, r, tc.want)
		}
	}
}

func TestProbe_AppliesTheRulesInsideATunnelOnlyIfTheVendorEndsTLS(t *testing.T) {
	origin, ca := tlsOrigin(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Own-Error", "any")
		w.WriteHeader(http.StatusForbidden)
	})
	for name, c := range map[string]struct {
		meaning                  proxyspec.Meaning
		readsTunnels, freeErrors bool
		reason                   string
		billed                   int64
	}{
		"a suspended account": {proxyspec.Exhausted, true, false, v1alpha1.ReasonAccountExhausted, 1},
		"a free error":        {proxyspec.Exhausted, true, true, v1alpha1.ReasonAccountExhausted, 0},
		"a limit":             {proxyspec.AccountLimited, true, false, v1alpha1.ReasonProxyRefused, 1},
		"the site's response": {proxyspec.Exhausted, false, true, v1alpha1.ReasonUnexpectedStatus, exitsPerProbe},
	} {
		_, target := startVendor(t, proxyspec.HTTP)
		target.Probe = v1alpha1.Probe{URL: "https://" + origin, CABundle: ca, Timeout: enough}
		target.ReadsTunnels = c.readsTunnels
		target.Rotating.FreeErrors = c.freeErrors
		target.Rotating.Errors = []proxyspec.ErrorRule{
			{Match: site.Match{Header: &site.HeaderMatch{Name: "X-Own-Error"}}, Meaning: c.meaning},
		}
		if r := NewProber(ProberOptions{}).Probe(t.Context(), target); r.Reason != c.reason || r.Requests != c.billed {
			t.Errorf("%s: got %+v, want %s and %d billed requests", name, r, c.reason, c.billed)
		}
	}
}

func TestProbe_BlamesNeitherAnExitNorItsURLForTheVendorsAccount(t *testing.T) {
	rules := []v1alpha1.VendorError{
		vendorRule(v1alpha1.MeaningExhausted, 402, "traffic limit"),
		{
			Meaning: v1alpha1.MeaningNoExit,
			Match:   v1alpha1.VendorMatch{Header: &v1alpha1.HeaderMatch{Name: "X-Error-Description"}},
		},
	}

	for response, want := range map[string]string{
		"407 No\r\nX-Error-Description: unknown key sentinel": `rejected the credentials (status 407 and "X-Error-Description: unknown key (hidden)")`,
		"402 No\r\nX-Error-Description: traffic limit of 5GB": `exhausted or suspended (status 402 and "X-Error-Description: traffic limit of 5GB")`,
		"402 No": "402 Payment Required; the account may have no traffic or credit left",
	} {
		r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
			Endpoint:    serve(t, says("HTTP/1.1 "+response+"\r\n\r\n")),
			Credentials: &provider.Credentials{Username: "sentinel"},
			Rotating:    fleet.RotatingSpec(&v1alpha1.Rotating{Errors: rules}),
			Probe:       v1alpha1.Probe{URL: "https://target.test/", Timeout: enough},
		})
		if !strings.Contains(r.Message, want) || r.MayBeProbeURL() {
			t.Errorf("got %+v, want %s", r, want)
		}
	}
}
