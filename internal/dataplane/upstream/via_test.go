package upstream

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// dialerVia returns a Dialer whose Via is at l, and which resolves no name.
func dialerVia(l net.Listener, via proxyspec.Proxy) *Dialer {
	via.Host, via.Port = "127.0.0.1", uint16(servers.Port(l))
	noDNS := func(context.Context, string, string) (net.Conn, error) { return nil, errors.ErrUnsupported }
	return &Dialer{Via: &Via{Proxy: via}, Resolver: &net.Resolver{PreferGo: true, Dial: noDNS}}
}

func TestVia_CarriesTLSToAProxyThatOnlyItCanResolve(t *testing.T) {
	signed := selfsigned.New(x509.Certificate{DNSNames: []string{"entry.test", "via.test"}})
	entry := servers.TCP(t, func(c net.Conn) { io.WriteString(tls.Server(c, signed.Config()), "hello") })

	for _, scheme := range []string{"http", "https", "socks5"} {
		l := servers.Listen(t, servers.AnyPort)
		if scheme == "https" {
			l = tls.NewListener(l, signed.Config())
		}
		servers.Proxy(t, l, forwardproxy.Config{
			SOCKS5:    true,
			Authorize: func(username, password string, _ bool) bool { return username+":"+password == "me:zzz" },
			Dial: func(context.Context, string, string) (net.Conn, error) {
				return net.Dial("tcp", entry.Addr().String())
			},
		})
		d := dialerVia(l, proxyspec.Proxy{
			Scheme: scheme, Username: "me", Password: "zzz", ServerName: "via.test", CABundle: signed.PEM,
		})

		conn, err := d.Dial(t.Context(),
			&proxyspec.Proxy{Scheme: "https", Host: "entry.test", Port: 8443, CABundle: signed.PEM},
			time.Now().Add(time.Minute))
		if err != nil {
			t.Fatalf("%s: %v", scheme, err)
		}
		if got, err := conn.Peek(5); string(got) != "hello" {
			t.Errorf("%s: got %q, %v", scheme, got, err)
		}
		conn.Cut()
	}
}

func TestVia_TellsItsOwnFailuresFromThoseOfAnEntry(t *testing.T) {
	for _, c := range []struct {
		scheme, reply, says string
		isOwn               bool
	}{
		{"http", "HTTP/1.1 407 zzz\r\n\r\n", "rejects the login", true},
		{"http", "HTTP/1.1 401 zzz\r\n\r\n", "rejects the login", true},
		{"http", "HTTP/1.1 429 zzz\r\n\r\n", "takes no more connections", true},
		{"http", "SSH-2.0-zzz\r\n\r\n", "does not speak http", true},
		{"http", "HTTP/1.1 403 zzz\r\n\r\n", "entry.test:8080: status 403; it must allow CONNECT to port 8080", false},
		{"http", "HTTP/1.1 503 zzz\r\n\r\n", "entry.test:8080: status 503", false},
		{"socks5", "\x05\x02\x01\x01", "rejects the login", true},
		{"socks5", "", "has closed the connection", true},
		{"socks5", "\x05\x00\x05\x05", "entry.test:8080: connection refused", false},
		{"socks5", "\x05\x00", "entry.test:8080: connection closed", false},
	} {
		l := servers.TCP(t, func(conn net.Conn) {
			io.WriteString(conn, c.reply)
			conn.(*net.TCPConn).CloseWrite()
			io.Copy(io.Discard, conn)
		})
		d := dialerVia(l, proxyspec.Proxy{Scheme: c.scheme, Username: "me", Password: "zzz"})

		_, err := d.Dial(t.Context(), &proxyspec.Proxy{Scheme: "http", Host: "entry.test", Port: 8080},
			time.Now().Add(time.Minute))
		if err == nil {
			t.Fatalf("%q: got a connection", c.reply)
		}
		if text := err.Error(); !strings.Contains(text, c.says) ||
			!strings.Contains(text, l.Addr().String()) || strings.Contains(text, "zzz") {
			t.Errorf("%q: got %q, want the proxy's address and %q", c.reply, text, c.says)
		}
		if errors.As(err, new(*ViaError)) != c.isOwn || (d.Via.Failure() != nil) != c.isOwn {
			t.Errorf("%q: got a %T and the failure %v", c.reply, err, d.Via.Failure())
		}
	}
}
