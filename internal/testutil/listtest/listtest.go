// Package listtest serves the proxies of a list on loopback. Each kind of entry works or fails in
// its own way.
package listtest

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// Password is that of every entry.
const Password = "zzz-secret"

// Kind is a way in which an entry behaves.
type Kind struct {
	address string
	// reason and a part of the cause are what a check must report. Both are empty for an entry that
	// works.
	reason, cause string
}

// Line returns an entry with a user name of its own.
func (k Kind) Line(n int) string { return fmt.Sprintf("%s:user%dx:%s\n", k.address, n, Password) }

// Item has the fields of epx check -o json that Matches compares.
type Item struct{ Address, Result, Reason, Cause string }

// Matches reports whether it is the right result for an entry of this kind.
func (k Kind) Matches(it Item) bool {
	return it.Address == k.address && it.Reason == k.reason &&
		strings.Contains(it.Cause, k.cause) && (it.Result == "Working") == (k.reason == "")
}

// World has a server for each kind.
type World struct {
	Working, Closed, Silent, WrongPassword, OtherProtocol Kind
	// Flags make epx probe an HTTPS site of this World.
	Flags []string
}

// Start serves a World until ctx ends, and writes the site's certificate to caFile. Nothing must
// listen at the address closed.
func Start(ctx context.Context, closed, caFile string) (*World, error) {
	policy := forwardproxy.DestinationPolicy{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	proxy, err := forwardproxy.New(forwardproxy.Config{Dial: forwardproxy.NewDialer(policy, netip.Addr{}, time.Minute)})
	if err != nil {
		return nil, err
	}

	site := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	context.AfterFunc(ctx, site.Close)
	w := &World{
		Closed:        Kind{address: closed, reason: v1alpha1.ReasonDialFailed, cause: "connection refused"},
		Silent:        Kind{reason: v1alpha1.ReasonTimeout, cause: "timed out"},
		WrongPassword: Kind{reason: v1alpha1.ReasonProxyAuthFailed, cause: "rejected the credentials"},
		OtherProtocol: Kind{reason: v1alpha1.ReasonBadResponse, cause: "use the scheme socks5"},
		Flags:         []string{"--probe-url=" + site.URL, "--site-ca-file=" + caFile},
	}

	for kind, serve := range map[*Kind]func(net.Listener) error{
		&w.Working:       proxy.Serve,
		&w.Silent:        replying(""),
		&w.WrongPassword: replying("HTTP/1.1 407 Proxy Authentication Required\r\nContent-Length: 0\r\n\r\n"),
		&w.OtherProtocol: replying("\x05\xff"),
	} {
		l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		context.AfterFunc(ctx, func() { _ = l.Close() })
		kind.address = l.Addr().String()
		go serve(l) //nolint:errcheck // it ends with its listener
	}

	return w, os.WriteFile(caFile,
		pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: site.Certificate().Raw}), 0o600)
}

// replying returns a server that sends reply and hangs up. Without a reply, it waits for the client
// to leave.
func replying(reply string) func(net.Listener) error {
	return func(l net.Listener) error {
		for {
			conn, err := l.Accept()
			if err != nil {
				return err
			}

			go func() {
				defer func() { _ = conn.Close() }()
				if reply == "" {
					_, _ = io.Copy(io.Discard, conn)
					return
				}
				_, _ = conn.Read(make([]byte, 4096))
				_, _ = io.WriteString(conn, reply)
			}()
		}
	}
}
