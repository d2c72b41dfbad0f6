package upgrade

import (
	"crypto/rand"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// The gateway can verify the first site only with the vendor's siteCA. The second site's
	// certificate is for another address.
	newerSites = `
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: mirrored}
spec: {hosts: [127.0.0.1], mirror: true, refuse: [image], robots: {userAgent: examplebot}, repeatablePosts: [/graphql]}
---
apiVersion: crawl.example.com/v1alpha1
kind: Site
metadata: {name: unverified}
spec: {hosts: [127.0.143.2], insecureSkipVerify: true}
`
	vendorWithSiteCA = `mode: External, endpoint: {host: 127.0.0.1, port: %d, siteCA: %q}, rotating: {username: "customer-{username}-sessid-{id}"}`
	agentToken       = "token-of-the-agent"
	agentEntry       = "- {name: agent, token: " + agentToken + ", hosts: {allow: [127.0.143.2]}}\n"
	// refusalsPerCheck is the number of refusals that checkSiteFields causes for the crawler.
	refusalsPerCheck = 2
)

// The first gateway keeps running through the upgrade. The second is of the same release, but
// starts afterwards, and so gets all its state from the new operator.
func TestUpgrade_TheGatewayOfAReleaseMirrorsAndRefuses(t *testing.T) {
	tier.Full(t, "builds the release")
	// This is the first release with these fields.
	eachReleaseSince(t, "3900f45b", upgradeUnderNewerSiteFields)
}

func upgradeUnderNewerSiteFields(t *testing.T, release string) {
	ca := writeKeyPair(t)
	h, upgrade := startReleaseWithGateway(t, release,
		"--inspect-ca-cert-file="+ca+"/tls.crt", "--inspect-ca-key-file="+ca+"/tls.key", "--inspect-allow-tenant-trust")
	vendor, err := demovendor.Start(t.Context(), demovendor.Options{Listen: "127.0.0.1:0", Username: "crawler", Password: "first-password"})
	must(t, err)
	t.Cleanup(vendor.Close)

	mirrored := startHTTP2Site(t, "127.0.0.1")
	unverified := startHTTP2Site(t, "127.0.143.2")
	siteCA := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: mirrored.Certificate().Raw})
	h.sh.run(`kubectl apply -f - <<<"$1"`, newerSites)
	probed := startSite(t, "127.0.0.1")
	createProxies(h.sh, probed, map[string]string{"vendor": fmt.Sprintf(vendorWithSiteCA, vendor.Address.Port(), siteCA) + withLogin})
	write(t, filepath.Join(h.dir, "tokens.yaml"), tokenFile+agentEntry)

	first := startGateway(h, probed, "first.log")
	first.checkSiteFields(mirrored.URL, unverified.URL)
	first.checkTokenHosts(mirrored.URL, unverified.URL)
	first.awaitRefusals(refusalsPerCheck)

	upgrade()

	second := startGateway(h, probed, "second.log")
	for _, g := range []*gateway{second, first} {
		g.checkSiteFields(mirrored.URL, unverified.URL)
		g.checkTokenHosts(mirrored.URL, unverified.URL)
	}
	first.awaitRefusals(3 * refusalsPerCheck)
	h.checkFieldsApplied()
}

// checkFieldsApplied fails if the operator says that a connected gateway ignores a field.
func (h *host) checkFieldsApplied() {
	h.t.Helper()
	// A new generation shows that the new operator has written the status while a gateway was
	// connected. A Site with hostsWithHeader can have no other field.
	conditions := h.sh.run(`for name in $(kubectl get sites -o name); do
			patch=$(kubectl get "$name" -o json | jq '{spec: (if .spec.hosts then {maxTier: 9} else {hostsWithHeader: {contains: "changed"}} end)}')
			kubectl patch "$name" --type=merge -p "$patch" >/dev/null
		done
		kubectl wait --for='jsonpath={.status.observedGeneration}=2' site --all --timeout=2m >/dev/null
		kubectl get sites,proxies -o jsonpath='{.items[*].status.conditions[?(@.type=="Applied")].message}'`)
	if conditions != "" {
		h.t.Errorf("the new operator says that a field has no effect: %s", conditions)
	}
}

// startHTTP2Site starts an HTTPS site that names the protocol of each request in X-Protocol. It
// aborts the first POST with each distinct body.
func startHTTP2Site(t *testing.T, ip string) *httptest.Server {
	var posted sync.Map
	s := servers.Unstarted(t, net.JoinHostPort(ip, "0"), func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if _, repeated := posted.LoadOrStore(string(body), true); r.Method == http.MethodPost && !repeated {
			panic(http.ErrAbortHandler)
		}

		w.Header().Set("X-Protocol", r.Proto)
		if r.URL.Path == "/robots.txt" {
			_, _ = io.WriteString(w, "User-agent: examplebot\nDisallow: /private\n")
			return
		}
		_, _ = io.WriteString(w, "page")
	})

	s.EnableHTTP2 = true
	s.StartTLS()
	return s
}

func (g *gateway) checkSiteFields(mirrored, unverified string) {
	g.t.Helper()
	for _, c := range []struct{ parameters, site, want string }{
		{",inspect", mirrored, "HTTP/2.0"},
		{",inspect", unverified, "HTTP/1.1"},
		{",mirror", unverified, "HTTP/2.0"},
	} {
		if got := g.awaitPage(c.parameters, c.site).Get("X-Protocol"); got != c.want {
			g.t.Errorf("with %s, %s has seen %s, want %s", c.parameters, c.site, got, c.want)
		}
	}

	g.expectRefusal(mirrored+"/logo.png", "refused_by_site_rule")
	g.expectRefusal(mirrored+"/private", "robots_disallowed")

	res, err := g.crawler(",inspect").Post(mirrored+"/graphql", "text/plain", strings.NewReader(rand.Text()))
	must(g.t, err)
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		g.t.Errorf("a repeatable POST whose first try fails: got %s, want 200", res.Status)
	}
}

func (g *gateway) checkTokenHosts(denied, allowed string) {
	g.t.Helper()
	api, err := client.New(client.Options{BaseURL: "http://" + g.host.api, Token: agentToken})
	must(g.t, err)
	defer func() { must(g.t, api.Close(g.t.Context())) }()

	agent := *g
	eventually.Succeeds(g.t, "the operator knowing the agent's token", func() (err error) {
		agent.access, err = api.Access(g.t.Context())
		return err
	})
	agent.awaitPage(",inspect", allowed)
	agent.expectRefusal(denied, "host_not_allowed")
}

func (g *gateway) expectRefusal(page, code string) {
	g.t.Helper()
	if _, err := g.get(",inspect", page); err == nil || !strings.Contains(err.Error(), code) {
		g.t.Errorf("%s: got %v, want %s", page, err, code)
	}
}

// awaitRefusals waits until the stored usage has that many refused requests of the crawler.
func (g *gateway) awaitRefusals(want int64) {
	g.t.Helper()
	eventually.Succeeds(g.t, "the crawler's usage", func() error {
		report, err := g.api.UsageReport(g.t.Context(), client.UsageByPrincipal, time.Now().Add(-time.Hour), time.Time{})
		if err != nil {
			return err
		}
		if len(report.Usage) != 1 || report.Usage[0].Refused != want {
			return fmt.Errorf("the usage is %+v, want %d refusals", report.Usage, want)
		}
		return nil
	})
}
