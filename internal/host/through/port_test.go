package through

import (
	"context"
	"errors"
	"io"
	"net"
	"net/url"
	"testing"
)

func TestSharingUse_ConnectsOnlyToAPortWithoutCredentials(t *testing.T) {
	errDialed := errors.New("dialed")
	dial := func(context.Context) (net.Conn, error) { return nil, errDialed }
	for credentials, wantConnections := range map[string]int{"": 1, "user:password@": 0} {
		l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = l.Close() })

		sharing := SharingUse(dial, "http://"+credentials+l.Addr().String())
		for range 2 {
			if _, err := sharing(t.Context()); !errors.Is(err, errDialed) {
				t.Errorf("the error is %v, want that of the dial", err)
			}
		}

		// This connection marks the end of the listener's queue.
		last, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}

		_ = last.Close()
		if got := connectionsBefore(t, l, last.LocalAddr()); got != wantConnections {
			t.Errorf("with the credentials %q, the port got %d connections, want %d", credentials, got, wantConnections)
		}
	}
}

func connectionsBefore(t *testing.T, l net.Listener, last net.Addr) int {
	t.Helper()
	for n := 0; ; n++ {
		conn, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
		if conn.RemoteAddr().String() == last.String() {
			return n
		}
	}
}

func TestPort_CountsAConnectionWithoutARequestAsUse(t *testing.T) {
	dial := func(context.Context) (net.Conn, error) { return nil, net.ErrClosed }
	port, err := OpenPort(t.Context(), dial, url.User("user"), OwnUser, func(error) {})
	if err != nil {
		t.Fatal(err)
	}
	if port.Used() {
		t.Error("a new port counts as used")
	}

	conn, err := net.DialTCP("tcp4", nil, net.TCPAddrFromAddrPort(port.Address))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	_ = conn.CloseWrite()
	_, _ = io.Copy(io.Discard, conn)
	if !port.Used() {
		t.Error("the port has not noticed the connection")
	}
}
