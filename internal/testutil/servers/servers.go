// Package servers starts the mock sites, proxies and relays of tests. Each ends with its test.
package servers

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// AnyPort is the address for a server that needs no particular one.
const AnyPort = "127.0.0.1:0"

// Listen opens a TCP port.
func Listen(t testing.TB, address string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// Port returns the port of a TCP listener.
func Port(l net.Listener) int32 { return int32(netip.MustParseAddrPort(l.Addr().String()).Port()) }

// Accept runs handle in a goroutine for each connection, and closes the connection afterwards. At
// its end, the test closes l and all connections, and waits for those goroutines.
func Accept(t testing.TB, l net.Listener, handle func(net.Conn)) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			running.Go(func() {
				hangUp := func() { _ = c.Close() }
				defer hangUp()
				defer context.AfterFunc(ctx, hangUp)()
				handle(c)
			})
		}
	})
	t.Cleanup(func() {
		_ = l.Close()
		cancel()
		running.Wait()
	})
}

// TCP is Accept on any port.
func TCP(t testing.TB, handle func(net.Conn)) net.Listener {
	t.Helper()
	l := Listen(t, AnyPort)
	Accept(t, l, handle)
	return l
}

// Relay joins c with a new connection to address, and closes both when either ends. read is what
// the caller has already read from c.
func Relay(c net.Conn, address string, read []byte) {
	defer func() { _ = c.Close() }()
	far, err := net.Dial("tcp", address)
	if err != nil {
		return
	}
	defer func() { _ = far.Close() }()

	go func() {
		_, _ = io.Copy(c, far)
		_ = c.Close()
	}()
	_, _ = io.Copy(far, io.MultiReader(bytes.NewReader(read), c))
}

// Tunnel accepts a CONNECT request, and leads it to address.
func Tunnel(w http.ResponseWriter, address string) {
	c, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		panic(err)
	}
	_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n") // Relay notices a broken connection.
	Relay(c, address, nil)
}

// Unstarted is httptest.NewUnstartedServer at an address.
func Unstarted(t testing.TB, address string, handler http.HandlerFunc) *httptest.Server {
	t.Helper()
	s := &httptest.Server{Listener: Listen(t, address), Config: &http.Server{Handler: handler}}
	t.Cleanup(s.Close)
	return s
}

// Site serves plain HTTP at an address, and returns its URL.
func Site(t testing.TB, address string, handler http.HandlerFunc) string {
	t.Helper()
	s := Unstarted(t, address, handler)
	s.Start()
	return s.URL
}

// ExitOf returns the IP address that a request has come from.
func ExitOf(r *http.Request) string {
	exit, _, _ := net.SplitHostPort(r.RemoteAddr)
	return exit
}

// EchoExit responds with the IP address that the request has come from.
func EchoExit(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, ExitOf(r)) }

// Proxy runs a forward proxy on l.
func Proxy(t testing.TB, l net.Listener, config forwardproxy.Config) *forwardproxy.Server {
	t.Helper()
	// On a busy machine, the default timeout would close connections that a test still counts on.
	config.IdleTimeout = cmp.Or(config.IdleTimeout, time.Hour)
	s, err := forwardproxy.New(config)
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l) //nolint:errcheck // it ends with Shutdown
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) })
	return s
}
