package operator

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/exaring/ja4plus"
	"golang.org/x/net/http2"
)

// openingBytes is enough for the preface of HTTP/2 and the frames that configure a connection.
const openingBytes = 256

// clientTLS returns a configuration whose ciphers and curves differ from Go's defaults, which the
// gateway uses.
func clientTLS(roots *x509.CertPool, host string, useHTTP2 bool) *tls.Config {
	config := &tls.Config{
		RootCAs: roots, ServerName: host, NextProtos: []string{"http/1.1"},
		CipherSuites:     []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256},
		CurvePreferences: []tls.CurveID{tls.X25519, tls.CurveP384},
	}
	if useHTTP2 {
		config.NextProtos = []string{"h2", "http/1.1"}
	}
	return config
}

// siteConn is a site's end of a TLS connection, and records the client's fingerprint. It hides the
// TLS from http.Server, which would otherwise read HTTP/2 from the socket itself.
type siteConn struct {
	net.Conn
	// streams counts the requests in progress.
	streams atomic.Int32

	mu      sync.Mutex
	hello   string
	opening []byte
}

type siteConnKey struct{}

func withSiteConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, siteConnKey{}, c)
}

func newSiteConn(socket net.Conn, certificate tls.Certificate) *siteConn {
	c := &siteConn{}
	c.Conn = tls.Server(socket, &tls.Config{
		NextProtos: []string{"h2", "http/1.1"},
		GetCertificate: func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			c.hello = fmt.Sprint(ja4plus.JA4(hello), hello.SupportedCurves)
			return &certificate, nil
		},
	})
	return c
}

func (c *siteConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.opening = append(c.opening, p[:min(n, openingBytes-len(c.opening))]...)
	return n, err
}

// fingerprint describes the handshake, and the settings and window of HTTP/2.
func (c *siteConn) fingerprint() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	frames, isHTTP2 := bytes.CutPrefix(c.opening, []byte(http2.ClientPreface))
	if !isHTTP2 {
		return c.hello + " HTTP/1.1"
	}

	text := c.hello + " HTTP/2"
	framer := http2.NewFramer(io.Discard, bytes.NewReader(frames))
	for {
		frame, _ := framer.ReadFrame()
		switch frame := frame.(type) {
		case *http2.SettingsFrame:
			for i := range frame.NumSettings() {
				text += " " + frame.Setting(i).String()
			}
		case *http2.WindowUpdateFrame:
			text += fmt.Sprint(" window +", frame.Increment)
		default:
			return text
		}
	}
}

// directFingerprint returns the fingerprint that a site sees when the client uses no proxy.
func (c *inspectedClient) directFingerprint() string {
	site := c.web.metered
	socket, err := net.Dial("tcp", site.address)
	fatal(c.T, err)
	conn, err := c.open(socket, clientTLS(c.web.roots, site.host, c.streams > 0))
	fatal(c.T, err)
	defer conn.Close()

	req, err := http.NewRequestWithContext(c.Context(), http.MethodGet, "https://"+site.address, nil)
	fatal(c.T, err)
	resp, err := conn.RoundTrip(req)
	fatal(c.T, err)
	defer resp.Body.Close()
	return resp.Header.Get("X-Fingerprint")
}

// countFingerprint compares what the site has seen with the client's own fingerprint. The two must
// differ without mirror, or the comparison would prove nothing.
func (c *inspectedClient) countFingerprint(path string, header http.Header) {
	seen := header.Get("X-Fingerprint")
	switch {
	case c.mirror != (seen == c.fingerprint):
		c.count("wrong_fingerprints", 1)
		c.note("the %s site saw %q for %s (mirror %t), and the client has %q", c.site.name, seen, path, c.mirror, c.fingerprint)
	case c.mirror && c.streams > 0:
		c.count("mirrored_http2_pages", 1)
	case c.mirror:
		c.count("mirrored_http1_pages", 1)
	}
}

func (s *soak) checkMirror() {
	s.wantSome("mirrored_http1_pages", "mirrored_http2_pages", "concurrent_streams_at_sites", "mirrored_pages_after_a_ban")
	s.atMost("wrong_fingerprints", s.counts["wrong_fingerprints"], 0)
}
