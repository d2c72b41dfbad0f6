package transport

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/mirrortls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// handshakeError says that the tunnel was open, but the TLS handshake with the site has failed.
type handshakeError struct{ err error }

func (e *handshakeError) Error() string { return "TLS to the site: " + e.err.Error() }
func (e *handshakeError) Unwrap() error { return e.err }

// cipherSuites are the TLS 1.2 suites that Chromium offers, and Go's two suites with ECDSA and CBC.
// By default, Go no longer offers RSA key exchange.
var cipherSuites = []uint16{
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256, tls.TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384, tls.TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, tls.TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256,
	tls.TLS_ECDHE_ECDSA_WITH_AES_128_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA,
	tls.TLS_ECDHE_ECDSA_WITH_AES_256_CBC_SHA, tls.TLS_ECDHE_RSA_WITH_AES_256_CBC_SHA,
	tls.TLS_RSA_WITH_AES_128_GCM_SHA256, tls.TLS_RSA_WITH_AES_256_GCM_SHA384,
	tls.TLS_RSA_WITH_AES_128_CBC_SHA, tls.TLS_RSA_WITH_AES_256_CBC_SHA,
}

// handshake starts TLS with the site over tunnel, and verifies the site. Sessions are not resumed,
// because a ticket would tell the site that two exits belong together.
type handshake func(tunnel *wire.Conn, name string, a *Attempt) (*wire.Conn, error)

// within runs the handshake with a deadline. If the handshake fails, it returns tunnel with the
// error.
func (h handshake) within(tunnel *wire.Conn, deadline time.Time, name string, a *Attempt) (*wire.Conn, error) {
	_ = tunnel.SetDeadline(deadline)
	conn, err := h(tunnel, name, a)
	if err != nil {
		return tunnel, &handshakeError{err}
	}
	_ = tunnel.SetDeadline(time.Time{})
	return conn, nil
}

// protocols returns the ALPN protocols that the site may choose.
func (a *Attempt) protocols() []string {
	if a.mayMultiplex() {
		return []string{http2.Protocol, "http/1.1"}
	}
	return []string{"http/1.1"}
}

// ownHandshake performs the handshake with crypto/tls, and so with Go's own ClientHello.
func (t *Transport) ownHandshake(tunnel *wire.Conn, name string, a *Attempt) (*wire.Conn, error) {
	trust := a.Trust
	return wire.Secure(tunnel, &tls.Config{
		ServerName: name, NextProtos: a.protocols(), MinVersion: tls.VersionTLS12,
		CipherSuites: cipherSuites, Renegotiation: tls.RenegotiateFreelyAsClient,
		InsecureSkipVerify: true, //nolint:gosec // VerifyConnection does it, and a renegotiation cannot change the certificate
		VerifyConnection: func(s tls.ConnectionState) error {
			return t.verifier.Verify(s.PeerCertificates, name, trust)
		},
	})
}

// copiedHandshake performs the handshake with a copy of the client's ClientHello. It accepts the
// same protocols, cipher suites and certificates as ownHandshake.
func (t *Transport) copiedHandshake(tunnel *wire.Conn, name string, a *Attempt) (*wire.Conn, error) {
	trust := a.Trust
	config := mirrortls.Config{
		Hello: a.mirror.Hello, ServerName: name, Protocols: a.protocols(), CipherSuites: cipherSuites,
		Verify: func(sent []*x509.Certificate) error { return t.verifier.Verify(sent, name, trust) },
	}
	return wire.SecureWith(tunnel, func(records net.Conn) (net.Conn, string, error) {
		return mirrortls.Handshake(records, config)
	})
}
