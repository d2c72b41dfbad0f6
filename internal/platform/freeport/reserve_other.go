//go:build !linux

package freeport

import (
	"context"
	"net"
	"net/netip"
)

// Reserve finds a free port but does not hold it, because on systems other than Linux a bound
// socket would keep the child process from listening too.
func Reserve() (port int, release func(), err error) {
	l, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		return 0, nil, err
	}
	return int(netip.MustParseAddrPort(l.Addr().String()).Port()), func() {}, l.Close()
}
