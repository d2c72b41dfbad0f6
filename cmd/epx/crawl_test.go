//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// steadyCrawl asks for new pages until the test ends, and fails the test for each that it does not get.
// One of its two clients keeps its connection, and the other needs a certificate for every page.
type steadyCrawl struct {
	t *testing.T
	// roots are what the clients trust, and root is the CA of the latest new connection.
	roots atomic.Pointer[x509.CertPool]
	root  atomic.Pointer[x509.Certificate]
	// pages counts the pages of each client.
	pages [2]atomic.Int64
}

func startCrawl(t *testing.T, proxyURL, site, trusted string) *steadyCrawl {
	c := &steadyCrawl{t: t}
	c.trust(trusted)
	via, _ := url.Parse(proxyURL)
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	t.Cleanup(func() { stop(); running.Wait() })

	for i := range c.pages {
		running.Go(func() {
			kept := c.transport(via)
			// On a busy machine net/http can drop a connection. The next one must be checked
			// against the roots of that time.
			kept.TLSClientConfig = &tls.Config{InsecureSkipVerify: true, VerifyConnection: c.verify}
			defer kept.CloseIdleConnections()

			tick := time.NewTicker(50 * time.Millisecond)
			defer tick.Stop()

			for ; ctx.Err() == nil && !t.Failed(); <-tick.C {
				page := fmt.Sprintf("%s/%d/%d", site, i, c.pages[i].Load())
				if i == 0 {
					c.fetch(kept, page)
				} else {
					fresh := c.transport(via)
					c.root.Store(c.fetch(fresh, page))
					fresh.CloseIdleConnections()
				}
				c.pages[i].Add(1)
			}
		})
	}
	return c
}

func (c *steadyCrawl) trust(certificates string) {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(certificates))
	c.roots.Store(roots)
}

func (c *steadyCrawl) transport(via *url.URL) *http.Transport {
	return &http.Transport{Proxy: http.ProxyURL(via), TLSClientConfig: &tls.Config{RootCAs: c.roots.Load()}}
}

func (c *steadyCrawl) verify(s tls.ConnectionState) error {
	intermediates := x509.NewCertPool()
	for _, certificate := range s.PeerCertificates[1:] {
		intermediates.AddCert(certificate)
	}
	_, err := s.PeerCertificates[0].Verify(x509.VerifyOptions{
		DNSName: "127.0.0.1", Roots: c.roots.Load(), Intermediates: intermediates,
	})
	return err
}

// fetch returns the CA that has vouched for the page, unless the transport does its own verification.
func (c *steadyCrawl) fetch(via *http.Transport, page string) *x509.Certificate {
	resp, err := (&http.Client{Transport: via, Timeout: 30 * time.Second}).Get(page)
	if err != nil {
		c.t.Error(err)
		return nil
	}
	defer resp.Body.Close()

	if body, err := io.ReadAll(resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		c.t.Errorf("%s: %s, %q, %v", page, resp.Status, body, err)
	}
	if len(resp.TLS.VerifiedChains) == 0 {
		return nil
	}
	chain := resp.TLS.VerifiedChains[0]
	return chain[len(chain)-1]
}

// goesOn waits until each client has got ten more pages.
func (c *steadyCrawl) goesOn(when string) {
	c.t.Helper()
	for i := range c.pages {
		want := c.pages[i].Load() + 10
		eventually.True(c.t, "the crawl going on "+when, func() bool {
			return c.pages[i].Load() >= want || c.t.Failed()
		})
	}

	if c.t.Failed() {
		c.t.Fatalf("the crawl lost a page %s", when)
	}
}

func TestInspection_ACrawlOutlastsTheOperatorAndItsCA(t *testing.T) {
	tier.Full(t, "stops the operator for a minute")
	t.Parallel()
	var banned atomic.Value
	site, err := demosite.ServeHTTPS(t.Context(), netip.MustParseAddr("127.0.0.1"),
		http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if exit, _, _ := net.SplitHostPort(r.RemoteAddr); banned.Load() == exit {
				w.WriteHeader(http.StatusForbidden)
			}
		}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(site.Close)
	siteCA := filepath.Join(t.TempDir(), "site.crt")
	replaceFile(t, siteCA, string(site.Certificate))
	u := startDemo(t, "--gateway-arg=--site-ca-file="+siteCA)
	u.epx("create", "pool", "de", "--replicas", "3")
	proxies := u.ready(3)
	u.seesExits(proxies)
	crawl := startCrawl(t, u.epx("url", "--inspect"), site.URL, u.epx("ca"))
	crawl.goesOn("at first")

	// The supervisor is paused, because it would restart the operator at once.
	u.signal("epx", syscall.SIGSTOP)
	u.signal("operator", syscall.SIGKILL)
	back := time.Now().Add(time.Minute)
	banned.Store(proxies[0].ExitAddress)
	for time.Now().Before(back) {
		crawl.goesOn("without the operator")
	}
	if running := u.processes()["operator"]; len(running) > 0 {
		t.Fatalf("the operator runs as %v", running)
	}
	u.signal("epx", syscall.SIGCONT)
	eventually.True(t, "the new operator learning of the ban", func() bool {
		return strings.Contains(u.run("", "get", "cooldowns").stdout, proxies[0].Name)
	})
	crawl.goesOn("after the operator's restart")

	u.changeCA(crawl)
}

// changeCA publishes a second CA, lets it sign, and withdraws the first.
func (u *user) changeCA(crawl *steadyCrawl) {
	certificateFile, keyFile := filepath.Join(u.dir, "keys/inspect-ca.crt"), filepath.Join(u.dir, "keys/inspect-ca.key")
	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		u.t.Fatal(err)
	}

	publish := func(certificates string) {
		replaceFile(u.t, certificateFile, certificates)
		eventually.True(u.t, "epx ca printing the file", func() bool {
			return u.epx("ca") == strings.TrimSpace(certificates)
		})
		crawl.trust(u.epx("ca"))
	}

	first := crawl.root.Load()
	publish(u.epx("ca") + "\n" + string(certificate))
	crawl.goesOn("with two published CAs")
	if !crawl.root.Load().Equal(first) {
		u.t.Error("the second CA signs before the operator has its key")
	}

	replaceFile(u.t, keyFile, string(key))
	eventually.True(u.t, "the second CA signing", func() bool { return !crawl.root.Load().Equal(first) })
	crawl.goesOn("with the new key")
	publish(string(certificate))
	crawl.goesOn("without the first CA")
}

func replaceFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path+".new", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
}
