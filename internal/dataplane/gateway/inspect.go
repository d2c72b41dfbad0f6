package gateway

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Inspect implements forwardproxy.Route.
func (r *route) Inspect(ctx context.Context, d forwardproxy.Destination) (forwardproxy.Inspection, *failure) {
	if !r.inspect || r.Exempt(d.Host) {
		return nil, nil
	}
	if internal(canonical(d.Host), r.g.o.Destinations) {
		return nil, prohibited
	}
	if err := r.g.issuer.Await(ctx); errors.Is(err, issuer.ErrNoAuthority) {
		return nil, noAuthority
	} else if err != nil {
		return nil, noIntermediate
	}
	return r, nil
}

// Exempt implements forwardproxy.Inspection. A Site with passthrough counts only if the client could get an exit of its namespace.
func (r *route) Exempt(host string) bool {
	g := r.g
	namespaces := g.sites.Load().PassthroughNamespaces(canonical(host))
	if len(namespaces) == 0 {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range g.proxies {
		if slices.Contains(namespaces, p.spec.Namespace) && r.wants(p) && g.sees(r.client, p) {
			return true
		}
	}
	return false
}

// Certificate implements forwardproxy.Inspection.
func (r *route) Certificate(name string) (*tls.Certificate, error) {
	return r.g.issuer.Certificate(canonical(name))
}

// Request implements forwardproxy.Inspection.
func (r *route) Request() forwardproxy.Route {
	return &route{client: r.client, g: r.g, inside: true}
}

// siteKey names the idle connections that an inspected request may use. A site can tell requests on one connection together, so they are
// never shared between principals or sessions.
func siteKey(t *try, d forwardproxy.Destination) string {
	return strings.Join([]string{t.spec.ID, t.client.principal, t.client.session, d.Address, d.ServerName, enclosures[d.Inside]}, " ")
}

var enclosures = [...]string{forwardproxy.NoTunnel: "", forwardproxy.PlainTunnel: "plain", forwardproxy.TLSTunnel: "tls"}

// handshakeError says that the tunnel was open, but the TLS handshake with the site has failed.
type handshakeError struct{ err error }

func (e *handshakeError) Error() string { return "TLS to the site: " + e.err.Error() }
func (e *handshakeError) Unwrap() error { return e.err }

// secure starts TLS with the site over tunnel, and verifies the site. Sessions are not resumed, because a ticket would tell the site that two
// exits belong together.
func (g *Gateway) secure(tunnel *wire.Conn, name string, deadline time.Time) (*wire.Conn, error) {
	_ = tunnel.SetDeadline(deadline)
	conn, err := wire.Secure(tunnel, &tls.Config{
		ServerName: canonical(name), RootCAs: g.o.SiteRoots, NextProtos: []string{"http/1.1"}, MinVersion: tls.VersionTLS12,
	})
	if err != nil {
		return tunnel, &handshakeError{err}
	}
	_ = tunnel.SetDeadline(time.Time{})
	return conn, nil
}
