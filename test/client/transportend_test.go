package client_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Nothing goes through a lost lease. Requests in progress are aborted, and later ones get another
// lease.
func TestALostLeaseCutsOffItsRequests(t *testing.T) {
	for _, scheme := range schemes {
		w := newWeb(t)
		w.proxy("a", "127.0.0.2")
		finish := make(chan struct{})
		w.origin(func(rw http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(rw, "begin")
			_ = http.NewResponseController(rw).Flush()
			<-finish
		})
		tr := w.transport(client.TransportOptions{Lease: client.Request{TTL: time.Minute}})
		resp, err := w.send(tr, http.MethodGet, scheme+"shop.example/", nil)
		must(t, err)

		w.proxy("b", "127.0.0.3")
		w.remove("a")
		w.seen()
		w.step(31*time.Second, 2) // the renewal timer and the idle timer
		_, err = io.ReadAll(resp.Body)
		wantIs(t, err, client.ErrProxyGone)

		close(finish)
		w.get(tr, scheme+"shop.example/")
		if exits := w.seen(); len(exits) != 1 || exits[0] != "127.0.0.3" {
			t.Errorf("exits are %v", exits)
		}
		drain(resp.Body)
	}
}

func TestADrainingProxyGetsNoNewRequest(t *testing.T) {
	w := newWeb(t)
	w.proxy("a", "127.0.0.2")
	tr := w.transport(client.TransportOptions{Lease: client.Request{TTL: time.Minute}})
	w.get(tr, "http://shop.example/")

	p := *w.fleet.Get(keyOf("a"))
	p.Draining = true
	w.fleet.Apply(&p)
	w.proxy("b", "127.0.0.3")
	w.step(31*time.Second, 2)
	w.wantLive(0)

	w.get(tr, "http://shop.example/")
	if exits := w.seen(); exits[1] != "127.0.0.3" {
		t.Errorf("exits are %v", exits)
	}
}

func TestRoundTripEndsWithItsContext(t *testing.T) {
	w := newWeb(t, realTime)
	w.proxy("a", "127.0.0.2")
	tr := w.transport(client.TransportOptions{MaxLeases: 1, RequestsPerLease: 1, Lease: client.Request{Wait: time.Hour}})
	held, err := w.send(tr, http.MethodGet, "http://shop.example/", nil)
	must(t, err)

	// cancelled sends a request, and cancels it once reached returns true.
	cancelled := func(tr *client.Transport, stage string, reached func() bool) error {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://shop.example/", nil)
		must(t, err)
		result := make(chan error, 1)
		go func() {
			_, err := tr.RoundTrip(req)
			result <- err
		}()
		eventually.True(t, stage, reached)
		cancel()
		return <-result
	}
	always := func() bool { return true }
	wantIs(t, cancelled(tr, "the wait for room", always), context.Canceled)

	other := w.transport(client.TransportOptions{Lease: client.Request{Wait: time.Hour}})
	wantIs(t, cancelled(other, "the wait for a lease", func() bool { return w.ledger.Waiting() == 1 }), context.Canceled)
	eventually.True(t, "the server to notice", func() bool { return w.ledger.Waiting() == 0 })
	drain(held.Body)

	var arrived atomic.Bool
	w.origin(func(_ http.ResponseWriter, r *http.Request) { arrived.Store(true); <-r.Context().Done() })
	wantIs(t, cancelled(tr, "the wait for the response", arrived.Load), context.Canceled)

	must(t, tr.Close(t.Context()))
	_, err = w.send(tr, http.MethodGet, "http://shop.example/", nil)
	wantIs(t, err, client.ErrClosed)
	w.wantLive(0)
}

func TestCloseCutsOffWhatIsUnderWay(t *testing.T) {
	w := newWeb(t)
	w.proxy("a", "127.0.0.2")
	arrived := make(chan struct{})
	w.origin(func(_ http.ResponseWriter, r *http.Request) { close(arrived); <-r.Context().Done() })
	tr := w.transport(client.TransportOptions{})

	result := make(chan error, 1)
	go func() {
		_, err := w.send(tr, http.MethodGet, "http://shop.example/", nil)
		result <- err
	}()
	wantClosed(t, "the request", arrived)

	must(t, tr.Close(t.Context()))
	wantIs(t, <-result, client.ErrClosed)
	w.wantLive(0)
}

// After a protocol switch, the response body is still writable.
func TestSwitchedProtocolsGoBothWays(t *testing.T) {
	w := newWeb(t)
	w.proxy("a", "127.0.0.2")
	w.secure.EnableHTTP2 = false
	w.origin(func(rw http.ResponseWriter, _ *http.Request) {
		conn, both, err := http.NewResponseController(rw).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n")
		line, _ := both.ReadString('\n')
		_, _ = io.WriteString(conn, line)
	})

	tr := w.transport(client.TransportOptions{RequestsPerLease: 1, Base: &http.Transport{}}) // without HTTP/2
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://shop.example/", nil)
	must(t, err)
	req.Header.Set("Connection", "Upgrade")
	req.Header.Set("Upgrade", "echo")
	resp, err := tr.RoundTrip(req)
	must(t, err)
	both, ok := resp.Body.(io.ReadWriteCloser)
	if !ok || resp.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("%d, writable: %t", resp.StatusCode, ok)
	}

	_, err = io.WriteString(both, "ping\n")
	must(t, err)
	line, err := bufio.NewReader(both).ReadString('\n')
	if err != nil || line != "ping\n" {
		t.Errorf("%q, %v", line, err)
	}
	must(t, both.Close())
	w.wantLive(0)
}
