package upgrade

import (
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	platformAndSiteWithoutLearning = `
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: platform}
spec: {hostsWithHeader: {name: X-Platform}}
---
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: stated}
spec: {hosts: [127.0.0.1], learning: Disabled}
`
	unblockerSpec = `mode: External, endpoint: {host: 127.0.0.1, port: %d}, price: {perRequest: "1"},
  rotating: {username: "customer-{username}-sessid-{id}", headers: [{name: Vendor-Geolocation, value: DE}]}`
)

// The first gateway keeps running through the upgrade. The second is of the same release, but
// starts afterwards, and so gets all its state from the new operator.
func TestUpgrade_TheGatewayOfAReleaseCachesAndPaysPerRequest(t *testing.T) {
	tier.Full(t, "builds the release")
	// This is the first release with a cache and with prices per request.
	eachReleaseSince(t, "f1c54f7e", upgradeUnderAnUnblocker)
}

func upgradeUnderAnUnblocker(t *testing.T, release string) {
	ca := writeKeyPair(t)
	h, upgrade := startReleaseWithGateway(t, release, "--inspect-ca-cert-file="+ca+"/tls.crt", "--inspect-ca-key-file="+ca+"/tls.key")
	vendor, err := demovendor.Start(t.Context(), demovendor.Options{Listen: "127.0.0.1:0", Username: "crawler", Password: "first-password"})
	must(t, err)
	t.Cleanup(vendor.Close)

	h.sh.run(`kubectl apply -f - <<<"$1"`, platformAndSiteWithoutLearning)
	probed := startSite(t, "127.0.0.1")
	createProxies(h.sh, probed, map[string]string{"unblocker": fmt.Sprintf(unblockerSpec, vendor.Address.Port()) + withLogin})

	scripts, caFile := startScriptServer(t)
	first := startGateway(h, probed, "first.log", "--site-ca-file="+caFile)
	first.checkUnblockerAndCache(scripts)
	first.awaitPaidPagesAndHits(2, 1)

	upgrade()

	second := startGateway(h, probed, "second.log", "--site-ca-file="+caFile)
	second.checkUnblockerAndCache(scripts)
	first.checkUnblockerAndCache(scripts)
	first.awaitPaidPagesAndHits(6, 3)
	h.checkFieldsApplied()
}

// startScriptServer starts an HTTPS site whose responses can be cached. It returns the vendor's
// header field in X-Geolocation, because the mock vendor does not remove that field.
func startScriptServer(t *testing.T) (url, caFile string) {
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/javascript")
		w.Header().Set("Cache-Control", "max-age=3600")
		w.Header().Set("X-Geolocation", r.Header.Get("Vendor-Geolocation"))
		_, _ = io.WriteString(w, "page")
	}))
	t.Cleanup(s.Close)

	caFile = filepath.Join(t.TempDir(), "scripts.crt")
	write(t, caFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	return s.URL, caFile
}

// checkUnblockerAndCache causes two paid requests and one cache hit.
func (g *gateway) checkUnblockerAndCache(site string) {
	g.t.Helper()
	if got := g.awaitPage(",inspect", site).Get("X-Geolocation"); got != "DE" {
		g.t.Errorf("the vendor's header field is %q, want DE", got)
	}
	g.expect(",wait=0", "503") // The requests inside a tunnel cannot be counted.

	script := site + "/" + rand.Text() + ".js"
	for _, want := range []string{"", "egress-gateway; hit"} {
		req, err := http.NewRequestWithContext(g.t.Context(), http.MethodGet, script, nil)
		must(g.t, err)
		req.Header.Set("Sec-Fetch-Dest", "script")
		req.Header.Set("Cookie", "visitor=1")
		res, err := g.crawler(",cache").Do(req)
		must(g.t, err)
		_, err = io.Copy(io.Discard, res.Body)
		must(g.t, err)
		must(g.t, res.Body.Close())
		if got := res.Header.Get("Cache-Status"); res.StatusCode != http.StatusOK || got != want {
			g.t.Errorf("the script has got %s with the Cache-Status %q, want 200 with %q", res.Status, got, want)
		}
	}
}

// awaitPaidPagesAndHits waits until the crawler's stored usage has the given cost and cache hits.
func (g *gateway) awaitPaidPagesAndHits(paid, hits int64) {
	g.t.Helper()
	eventually.Succeeds(g.t, "the crawler's usage", func() error {
		report, err := g.api.UsageReport(g.t.Context(), client.UsageByPrincipal, time.Now().Add(-time.Hour), time.Time{})
		if err != nil {
			return err
		}
		for _, u := range report.Usage {
			if u.Key == "crawler" && u.TrafficCost == fmt.Sprint(paid) && u.Cache.Hits == hits {
				return nil
			}
		}
		return fmt.Errorf("the usage is %+v, want a cost of %d and %d hits", report.Usage, paid, hits)
	})
}
