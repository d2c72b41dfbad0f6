package through

import (
	"context"
	"net"
	"net/netip"
	"net/url"
	"sync"
	"sync/atomic"
)

// Port is a loopback port that leads to the gateway, and knows whether it has been used.
type Port struct {
	Address netip.AddrPort

	used atomic.Bool
}

// OpenPort runs Forward on a free port until ctx ends.
func OpenPort(ctx context.Context, dial DialFunc, user *url.Userinfo, audience Audience, failed func(error)) (*Port, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}

	p := &Port{Address: netip.MustParseAddrPort(l.Addr().String())}
	go func() {
		defer l.Close() //nolint:errcheck // otherwise connections would wait in its queue
		if err := Forward(ctx, notingListener{l, &p.used}, dial, user, audience, failed); err != nil {
			failed(err)
		}
	}()
	return p, nil
}

// Used reports whether a client has connected to the port, which can be nil.
func (p *Port) Used() bool { return p != nil && p.used.Load() }

// notingListener sets used when it accepts a connection.
type notingListener struct {
	net.Listener
	used *atomic.Bool
}

func (l notingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err == nil {
		l.used.Store(true)
	}
	return conn, err
}

// SharingUse returns a dial whose first call also counts as a use of the Port at portURL. Without
// that, epx run --forward would warn that a script has bypassed the gateway, although the script
// has used it through its own epx forward. SharingUse returns dial itself unless portURL is a
// loopback address without credentials, as the URL of such a Port is.
func SharingUse(dial DialFunc, portURL string) DialFunc {
	u, err := url.Parse(portURL)
	if err != nil || u.User != nil {
		return dial
	}

	address, err := netip.ParseAddrPort(u.Host)
	if err != nil || !address.Addr().IsLoopback() {
		return dial
	}

	var once sync.Once
	return func(ctx context.Context) (net.Conn, error) {
		once.Do(func() {
			if conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", address.String()); err == nil {
				_ = conn.Close()
			}
		})
		return dial(ctx)
	}
}
