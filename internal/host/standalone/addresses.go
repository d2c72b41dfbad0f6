package standalone

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/freeport"
)

// The first ports that are tried. The gateway avoids 3128, on which local proxies listen.
const (
	firstGatewayPort = 3180
	firstAPIPort     = 8090
	portsTried       = 100
)

func loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// reservePort returns a port that stays reserved until the supervisor ends, so that a restarted
// child gets it again.
func (s *supervisor) reservePort() (int, error) {
	port, release, err := freeport.Reserve()
	if err == nil {
		s.onStop(release)
	}
	return port, err
}

// listenAddress decides where a child listens: at the flag's address, else on the port of earlier
// starts, else on the first free port from first, which it stores in kept.
func (s *supervisor) listenAddress(
	ctx context.Context, flag string, given netip.AddrPort, kept *int, first int,
) (netip.AddrPort, error) {
	return s.listenAddressOn(ctx, netip.MustParseAddr("127.0.0.1"), flag, given, kept, first)
}

// listenAddressOn is listenAddress with another default host than loopback.
func (s *supervisor) listenAddressOn(
	ctx context.Context, host netip.Addr, flag string, given netip.AddrPort, kept *int, first int,
) (netip.AddrPort, error) {
	at := func(port int) string { return net.JoinHostPort(host.String(), strconv.Itoa(port)) }
	if given.IsValid() && given.Port() == 0 {
		port, err := s.reservePort()
		return netip.AddrPortFrom(given.Addr(), uint16(port)), err //nolint:gosec // a port fits
	}

	if !given.IsValid() {
		for port := first; *kept == 0 && port < first+portsTried; port++ {
			if checkFree(ctx, at(port)) == nil {
				*kept = port
			}
		}
		if given, _ = netip.ParseAddrPort(at(*kept)); given.Port() == 0 {
			return given, fmt.Errorf("no port from %d to %d is free; pass %s", first, first+portsTried-1, flag)
		}
	}

	if err := checkFree(ctx, given.String()); err != nil {
		return given, fmt.Errorf("%w; free that address, or choose another with %s", err, flag)
	}
	return given, nil
}

func checkFree(ctx context.Context, address string) error {
	l, err := (&net.ListenConfig{}).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}

// boundAt returns the address that was asked for, with the port that l has got.
func boundAt(wanted netip.AddrPort, l net.Listener) netip.AddrPort {
	bound, _ := netip.ParseAddrPort(l.Addr().String())
	return netip.AddrPortFrom(wanted.Addr(), bound.Port())
}

// urlOf returns the URL at which this host reaches a listener.
func urlOf(listen netip.AddrPort) string {
	if listen.Addr().IsUnspecified() {
		return "http://" + loopback(int(listen.Port()))
	}
	return "http://" + listen.String()
}

// dialer connects to what urlOf returned.
func dialer(url string) through.DialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", strings.TrimPrefix(url, "http://"))
	}
}
