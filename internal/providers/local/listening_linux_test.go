package local

import (
	"net"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

func TestStopListening_FreesTheAddressWhileACopyOfTheSocketIsOpen(t *testing.T) {
	address := ports.Address(t)
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}

	inherited, err := l.(*net.TCPListener).File()
	if err != nil {
		t.Fatal(err)
	}
	defer inherited.Close()

	if err := stopListening(l); err != nil {
		t.Fatal(err)
	}
	if l, err = net.Listen("tcp", address); err != nil {
		t.Fatalf("the address is still in use: %v", err)
	}
	_ = l.Close()
}
