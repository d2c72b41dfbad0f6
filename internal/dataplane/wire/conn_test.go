package wire_test

import (
	"bytes"
	"io"
	"net"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// These tests cover what each system implements in its own way.

func connected(t *testing.T) (near, far *wire.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}

	server, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}

	near, far = wire.New(client), wire.New(server)
	t.Cleanup(near.Cut)
	t.Cleanup(far.Cut)
	return near, far
}

func TestConn_NoticesWithoutBlockingWhatThePeerHasDone(t *testing.T) {
	for name, c := range map[string]struct {
		do     func(*wire.Conn)
		closed bool
	}{
		"data":  {func(peer *wire.Conn) { peer.Write([]byte("x")) }, false},
		"close": {(*wire.Conn).Cut, true},
		"reset": {(*wire.Conn).Reset, true},
	} {
		t.Run(name, func(t *testing.T) {
			near, far := connected(t)
			if !near.Quiet() || near.PeerClosed() {
				t.Fatalf("a new connection: quiet %v, closed %v", near.Quiet(), near.PeerClosed())
			}
			c.do(far)
			if !eventually.Holds(func() bool { return !near.Quiet() && near.PeerClosed() == c.closed }) {
				t.Errorf("quiet %v, closed %v; want false and %v", near.Quiet(), near.PeerClosed(), c.closed)
			}
		})
	}
}

type noMeter struct{}

func (noMeter) Moved(int) {}

func TestCopy_MovesAndCountsEveryByte(t *testing.T) {
	client, in := connected(t)
	out, site := connected(t)
	sent := bytes.Repeat([]byte("0123456789"), 300_000)
	go func() {
		client.Write(sent)
		client.CloseWrite()
	}()

	copied := make(chan error, 1)
	go func() {
		copied <- wire.Copy(out, in, wire.All, noMeter{})
		out.CloseWrite()
	}()

	got, err := io.ReadAll(site)
	if copyErr := <-copied; err != nil || copyErr != nil || !bytes.Equal(got, sent) {
		t.Fatalf("%d of %d bytes arrived: %v, %v", len(got), len(sent), err, copyErr)
	}

	_, received := in.TakeTraffic()
	written, _ := out.TakeTraffic()
	if received != int64(len(sent)) || written != received {
		t.Errorf("%d bytes were counted in and %d out, want %d", received, written, len(sent))
	}
}
