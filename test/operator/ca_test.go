package operator

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// caFiles is a CA for inspection, and the files that the operator reads it from.
type caFiles struct {
	certificate, key         []byte
	certificateFile, keyFile string
}

func writeCA(t *testing.T, dir string) caFiles {
	t.Helper()
	certificate, key, err := authority.Generate(time.Now())
	fatal(t, err)
	ca := caFiles{certificate, key, filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key")}
	fatal(t, os.WriteFile(ca.certificateFile, certificate, 0o600))
	fatal(t, os.WriteFile(ca.keyFile, key, 0o600))
	return ca
}

func (ca caFiles) flags() []string {
	return []string{"--inspect-ca-cert-file", ca.certificateFile, "--inspect-ca-key-file", ca.keyFile}
}

// TestCA_ChangesWithoutFailingARequest has the gateway use the HTTPS port of the API, and the
// crawler its plain port.
func TestCA_ChangesWithoutFailingARequest(t *testing.T) {
	x := newCrawl(t, 197, 1, nil)
	old, next := writeCA(t, t.TempDir()), writeCA(t, t.TempDir())
	dir, address := t.TempDir(), ports.Address(t)
	served := writeCertificate(t, dir)

	fatal(t, x.operator.stop(t))
	plain := x.startOperator(append(old.flags(), "--gateway-api-bind-address", address, "--gateway-api-cert-dir", dir)...)
	secure := *plain
	secure.api, secure.https = address, trusting(served)
	plain.eventually(t, "/v1/proxies", http.StatusOK)
	x.use(&secure)

	site := httptest.NewTLSServer(http.NotFoundHandler())
	defer site.Close()
	siteCA := tempFile(t, "site.crt", string(authority.Encode([]*x509.Certificate{site.Certificate()})))
	g := x.startGateway("--api-ca-file", filepath.Join(dir, "tls.crt"), "--site-ca-file", siteCA)

	both := slices.Concat(old.certificate, next.certificate)
	fatal(t, os.WriteFile(old.certificateFile, both, 0o600))
	var access api.Access
	eventually.True(t, "both certificates being published", func() bool {
		access, _ = plain.client(t).Access(t.Context())
		return access.CACertificate == string(both)
	})

	roots, err := access.RootCAs()
	fatal(t, err)
	crawler := &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyURL(g.url(api.Inspect)), TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
	}}

	fetchIsSignedBy := func(ca caFiles) bool {
		response, err := crawler.Get(site.URL)
		fatal(t, err)
		defer response.Body.Close()
		if response.StatusCode != http.StatusNotFound {
			t.Fatalf("the response is not the site's: %s", response.Status)
		}
		return bytes.Equal(authority.Encode(response.TLS.PeerCertificates[2:]), ca.certificate)
	}

	fatal(t, os.WriteFile(old.keyFile, next.key[:len(next.key)/2], 0o600))
	eventually.True(t, "a log line about the half-written key", func() bool {
		if !fetchIsSignedBy(old) {
			t.Fatal("the old CA no longer signs")
		}
		return strings.Contains(plain.log.String(), "has no PEM private key")
	})

	fatal(t, os.WriteFile(old.keyFile, next.key, 0o600))
	eventually.True(t, "the new CA signing", func() bool { return fetchIsSignedBy(next) })
}
