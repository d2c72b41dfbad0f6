// Package upstream connects through a proxy that speaks HTTP, HTTP over TLS, or SOCKS5. It never
// resolves a destination: the proxy does. Errors contain neither credentials nor anything that the
// proxy sent.
package upstream

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/pem"
	"errors"
	"net"
	"net/netip"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// PolicyError says that Dialer.Policy rejected the proxy's address.
type PolicyError struct{ Err error }

func (e *PolicyError) Error() string { return e.Err.Error() }

// TLSError says that the TLS handshake with the proxy failed.
type TLSError struct{ Err error }

func (e *TLSError) Error() string { return "TLS to the proxy: " + e.Err.Error() }
func (e *TLSError) Unwrap() error { return e.Err }

// Dialer connects to proxies. The zero value is usable. It is safe for concurrent use and must not
// be copied.
type Dialer struct {
	// Policy is asked about each address of an External proxy after name resolution, right before
	// it is dialled. Nil allows all.
	Policy func(netip.Addr) error
	// Resolver resolves the names of proxies. Nil means the system's.
	Resolver *net.Resolver
	// Now is the time at which certificates must be valid. Nil means the real time.
	Now func() time.Time
	// Via, unless it is nil, is an intermediate proxy that carries the connections to all proxies
	// except those on loopback.
	Via *Via

	roots Roots
}

// Dial connects to p and, for HTTPS, completes the TLS handshake. It blocks until it has finished,
// the deadline passes, or ctx ends. The connection has no deadline. Errors: *PolicyError,
// *TLSError, *ViaError, *BehindViaError, and those of net.Dialer.
func (d *Dialer) Dial(ctx context.Context, p *proxyspec.Proxy, deadline time.Time) (*wire.Conn, error) {
	conn, err := d.connect(ctx, p, deadline)
	if err != nil {
		return nil, err
	}
	return d.secure(ctx, conn, p, deadline)
}

// secure adds TLS to conn if p needs that. It closes conn if it fails.
func (d *Dialer) secure(
	ctx context.Context, conn net.Conn, p *proxyspec.Proxy, deadline time.Time,
) (*wire.Conn, error) {
	if p.Scheme != proxyspec.HTTPS {
		return wire.New(conn), nil
	}

	secure, err := d.handshake(ctx, wire.New(conn), p, deadline)
	if err != nil {
		wire.New(conn).Cut()
		return nil, &TLSError{err}
	}
	return secure, nil
}

func (d *Dialer) connect(ctx context.Context, p *proxyspec.Proxy, deadline time.Time) (net.Conn, error) {
	if d.Via != nil {
		return d.connectVia(ctx, p, deadline)
	}
	return d.connectDirectly(ctx, p, deadline)
}

func (d *Dialer) connectDirectly(ctx context.Context, p *proxyspec.Proxy, deadline time.Time) (net.Conn, error) {
	// Callers bound idle time themselves, and keep-alive probes cost four system calls per connection.
	dialer := net.Dialer{KeepAlive: -1, Resolver: d.Resolver, Deadline: deadline}
	if p.External && d.Policy != nil {
		dialer.ControlContext = d.check
	}
	return dialer.DialContext(ctx, "tcp", p.Address())
}

// check applies d.Policy to a proxy's address. It runs between resolving and connecting, so the
// name cannot resolve differently after the check.
func (d *Dialer) check(_ context.Context, _, address string, _ syscall.RawConn) error {
	resolved, err := netip.ParseAddrPort(address)
	if err != nil {
		return &PolicyError{errors.New("the endpoint resolves to something that is not an address")}
	}
	if err := d.Policy(resolved.Addr().Unmap().WithZone("")); err != nil {
		return &PolicyError{err}
	}
	return nil
}

func (d *Dialer) handshake(
	ctx context.Context, conn *wire.Conn, p *proxyspec.Proxy, deadline time.Time,
) (*wire.Conn, error) {
	config, err := d.tlsConfig(p)
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()

	stop := context.AfterFunc(ctx, conn.Cut)
	secure, err := wire.Secure(conn, config)
	if !stop() {
		return nil, ctx.Err()
	}
	return secure, err
}

// ErrOtherCertificate says that the proxy presented another certificate than Proxy.Certificate.
var ErrOtherCertificate = errors.New("the proxy presented another certificate than the one that it was given")

func (d *Dialer) tlsConfig(p *proxyspec.Proxy) (*tls.Config, error) {
	config := &tls.Config{
		ServerName: cmp.Or(p.ServerName, p.Host),
		NextProtos: []string{"http/1.1"},
		MinVersion: tls.VersionTLS12,
		Time:       d.Now,
	}
	if p.Certificate == "" {
		var err error
		config.RootCAs, err = d.roots.Pool(p.CABundle)
		return config, err
	}

	pinned, _ := pem.Decode([]byte(p.Certificate))
	// The pinned certificate is made before the instance has an address, so it cannot name that
	// address. The handshake still proves possession of the key.
	config.InsecureSkipVerify = true //nolint:gosec // VerifyConnection checks the pin
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if pinned == nil || !bytes.Equal(s.PeerCertificates[0].Raw, pinned.Bytes) {
			return ErrOtherCertificate
		}
		return nil
	}
	return config, nil
}
