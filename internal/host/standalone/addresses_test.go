package standalone

import (
	"net/netip"
	"testing"
)

// docs/guides/standalone.md promises both.
func TestListenAddress_KeepsTheDefaultPortAndNotThatOfAFlag(t *testing.T) {
	var s supervisor
	t.Cleanup(func() {
		for _, stop := range s.stops {
			stop()
		}
	})

	var kept int
	start := func(given netip.AddrPort) (port, first int) {
		first, err := s.reservePort()
		if err != nil {
			t.Fatal(err)
		}

		address, err := s.listenAddress(t.Context(), "--listen", given, &kept, first)
		if err != nil {
			t.Fatal(err)
		}
		return int(address.Port()), first
	}

	anyPort := netip.MustParseAddrPort("127.0.0.1:0")
	start(anyPort)
	port, first := start(netip.AddrPort{})
	if port != first {
		t.Errorf("the first start without the flag has the port %d, want the default %d", port, first)
	}

	start(anyPort)
	if again, _ := start(netip.AddrPort{}); again != port {
		t.Errorf("a later start without the flag has the port %d, want %d", again, port)
	}
}
