// Package mirrortls makes a TLS handshake with a copy of a client's ClientHello. It is the only
// package that imports utls, a fork of crypto/tls that lags behind it, so it also checks what a
// site sends before utls acts on it, and turns panics into errors.
//
// It limits the risks of that fork:
//
//   - Keys and random values are new for each connection, and no session is resumed. A panic in
//     utls ends only that connection.
//   - The gateway checks a site's TLS records before utls does. It allows 64 in a row without data
//     (CVE-2026-56862), no unencrypted message after the ServerHello of TLS 1.3 (CVE-2025-61730),
//     and compressed certificates of up to 256 KiB.
package mirrortls

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"

	utls "github.com/refraction-networking/utls"
)

// ErrIncompatible marks the failure of a handshake that crypto/tls might finish, because a copied
// hello can offer more than utls implements, or less than the site needs. It never marks a
// connection that has broken or timed out, or a certificate that was refused.
var ErrIncompatible = errors.New("the copied ClientHello cannot finish the handshake")

var errPanic = errors.New("utls has panicked")

// Config describes one handshake.
type Config struct {
	// Hello is the client's ClientHello, as a handshake message without TLS record headers.
	// Handshake does not modify it.
	Hello []byte
	// ServerName replaces the server name in Hello, if Hello has a server name.
	ServerName string
	// CipherSuites are the TLS 1.2 cipher suites that the site may choose, whatever Hello offers.
	CipherSuites []uint16
	// Protocols are the ALPN protocols that the site may choose, whatever Hello offers.
	Protocols []string
	// Verify checks the site's certificates, the leaf first. A renegotiation cannot change the leaf.
	Verify func([]*x509.Certificate) error
}

// Handshake performs the client's side of a TLS 1.2 or 1.3 handshake on the connection below. It
// returns the decrypted connection and the protocol that ALPN has chosen. It blocks until the
// handshake ends or the deadline of below passes. Sessions are never resumed.
func Handshake(below net.Conn, config Config) (secure net.Conn, protocol string, err error) {
	c := &conn{records: records{Conn: below}}
	var refused error
	verified := false
	protocol, err = c.handshake(config, func(s utls.ConnectionState) error {
		refused = config.Verify(s.PeerCertificates)
		verified = refused == nil
		return refused
	})

	switch {
	case refused != nil:
		return nil, "", refused
	case err == nil && verified:
		return c, protocol, nil
	case err == nil:
		return nil, "", errors.New("the handshake has ended without a certificate")
	case c.records.broken || isNotAboutTLS(err):
		return nil, "", err
	}
	return nil, "", fmt.Errorf("%w: %w", ErrIncompatible, err)
}

// isNotAboutTLS reports whether err comes from a failed write, or from a peer that does not speak
// TLS.
func isNotAboutTLS(err error) bool {
	_, failedCall := errors.AsType[*os.SyscallError](err)
	header, _ := errors.AsType[utls.RecordHeaderError](err)
	return failedCall || header.Conn != nil || errors.Is(err, net.ErrClosed) || errors.Is(err, os.ErrDeadlineExceeded)
}

// conn is a connection of utls whose reads are bounded, and which does not panic.
type conn struct {
	*utls.UConn
	records records
	// panicked makes all reads and writes fail after a panic.
	panicked atomic.Bool
}

func (c *conn) handshake(config Config, verify func(utls.ConnectionState) error) (protocol string, err error) {
	defer c.catchPanic(&err)
	c.records.flight = &flight{}
	settings := &utls.Config{
		ServerName: config.ServerName, Renegotiation: utls.RenegotiateFreelyAsClient, KeyLogWriter: c.records.flight,
		InsecureSkipVerify: true, VerifyConnection: verify,
	}
	c.UConn = utls.UClient(&c.records, settings, utls.HelloCustom)

	keys, err := apply(c.UConn, config.Hello)
	if err != nil {
		return "", err
	}

	// applying the copied ClientHello has overwritten MinVersion
	settings.MinVersion = max(settings.MinVersion, utls.VersionTLS12)
	c.records.flight.chosen = func(group utls.CurveID) { c.HandshakeState.State13.KeyShareKeys = keys.forGroup(group) }
	if err = c.Handshake(); err != nil {
		return "", err
	}

	state := c.ConnectionState()
	if err = config.accepts(&state); err != nil {
		return "", err
	}

	settings.KeyLogWriter = nil
	c.records.established()
	if state.Version == utls.VersionTLS12 {
		settings.MaxVersion = utls.VersionTLS12
		prepareRenegotiation(c.UConn, config.CipherSuites)
	} else { // After TLS 1.3, nothing reads the handshake's keys and messages again.
		c.HandshakeState = utls.PubClientHandshakeState{}
		c.Extensions = nil
	}
	return state.NegotiatedProtocol, nil
}

// accepts returns an error unless the TLS version, cipher suite and ALPN protocol that the site has
// chosen are allowed.
func (c *Config) accepts(s *utls.ConnectionState) error {
	switch {
	case s.Version < utls.VersionTLS12:
		return fmt.Errorf("the site has chosen %s", utls.VersionName(s.Version))
	case s.Version == utls.VersionTLS12 && !slices.Contains(c.CipherSuites, s.CipherSuite):
		return fmt.Errorf("the site has chosen the cipher suite %s", utls.CipherSuiteName(s.CipherSuite))
	case s.NegotiatedProtocol != "" && !slices.Contains(c.Protocols, s.NegotiatedProtocol):
		return errors.New("the site has chosen a protocol that the gateway does not speak on this connection")
	}
	return nil
}

// Read implements net.Conn.
func (c *conn) Read(p []byte) (n int, err error) {
	if c.panicked.Load() {
		return 0, errPanic
	}
	defer c.catchPanic(&err)

	n, err = c.UConn.Read(p)
	if n > 0 {
		c.records.idle = 0
	}
	return n, err
}

// Write implements net.Conn. It can run a handshake too, after a renegotiation has broken off.
func (c *conn) Write(p []byte) (n int, err error) {
	if c.panicked.Load() {
		return 0, errPanic
	}
	defer c.catchPanic(&err)
	return c.UConn.Write(p)
}

// catchPanic turns a panic into an error in *err, and makes later reads and writes fail. It must be
// deferred.
func (c *conn) catchPanic(err *error) {
	if cause := recover(); cause != nil {
		c.panicked.Store(true)
		*err = fmt.Errorf("%w: %v", errPanic, cause)
	}
}
