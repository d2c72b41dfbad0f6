package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// visitorCipher is the only TLS 1.2 cipher suite that a visitor offers. The site recognizes a
// visitor's ClientHello by it.
const visitorCipher = tls.TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256

// visitor is the client in the rows that measure mirror. It offers Go's default key exchanges, as
// the gateway does towards a site without mirror, so that both handshakes take the same work.
type visitor struct {
	*program
	// protocol is an ALPN protocol name.
	protocol, authorization string
	mirrored                bool
	roots                   *x509.CertPool
	// lateWindow is the argument of harness.Conn.StartHTTP2.
	lateWindow uint32
}

func (s step) visitMirrored(ctx context.Context, row string) (visitor, error) {
	p, err := s.startProfiledGateway(ctx, "gateway", row)
	v := s.visitor(p, "h2", "default,mirror")
	v.mirrored = true
	return v, err
}

func (s step) visitUnmirrored(ctx context.Context, row string) (visitor, error) {
	p, err := s.startProfiledGateway(ctx, "unmirrored", row)
	return s.visitor(p, "http/1.1", "default,inspect"), err
}

func (s step) visitMitmproxy(ctx context.Context, _ string) (visitor, error) {
	p, err := s.startMitmproxyWith(ctx, "--http2")
	return s.visitor(p, "h2", "default"), err
}

func (s step) visitor(p *program, protocol, username string) visitor {
	roots := harness.Trust(s.inspectionCA)
	return visitor{program: p, protocol: protocol, authorization: harness.ProxyAuthorization(username, s.password), roots: roots}
}

// visit is a connection of a visitor. http2 is nil for HTTP/1.1.
type visit struct {
	*harness.Conn
	http2 *harness.HTTP2
	site  string
}

// open fails unless the tunnel is inspected and the visitor's protocol is chosen.
func (v visitor) open(ctx context.Context) (*visit, error) {
	conn, err := harness.Dial(ctx, v.client.proxy)
	if err != nil {
		return nil, err
	}

	c := &visit{Conn: conn, site: v.client.site}
	err = conn.Tunnel(c.site, v.authorization)
	if err == nil {
		err = conn.StartTLS(ctx, v.config())
	}
	if err == nil && v.protocol == "h2" {
		c.http2, err = conn.StartHTTP2(v.lateWindow)
	}
	if err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return c, nil
}

func (v visitor) config() *tls.Config {
	protocols := []string{"http/1.1"}
	if v.protocol == "h2" {
		protocols = []string{"h2", "http/1.1"}
	}
	return &tls.Config{
		ServerName: "127.0.0.1", RootCAs: v.roots, NextProtos: protocols, CipherSuites: []uint16{visitorCipher},
		VerifyConnection: func(state tls.ConnectionState) error {
			if state.NegotiatedProtocol != v.protocol {
				return fmt.Errorf("the protocol is %q, want %q", state.NegotiatedProtocol, v.protocol)
			}
			return nil
		},
	}
}

func (v visitor) getOnce(ctx context.Context, option string) error {
	c, err := v.open(ctx)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // TLS reports an error if the proxy has closed first
	return c.get(page, option, io.Discard)
}

// get copies a page of that size to w. option is a query option for the site, and can be empty.
func (c *visit) get(size int, option string, w io.Writer) error {
	got, err := c.copyPage(fmt.Sprintf("/%d?%s", size, option), w)
	if err == nil && got != size {
		return fmt.Errorf("got %d bytes, want %d", got, size)
	}
	return err
}

func (c *visit) copyPage(path string, w io.Writer) (int, error) {
	if c.http2 != nil {
		return c.http2.Get(1, c.site, path+http2Option, w)
	}

	resp, err := c.Send(fmt.Appendf(nil, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, c.site), http.StatusOK)
	if err != nil {
		return 0, err
	}
	n, err := io.Copy(w, resp.Body)
	return int(n), errors.Join(err, resp.Body.Close())
}

// holdVisits opens n connections and sends one request on each. They stay open until the step ends.
func (s step) holdVisits(ctx context.Context, v visitor, n int) (conns []*visit, err error) {
	for range n {
		c, err := v.open(ctx)
		if err == nil {
			s.closeLater(c)
			err = c.get(page, "", io.Discard)
		}
		if err != nil {
			return nil, fmt.Errorf("opening connections through %s: %w", v.Name, err)
		}
		conns = append(conns, c)
	}
	return conns, nil
}
