package operator

import (
	"crypto/tls"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// The credentials that are sent to the vendor contain the Secret's user name and an ID, so the test
// looks for those and for the password.
func TestVendor_CredentialsAreShownNowhere(t *testing.T) {
	tier.Full(t, "it takes a vendor through each of its errors, over each protocol")
	t.Parallel()
	for _, scheme := range vendorSchemes {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			s := newSentinels()
			x := newVendorCrawl(t, s.at("the user name"), s.at("the password"), append(writeCA(t, t.TempDir()).flags(), "--log-level=5")...)
			objects := (&secretsWorld{world: x.world}).watchAll()
			vendor := x.addVendor(scheme)
			x.allReady()
			responses, g := x.provokeVendor(vendor, scheme)
			eventually.True(t, "the failure in the status", func() bool { return !x.ready(scheme) })

			if !strings.Contains(g.log.String(), x.ns+"/"+scheme) || !strings.Contains(objects.all(), v1alpha1.ConditionHealthy) {
				t.Error("the access log or the conditions say nothing of the Proxy")
			}
			for id := range idsAt(vendor) {
				s.register("the ID "+id, id)
			}

			shown := map[string]string{
				"the operator's log": x.operator.log.String(), "the gateway's log": g.log.String(), "a condition or an Event": objects.all(),
				"the operator's metrics": scrape(x.operator.metrics), "the gateway's metrics": g.get("/metrics"), "a response of the gateway": responses,
			}
			for where, text := range shown {
				if text == "" {
					t.Errorf("%s is empty", where)
				}
				s.absent(t, where, text)
			}
		})
	}
}

// provokeVendor sends leases, tunnels, and plain and inspected requests through success, a ban and
// each of the vendor's errors. It returns what the gateway's clients have seen, and leaves the
// account exhausted.
func (x *vendorCrawl) provokeVendor(vendor *demovendor.Vendor, scheme string) (string, *gatewayProcess) {
	site, err := demosite.ServeHTTPS(x.Context(), netip.MustParseAddr("127.0.0.2"), demosite.NewPages())
	fatal(x.T, err)
	x.Cleanup(site.Close)
	g := x.startGateway("--site-ca-file", tempFile(x.T, "site.crt", string(site.Certificate)))
	roots, err := x.access.RootCAs()
	fatal(x.T, err)
	roots.AppendCertsFromPEM(site.Certificate)
	roots.AppendCertsFromPEM(x.certificate)

	var seen strings.Builder
	// request fetches the path in each supported way, and returns how many requests have failed.
	request := func(session, path string) (failed int) {
		for _, page := range []string{"http://" + x.site + path, site.URL + path} {
			for _, parameters := range [][]string{{"country=de"}, {"session=" + session}, {api.Inspect, "wait=1"}} {
				body, header, err := fetch(g.url(parameters...), &tls.Config{RootCAs: roots}, page)
				fmt.Fprintln(&seen, body, header, err)
				if err != nil {
					failed++
				}
			}
		}
		return failed
	}

	if request("good", "/") > 0 {
		x.Fatalf("requests fail without a fault:\n%s", &seen)
	}

	request("refused", demosite.Archive+"7")
	fatal(x.T, x.api.ReportSession(x.Context(), "good", api.Report{Result: api.ResultBanned}))

	lease, err := x.api.Acquire(x.Context(), api.Request{Target: "shop.example", Schemes: []string{scheme}})
	fatal(x.T, err)
	leased, err := lease.HTTPProxy(nil)
	fatal(x.T, err)
	if exit, _, err := fetch(leased, &tls.Config{RootCAs: roots}, "http://"+x.site); err != nil || !isVendorExit(exit) {
		x.Errorf("a lease has the exit %q: %v", exit, err)
	}
	fatal(x.T, lease.Report(x.Context(), api.ResultBanned, ""))
	fatal(x.T, lease.Release(x.Context()))

	for i, faults := range []demovendor.Faults{{Restricted: "127.0.0.2"}, {NoExit: func(string) bool { return true }}, {Exhausted: true}} {
		vendor.SetFaults(demovendor.Faults{})
		eventually.Within(2*eventually.DefaultLimit).Succeeds(x.T, "the vendor is in use", func() error {
			_, _, err := fetch(g.url(), nil, "http://"+x.site)
			return err
		})
		vendor.SetFaults(faults)
		if request(fmt.Sprint("faulty", i), "/") == 0 {
			x.Errorf("no request failed with %+v", faults)
		}
	}
	return seen.String(), g
}
