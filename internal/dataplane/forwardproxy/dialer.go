package forwardproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"syscall"
	"time"
)

var errOtherFamily = errors.New("the destination has no address in the family of the exit")

// NewDialer returns a [DialFunc] that connects within timeout (0 means no limit of its own), and
// uses exit as the source address if exit is valid. It checks every address against policy right
// before connecting, so neither a name that resolves differently the next time nor a redirecting
// resolver can bypass the policy.
//
// If exit is set, only addresses of its family are tried, and a destination without such an address
// is an error. exit must be an address of this host.
func NewDialer(policy DestinationPolicy, exit netip.Addr, timeout time.Duration) DialFunc {
	exit = exit.Unmap()
	d := &net.Dialer{
		Timeout: timeout,
		ControlContext: func(_ context.Context, _, address string, c syscall.RawConn) error {
			target, err := netip.ParseAddrPort(address)
			if err != nil {
				return fmt.Errorf("%w: %q is not an address", ErrDestinationRefused, address)
			}
			if err := policy.Check(target.Addr()); err != nil {
				return err
			}
			if exit.IsValid() {
				return lateBind(c)
			}
			return nil
		},
	}

	if exit.IsValid() {
		d.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(exit, 0))
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if network == "tcp" && exit.IsValid() {
			// Name the address family, so that only one kind of DNS record is looked up.
			network = "tcp6"
			if exit.Is4() {
				network = "tcp4"
			}
		}

		c, err := d.DialContext(ctx, network, address)
		if err != nil && exit.IsValid() && hasOnlyOtherFamily(ctx, address, exit, err) {
			return nil, fmt.Errorf("%w: %w", errOtherFamily, err)
		}
		return c, err
	}
}

// hasOnlyOtherFamily reports whether dialing from exit has failed with err because all addresses of
// the destination are in the other family. Resolvers report this case like a name that does not
// exist, so telling the two apart takes another lookup.
func hasOnlyOtherFamily(ctx context.Context, address string, exit netip.Addr, err error) bool {
	_, unsuitable := errors.AsType[*net.AddrError](err)
	dns, isDNS := errors.AsType[*net.DNSError](err)
	if !unsuitable && (!isDNS || !dns.IsNotFound) {
		return false
	}

	other := "ip4"
	if exit.Is4() {
		other = "ip6"
	}

	host, _, _ := net.SplitHostPort(address)
	_, err = net.DefaultResolver.LookupNetIP(ctx, other, host)
	return err == nil
}
