package operator

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// writeCertificate creates a certificate for 127.0.0.1, and replaces each of its two files in dir
// atomically.
func writeCertificate(t *testing.T, dir string) *x509.Certificate {
	t.Helper()
	c := selfsigned.New(x509.Certificate{IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, IsCA: true, BasicConstraintsValid: true})
	for name, content := range map[string][]byte{"tls.key": c.KeyPEM, "tls.crt": c.PEM} {
		file := filepath.Join(dir, name)
		fatal(t, os.WriteFile(file+".new", content, 0o600))
		fatal(t, os.Rename(file+".new", file))
	}
	return c.Leaf
}

func trusting(certificate *x509.Certificate) *http.Client {
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	return &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
}

// TestTheAPISpeaksHTTPS checks that the API serves the certificate in its files, and a new one soon
// after the files have been replaced. It also calls the API over HTTPS with pkg/client.
func TestTheAPISpeaksHTTPS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := writeCertificate(t, dir)
	p := newWorld(t).start("--discovery-tls-cert-file", filepath.Join(dir, "tls.crt"), "--discovery-tls-key-file", filepath.Join(dir, "tls.key"))

	shown := func() (chain []byte) {
		d := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true}}
		conn, err := d.DialContext(t.Context(), "tcp", p.api)
		if err != nil {
			return nil
		}
		defer conn.Close()
		for _, c := range conn.(*tls.Conn).ConnectionState().PeerCertificates {
			chain = append(chain, c.Raw...)
		}
		return chain
	}

	eventually.True(t, "the first certificate", func() bool { return bytes.Equal(shown(), first.Raw) })

	p.https = trusting(first)
	c := p.client(t)
	eventually.True(t, "an answer of the leader", func() bool {
		for _, err := range c.Proxies(t.Context(), client.ListOptions{}) {
			return err == nil
		}
		return true
	})

	second := writeCertificate(t, dir)
	eventually.True(t, "the second certificate", func() bool { return bytes.Equal(shown(), second.Raw) })

	// Append an issuer to the same leaf and key, as when an incomplete chain is fixed.
	chain := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: second.Raw})
	chain = append(chain, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: first.Raw})...)
	fatal(t, os.WriteFile(filepath.Join(dir, "tls.crt"), chain, 0o600))
	fullChain := slices.Concat(second.Raw, first.Raw)
	eventually.True(t, "the longer chain", func() bool { return bytes.Equal(shown(), fullChain) })

	// If the new file is invalid, the previous certificate stays active.
	fatal(t, os.WriteFile(filepath.Join(dir, "tls.crt"), []byte("no certificate"), 0o600))
	eventually.True(t, "a word about it", func() bool {
		return strings.Contains(p.log.String(), "certificate") && strings.Contains(p.log.String(), `"level":"error"`)
	})
	if !bytes.Equal(shown(), fullChain) {
		t.Error("a certificate that cannot be used is in force")
	}

	fatal(t, p.stop(t))
}
