package through

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"sync/atomic"
)

// Port is a loopback port that leads to the gateway, and knows whether it has been used.
type Port struct {
	Address netip.AddrPort

	used atomic.Bool
}

// OpenPort runs Forward on a free port until ctx ends.
func OpenPort(ctx context.Context, dial DialFunc, user *url.Userinfo, failed func(error)) (*Port, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}
	p := &Port{Address: netip.MustParseAddrPort(l.Addr().String())}
	noteUse := func(ctx context.Context) (net.Conn, error) {
		p.used.Store(true)
		return dial(ctx)
	}
	go func() {
		defer l.Close() //nolint:errcheck // otherwise connections would wait in its queue
		if err := Forward(ctx, l, noteUse, user, failed); err != nil {
			failed(err)
		}
	}()
	return p, nil
}

// Used reports whether a client has asked for the gateway.
func (p *Port) Used() bool { return p.used.Load() }
