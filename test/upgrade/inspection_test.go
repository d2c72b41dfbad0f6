package upgrade

import (
	"crypto/tls"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// sitesAndBudget describes the shop, a site that allows one request an hour, and a Budget for the
// vendor.
const sitesAndBudget = `
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: shop}
spec: {hosts: [127.0.0.1], controlPath: /, rules: [{match: {bodyContains: captcha}, result: banned}]}
---
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: paced}
spec: {hosts: [127.0.143.1], rateLimit: {total: 1/h}}
---
apiVersion: crawl.example.com/v1alpha1
kind: Budget
metadata: {name: vendor}
spec: {selector: {name: vendor}, period: Month, maxBytes: 100M}
`

const (
	vendorSpec = `mode: External, endpoint: {host: 127.0.0.1, port: %d}, tier: 1, price: {perGB: "4"}, rotating: {username: "customer-{username}-sessid-{id}"}`
	// largePage is the size of the shop's page /large.
	largePage = 1_000_000
)

// The first gateway keeps running through the upgrade. The second is of the same release, but
// starts afterwards, and so gets all its state from the new operator.
func TestUpgrade_TheGatewayOfAReleaseInspectsPacesAndKeepsToBudgets(t *testing.T) {
	tier.Full(t, "builds the release")
	// This is the first release with inspection.
	eachReleaseSince(t, "d928ec2", upgradeUnderInspection)
}

func upgradeUnderInspection(t *testing.T, release string) {
	ca := writeKeyPair(t)
	h, upgrade := startReleaseWithGateway(t, release, "--inspect-ca-cert-file="+ca+"/tls.crt", "--inspect-ca-key-file="+ca+"/tls.key")
	vendor, err := demovendor.Start(t.Context(), demovendor.Options{Listen: "127.0.0.1:0", Username: "crawler", Password: "first-password"})
	must(t, err)
	t.Cleanup(vendor.Close)

	h.sh.run(`kubectl apply -f - <<<"$1"
		kubectl create secret tls pinned --cert="$2/tls.crt" --key="$2/tls.key"
		kubectl label secret pinned crawl.example.com/proxy-auth=true`, sitesAndBudget, writeKeyPair(t))
	probed, local := startSite(t, "127.0.0.1"), fmt.Sprintf("provider: host, port: %d", h.port)
	createProxies(h.sh, probed, map[string]string{
		"a": local, "b": local + ", tls: {secretRef: {name: pinned}}", "vendor": fmt.Sprintf(vendorSpec, vendor.Address.Port()) + withLogin,
	})

	shop := startShop(t)
	first := startGateway(h, probed, "first.log", "--site-ca-file="+shop.caFile)
	const session = ",inspect,name=vendor,session=cart"
	exit := first.awaitPage(session, shop.url+"/large").Get("X-Egress-Exit")
	first.awaitSpending(largePage)
	first.awaitPages(1)
	pids := h.proxyPIDs()

	upgrade()

	second := startGateway(h, probed, "second.log", "--site-ca-file="+shop.caFile)
	if second.access.CACertificate != first.access.CACertificate {
		t.Error("the new operator publishes another CA")
	}
	if after := second.awaitPage(session+",strict=true", shop.url+"/large").Get("X-Egress-Exit"); after != exit || exit == "" {
		t.Errorf("the vendor's session had the exit %q and now has %q", exit, after)
	}

	first.awaitPage(session, shop.url+"/large")
	first.awaitSpending(3 * largePage)
	first.awaitPages(3)

	sharesTheRate(first, second)
	first.retriesAndBans(shop)
	stopsAtTheBudget(shop, first, second)
	if after := h.proxyPIDs(); !slices.Equal(pids, after) {
		t.Errorf("the local proxies, of which one has TLS, had the process IDs %v and now have %v", pids, after)
	}
}

// writeKeyPair returns a directory with a new tls.crt and tls.key.
func writeKeyPair(t *testing.T) string {
	certificate, key, err := authority.Generate(time.Now())
	must(t, err)
	dir := t.TempDir()
	write(t, filepath.Join(dir, "tls.crt"), string(certificate))
	write(t, filepath.Join(dir, "tls.key"), string(key))
	return dir
}

// shop is an HTTPS site. It bans the address that first requests /trap, and shows that address a
// captcha on every page.
type shop struct{ url, caFile string }

func startShop(t *testing.T) shop {
	var banned atomic.Value
	s := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		address, _, _ := net.SplitHostPort(r.RemoteAddr)
		if r.URL.Path == "/trap" {
			banned.CompareAndSwap(nil, address)
		}

		page := "page"
		switch {
		case banned.Load() == address:
			page = "captcha"
		case r.URL.Path == "/large":
			page += strings.Repeat(" ", largePage)
		}
		_, _ = io.WriteString(w, page)
	}))
	t.Cleanup(s.Close)

	caFile := filepath.Join(t.TempDir(), "shop.crt")
	write(t, caFile, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	return shop{url: s.URL, caFile: caFile}
}

// crawler returns a client that trusts the CA. parameters are appended to the principal in the user
// name.
func (g *gateway) crawler(parameters string) *http.Client {
	roots, err := g.access.RootCAs()
	must(g.t, err)
	proxy := &url.URL{Scheme: "http", Host: g.address, User: url.UserPassword(g.access.Username+parameters, g.access.Password.Reveal())}
	transport := &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true, ForceAttemptHTTP2: true}
	return &http.Client{Transport: transport, Timeout: time.Minute}
}

// get fetches a page, and fails unless it is the normal one.
func (g *gateway) get(parameters, page string) (http.Header, error) {
	res, err := g.crawler(parameters).Get(page)
	if err != nil {
		return nil, err
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err == nil && !strings.HasPrefix(string(body), "page") {
		err = fmt.Errorf("%s: got %s with %v: %.200s", page, res.Status, res.Header, body)
	}
	return res.Header, err
}

func (g *gateway) awaitPage(parameters, page string) (header http.Header) {
	g.t.Helper()
	eventually.Within(time.Minute).Succeeds(g.t, "a page through the gateway", func() (err error) {
		header, err = g.get(parameters, page)
		return err
	})
	return header
}

// awaitSpending waits until the Budget has counted the given bytes, and less than one large page
// more. Handshakes and probes add a little.
func (g *gateway) awaitSpending(bytes int) {
	g.t.Helper()
	eventually.Within(time.Minute).Succeeds(g.t, "the Budget's spending", func() error {
		status := strings.Fields(g.sh.run("kubectl get budget vendor -o jsonpath='{.metadata.creationTimestamp} {.status.periodStart} {.status.spentBytes}'"))
		if len(status) < 3 {
			return fmt.Errorf("the Budget has only %v", status)
		}
		if status[1] > status[0] {
			g.t.Skip("a new month has refilled the Budget")
		}
		if spent, _ := strconv.Atoi(status[2]); spent < bytes || spent >= bytes+largePage {
			return fmt.Errorf("it has spent %d bytes, want a little more than %d", spent, bytes)
		}
		return nil
	})
}

// awaitPages waits until the stored usage has that many pages through the vendor, and a cost for them.
func (g *gateway) awaitPages(pages int64) {
	g.t.Helper()
	eventually.Succeeds(g.t, "the vendor's usage", func() error {
		report, err := g.api.UsageReport(g.t.Context(), client.UsageByGroup, time.Now().Add(-time.Hour), time.Time{})
		if err != nil {
			return err
		}
		for _, u := range report.Usage {
			if u.Key == "default/proxy/vendor" && u.Results.OK == pages && u.TrafficCost != "0" {
				return nil
			}
		}
		return fmt.Errorf("the usage is %+v, want %d pages", report.Usage, pages)
	})
}

// Only the operator can tell one gateway that the other has used the hour's request.
func sharesTheRate(first, second *gateway) {
	paced := startSite(first.t, "127.0.143.1")
	_, err := first.get(",inspect,wait=30", paced)
	must(first.t, err)
	if _, err := second.get(",inspect,wait=30", paced); err == nil || !strings.Contains(err.Error(), "503 rate_limited") {
		first.t.Errorf("the second request in an hour: got %v, want 503 rate_limited", err)
	}
}

func (g *gateway) retriesAndBans(shop shop) {
	for _, proxy := range []string{"a", "b"} {
		// Only an exit that has worked before is banned at once.
		g.awaitPage(",inspect,name="+proxy, shop.url)
	}

	_, err := g.get(",inspect", shop.url+"/trap")
	must(g.t, err)

	var banned string
	eventually.True(g.t, "the blocked try among the recent requests", func() bool {
		recent, err := g.api.Requests(g.t.Context(), client.RequestsQuery{Result: "banned"})
		must(g.t, err)
		for _, r := range recent.Requests {
			banned = r.Tries[0].Proxy
		}
		return banned != ""
	})

	eventually.True(g.t, "the operator's cooldown for "+banned, func() bool {
		for c, err := range g.api.Cooldowns(g.t.Context(), client.CooldownOptions{Target: "127.0.0.1"}) {
			must(g.t, err)
			if "default/"+c.Name == banned && c.Result == client.ResultBanned {
				return true
			}
		}
		return false
	})
}

func stopsAtTheBudget(shop shop, gateways ...*gateway) {
	limit := func(bytes string) {
		gateways[0].sh.run(`kubectl patch budget vendor --type=merge -p "$1"`, `{"spec": {"maxBytes": "`+bytes+`"}}`)
	}
	limit("2M")
	for _, g := range gateways {
		g.await(",name=vendor,wait=0", "503 budget_exhausted")
	}

	limit("100M")
	for _, g := range gateways {
		g.awaitPage(",inspect,name=vendor", shop.url)
	}
}
