package demosite

import (
	"context"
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
	"net/netip"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// HTTPS is a site with a self-signed certificate, whose key exists only in memory.
type HTTPS struct {
	URL string
	// Certificate is in PEM form. It is valid only for the site's address, and cannot sign others.
	Certificate []byte

	server *http.Server
}

// ServeHTTPS serves pages on a free port of host.
func ServeHTTPS(ctx context.Context, host netip.Addr, pages http.Handler) (*HTTPS, error) {
	certificate, err := selfSigned(host)
	if err != nil {
		return nil, err
	}

	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", netip.AddrPortFrom(host, 0).String())
	if err != nil {
		return nil, err
	}

	s := &HTTPS{
		URL:         "https://" + l.Addr().String(),
		Certificate: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Certificate[0]}),
		server: &http.Server{
			Handler: pages, ReadHeaderTimeout: 5 * time.Second, ErrorLog: log.New(io.Discard, "", 0),
			TLSConfig: &tls.Config{Certificates: []tls.Certificate{certificate}, MinVersion: tls.VersionTLS12},
		},
	}
	go s.server.ServeTLS(l, "", "") //nolint:errcheck // it ends with Close
	return s, nil
}

// Close ends all connections.
func (s *HTTPS) Close() { _ = s.server.Close() }

func selfSigned(host netip.Addr) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}

	notBefore, notAfter := authority.Validity(time.Now())
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "demo site " + host.String()}, IPAddresses: []net.IP{host.AsSlice()},
		NotBefore: notBefore, NotAfter: notAfter,
		BasicConstraintsValid: true, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, &key.PublicKey, key)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}, err
}
