package ports_test

import (
	"errors"
	"net"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

func TestAPortRefusesUntilSomebodyListens(t *testing.T) {
	t.Parallel()
	address := ports.Address(t)
	for range 2 { // as a program that is started again
		if _, err := net.Dial("tcp", address); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Fatalf("nobody listens: %v", err)
		}

		l, err := net.Listen("tcp", address)
		if err != nil {
			t.Fatal(err)
		}

		c, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.Close(), l.Close()
	}
}

// Linux picks among some 7,000 ports, so of 500 that are not held about 17 would come twice.
func TestNoPortIsGivenTwice(t *testing.T) {
	t.Parallel()
	given := map[int]bool{}
	for range 500 {
		port := ports.Reserve(t)
		if given[port] {
			t.Fatalf("%d again, after %d others", port, len(given))
		}
		given[port] = true
	}
}

func TestReserve_CoversEveryLoopbackAddress(t *testing.T) {
	t.Parallel()
	taken := map[int]bool{}
	for range 400 {
		l, err := net.Listen("tcp", "127.0.0.2:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		taken[l.Addr().(*net.TCPAddr).Port] = true
	}

	for range 400 {
		if port := ports.Reserve(t); taken[port] {
			t.Fatalf("port %d is in use on 127.0.0.2", port)
		}
	}
}
