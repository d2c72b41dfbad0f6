package errno_test

import (
	"io"
	"net"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/errno"
)

func TestOf_NamesWhatRealSocketsReturn(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	address := listener.Addr().String()
	client, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := listener.(*net.TCPListener).AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	server.SetLinger(0)
	server.Close()
	_, reset := client.Read(make([]byte, 1))
	listener.Close()
	_, refused := net.Dial("tcp", address)

	for err, want := range map[error]syscall.Errno{
		reset: syscall.ECONNRESET, refused: syscall.ECONNREFUSED, io.EOF: 0, nil: 0,
	} {
		if got := errno.Of(err); got != want {
			t.Errorf("%v is called %q, want %q", err, got, want)
		}
	}
}
