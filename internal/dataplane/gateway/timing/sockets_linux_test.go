package timing_test

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// connected returns both ends of a connection on loopback.
func connected(t *testing.T) (client, server *wire.Conn) {
	t.Helper()
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }()

	dialed, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	accepted, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}

	client, server = wire.New(dialed), wire.New(accepted)
	t.Cleanup(client.Cut)
	t.Cleanup(server.Cut)
	return client, server
}

// awaitEvent blocks until the kernel has delivered what the client did, which simulated time does not
// wait for.
func awaitEvent(server *wire.Conn, happened func() bool) {
	_ = server.Socket().Read(func(uintptr) bool { return happened() })
}

func TestPoller_AsksAClientOnlyAfterACause(t *testing.T) {
	for name, cause := range map[string]func(client, server *wire.Conn, stopping *atomic.Bool){
		"it closes": func(client, server *wire.Conn, _ *atomic.Bool) {
			client.Cut()
			awaitEvent(server, server.PeerClosed)
		},
		"it sends only a TLS alert": func(client, server *wire.Conn, _ *atomic.Bool) {
			_, _ = client.Write([]byte{21, 3, 3, 0, 2, 1, 0})
			awaitEvent(server, server.PeerClosedTLS)
		},
		"it closes long after sending data": func(client, server *wire.Conn, _ *atomic.Bool) {
			_, _ = client.Write([]byte("GET"))
			<-time.After(time.Minute)
			client.CloseWrite()
			awaitEvent(server, server.PeerClosed)
		},
		"it is stopping": func(_, _ *wire.Conn, stopping *atomic.Bool) { stopping.Store(true) },
	} {
		client, server := connected(t)
		synctest.Test(t, func(t *testing.T) {
			var stopping atomic.Bool
			var asked, released atomic.Int32
			poller, causes := timing.NewPoller(clock.RealClock{}), timing.Causes{Client: server, Stopping: stopping.Load}
			wait := func() {
				poller.Wait(t.Context(), nil, time.Now().Add(time.Hour), causes, func() bool {
					asked.Add(1)
					return stopping.Load() || server.PeerClosedTLS()
				})
				released.Add(1)
			}

			go wait()
			<-time.After(time.Minute)
			if n := asked.Load(); n != 1 {
				t.Errorf("%s: a silent client was asked %d times", name, n)
			}

			go wait() // a second try of the request waits for the same client
			<-time.After(time.Minute)
			cause(client, server, &stopping)
			<-time.After(timing.Recheck)
			synctest.Wait()
			if n := released.Load(); n != 2 {
				t.Errorf("%s: %d of 2 waits have ended", name, n)
			}
		})
	}
}
