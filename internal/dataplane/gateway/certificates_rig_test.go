package gateway_test

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// certified is a certificate with its key.
type certified struct {
	*x509.Certificate
	key crypto.Signer
}

func (c certified) pem() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
}

// tlsWeb is a web whose test chooses the site's certificates. Its plain server has the files that
// those certificates link to.
type tlsWeb struct {
	*web
	root certified
	// siteAddress is where the exits lead port 443.
	siteAddress string
}

func newTLSWeb(t *testing.T, files func(http.ResponseWriter, visit)) *tlsWeb {
	w := &tlsWeb{web: newWeb(t, files)}
	w.root = w.issue("Root", certified{})
	w.siteRoots.AddCert(w.root.Certificate)
	return w
}

// issue returns a site's certificate for a name with a dot, and otherwise a CA's. Without an
// issuer, it is self-signed.
func (w *tlsWeb) issue(name string, issuer certified, change ...func(*certified)) certified {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	w.must(err)
	c := certified{key: key, Certificate: &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: time.Now().Add(-2 * time.Hour),
		NotAfter: time.Now().Add(time.Hour), BasicConstraintsValid: true,
	}}
	if strings.Contains(name, ".") {
		c.DNSNames = []string{name, "*." + name, "other.test"}
	} else {
		c.IsCA = true
		c.KeyUsage = x509.KeyUsageCertSign
	}

	for _, f := range change {
		f(&c)
	}
	if issuer.key == nil {
		issuer = c
	}

	der, err := x509.CreateCertificate(rand.Reader, c.Certificate, issuer.Certificate, c.key.Public(), issuer.key)
	w.must(err)
	c.Certificate, err = x509.ParseCertificate(der)
	w.must(err)
	return c
}

func linksTo(links ...string) func(*certified) {
	return func(c *certified) { c.IssuingCertificateURL = links }
}

func expired(c *certified) { c.NotAfter = time.Now().Add(-time.Hour) }

func keyed(key crypto.Signer) func(*certified) { return func(c *certified) { c.key = key } }

func presenting(chain ...certified) *tls.Config {
	certificate := tls.Certificate{PrivateKey: chain[0].key}
	for _, c := range chain {
		certificate.Certificate = append(certificate.Certificate, c.Raw)
	}
	return &tls.Config{Certificates: []tls.Certificate{certificate}}
}

func (w *tlsWeb) startSite(config *tls.Config) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		io.WriteString(rw, "page")
	}))
	s.TLS = config
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	w.Cleanup(s.Close)
	w.siteAddress = s.Listener.Addr().String()
}

// addExit starts a proxy that leads port 443 of every host to the site, and every other port to the
// files. It returns its Proxy.
func (w *tlsWeb) addExit(name string, change ...func(*fleet.Proxy)) *fleet.Proxy {
	_, address, _ := w.serve(forwardproxy.Config{SOCKS5: true,
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			to := w.plain.Addr().String()
			if strings.HasSuffix(address, ":443") {
				to = w.siteAddress
			}

			c, err := new(net.Dialer).DialContext(ctx, network, to)
			if err == nil {
				w.connections.Add(1)
				w.exits.Store(c.LocalAddr().String(), name)
			}
			return c, err
		}})

	p := &fleet.Proxy{
		Key: key(name), UID: name, Mode: v1alpha1.ModeExternal, Provisioned: true,
		Attributes: map[string]string{"name": name},
		Endpoint: fleet.Endpoint{
			Scheme: "http", Host: "127.0.0.1", Port: int32(netip.MustParseAddrPort(address).Port()),
		},
	}
	w.put(p, change...)
	return p
}
