package client_test

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// web is a rig with real forward proxies, each with its own exit address. Every host name leads to
// one origin, which serves HTTP and HTTPS.
type web struct {
	*rig
	c             *client.Client
	plain, secure *httptest.Server
	// answer is the origin's handler. If it is not set, the origin responds with "hello".
	answer atomic.Pointer[http.HandlerFunc]

	mu    sync.Mutex
	exits []string
}

func newWeb(t testing.TB, change ...func(*client.Options)) *web {
	t.Helper()
	w := &web{rig: newRig(t)}
	origin := http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		exit, _, _ := net.SplitHostPort(r.RemoteAddr)
		w.mu.Lock()
		w.exits = append(w.exits, exit)
		w.mu.Unlock()

		if r.Header.Get("Proxy-Authorization") != "" {
			t.Error("the proxy's credentials reached the origin")
		}
		if f := w.answer.Load(); f != nil {
			(*f)(rw, r)
			return
		}
		_, _ = io.WriteString(rw, "hello")
	})

	w.plain, w.secure = httptest.NewServer(origin), httptest.NewUnstartedServer(origin)
	w.secure.EnableHTTP2 = true
	w.secure.Config.ErrorLog = log.New(io.Discard, "", 0) // silences aborted handshakes
	w.secure.StartTLS()
	t.Cleanup(func() {
		for _, s := range []*httptest.Server{w.plain, w.secure} {
			s.CloseClientConnections()
			s.Close()
		}
	})

	w.c = w.client(change...)
	return w
}

// transport returns a transport that is closed when the test ends.
func (w *web) transport(o client.TransportOptions) *client.Transport {
	w.t.Helper()
	o.Client = w.c
	trusted := w.secure.Client().Transport.(*http.Transport).TLSClientConfig.RootCAs
	if o.Base == nil {
		o.Base = &http.Transport{ForceAttemptHTTP2: true}
	}
	o.Base.TLSClientConfig = &tls.Config{RootCAs: trusted, ServerName: "example.com"}

	tr, err := client.NewTransport(o)
	must(w.t, err)
	w.t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
		defer cancel()
		if err := tr.Close(ctx); err != nil {
			w.t.Errorf("Close: %v", err)
		}
	})
	return tr
}

// proxy starts a forward proxy that connects from the address exit, and adds it to the fleet under
// name. stop shuts it down.
func (w *web) proxy(name, exit string, change ...func(*fleet.Proxy)) (stop func()) {
	w.t.Helper()
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(exit)}}
	l := servers.Listen(w.t, servers.AnyPort)
	server := servers.Proxy(w.t, l, forwardproxy.Config{
		Authorize: forwardproxy.StaticCredentials(testUser, testPassword),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			host, port, _ := net.SplitHostPort(address)
			to := w.plain
			if port == "443" {
				to = w.secure
			}
			if strings.HasPrefix(host, "unreachable") {
				return nil, &net.OpError{Op: "dial", Err: context.DeadlineExceeded}
			}
			return dialer.DialContext(ctx, network, to.Listener.Addr().String())
		},
	})
	stop = func() {
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = server.Shutdown(ctx)
		_ = l.Close()
	}

	w.putAt(name, l.Addr().String(), append([]func(*fleet.Proxy){func(p *fleet.Proxy) { p.ExitAddress = exit }}, change...)...)
	return stop
}

// putAt adds a proxy with the given address to the fleet.
func (w *web) putAt(name, address string, change ...func(*fleet.Proxy)) {
	w.t.Helper()
	to, err := net.ResolveTCPAddr("tcp", address)
	must(w.t, err)
	w.put(name, append([]func(*fleet.Proxy){func(p *fleet.Proxy) {
		p.Endpoint = fleet.Endpoint{Scheme: "http", Host: to.IP.String(), Port: int32(to.Port)}
	}}, change...)...)
}

func (w *web) origin(f http.HandlerFunc) { w.answer.Store(&f) }

// get returns the status and body of the response to a GET request.
func (w *web) get(tr http.RoundTripper, url string) (int, string) {
	w.t.Helper()
	resp, err := w.send(tr, http.MethodGet, url, nil)
	must(w.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(w.t, err)
	return resp.StatusCode, string(text)
}

func (w *web) send(tr http.RoundTripper, method, url string, body io.Reader) (*http.Response, error) {
	w.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), waitLimit)
	w.t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, method, url, body)
	must(w.t, err)
	return tr.RoundTrip(req)
}

// seen returns the exits of the requests so far and forgets them.
func (w *web) seen() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	out := w.exits
	w.exits = nil
	return out
}

func keyOf(name string) types.NamespacedName {
	return types.NamespacedName{Namespace: "ns", Name: name}
}
