package through

import (
	"context"
	"io"
	"net"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// connectToWatchedPort sends a byte to a port that leads to dial.
func connectToWatchedPort(t *testing.T, dial DialFunc) (net.Conn, *LoginWatcher, chan clientevent.Event) {
	events := make(chan clientevent.Event, 10)
	w := &LoginWatcher{Observe: func(e clientevent.Event) { events <- e }}
	port, err := OpenPort(t.Context(), w.Watch(dial), nil, OwnUser, func(error) {})
	if err != nil {
		t.Fatal(err)
	}

	conn, err := net.DialTCP("tcp4", nil, net.TCPAddrFromAddrPort(port.Address))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_, _ = io.WriteString(conn, "?")
	return conn, w, events
}

func TestLoginWatcher_ReportsWhatTheGatewayMakesOfAConnection(t *testing.T) {
	const full, unavailable = clientevent.MetConnectionLimit, clientevent.FoundUnavailable
	for name, c := range map[string]struct {
		responses []string
		want      []clientevent.Event
	}{
		"full":         {[]string{"HTTP/1.1 503 overloaded\r\n"}, []clientevent.Event{full}},
		"not ready":    {[]string{"HTTP/1.1 503 not_ready\r\n"}, []clientevent.Event{unavailable}},
		"no response":  {[]string{""}, []clientevent.Event{unavailable}},
		"a site's 503": {[]string{"HTTP/1.1 503 Service Unavailable\r\n"}, nil},
		"full at a second request": {
			[]string{"HTTP/1.1 200 OK\r\n", "HTTP/1.1 503 overloaded\r\n"},
			[]clientevent.Event{clientevent.Authenticated, full},
		},
	} {
		gateway := servers.TCP(t, func(conn net.Conn) {
			defer conn.Close()
			for _, response := range c.responses {
				_, _ = conn.Read(make([]byte, 1))
				_, _ = io.WriteString(conn, response)
			}
		})
		conn, _, events := connectToWatchedPort(t, func(ctx context.Context) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", gateway.Addr().String())
		})
		for _, response := range c.responses[:len(c.responses)-1] {
			_, _ = io.ReadFull(conn, make([]byte, len(response)))
			_, _ = io.WriteString(conn, "?")
		}
		_, _ = io.Copy(io.Discard, conn)

		var got []clientevent.Event
		for len(events) > 0 {
			got = append(got, <-events)
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the events are %v, want %v", name, got, c.want)
		}
	}
}

func TestLoginWatcher_ReportsAClientThatLeavesBeforeTheGatewayIsReached(t *testing.T) {
	t.Parallel()
	dialing := make(chan struct{})
	conn, w, events := connectToWatchedPort(t, func(ctx context.Context) (net.Conn, error) {
		close(dialing)
		<-ctx.Done()
		return nil, ctx.Err()
	})
	<-dialing
	_ = conn.Close()

	w.AwaitDials()
	if len(events) != 1 || <-events != clientevent.FoundUnavailable {
		t.Error("the connection has not been reported")
	}
}
