// Package ports reserves ports for tests: for a program that is to listen there later, or as an
// address at which nobody does.
//
// A port that is merely found free and closed again is given to the next listener or connection of
// any process, and tests open thousands of them side by side.
package ports

import (
	"net"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/freeport"
)

// T is the part of testing.TB that this package needs.
type T interface {
	Helper()
	Fatalf(format string, args ...any)
	Cleanup(func())
}

// Reserve returns a port at which, on every address, connections are refused until somebody listens
// there, by its number and with SO_REUSEADDR, as Go, Squid and sshd do. On Linux nobody is given it
// by chance until the test ends; elsewhere it was just free.
func Reserve(t T) int {
	t.Helper()
	port, release, err := freeport.Reserve()
	if err != nil {
		t.Fatalf("reserving a port: %v", err)
	}
	t.Cleanup(release)
	return port
}

// Address is Reserve, as host:port.
func Address(t T) string {
	t.Helper()
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(Reserve(t)))
}
