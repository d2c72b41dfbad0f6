package embedded

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

// ViaHint returns a line to append to the error that no proxy works. It is empty unless via is nil
// although this process has https_proxy, through which alone its host may reach the internet.
func ViaHint(via *upstream.Via) string {
	if via != nil || os.Getenv("https_proxy")+os.Getenv("HTTPS_PROXY") == "" {
		return ""
	}
	return "\nhttps_proxy is set, but epx does not use that variable to reach its proxies, so this host needs a direct route to them; to go through that proxy, name it with --via"
}

// refuseLoop returns an error if Inputs.Via is a listener of the gateway, which would then ask itself
// for each tunnel. bound is the address of the plain listener.
func (in *Instance) refuseLoop(ctx context.Context, bound net.Addr) error {
	via := in.o.Via
	if via == nil {
		return nil
	}

	plain, _ := netip.ParseAddrPort(bound.String())
	listeners := []netip.AddrPort{plain}
	if in.o.Public != nil {
		listeners = append(listeners, in.o.Public.Listen)
	}
	if slices.ContainsFunc(listeners, func(l netip.AddrPort) bool { return pointsAt(ctx, via, l) }) {
		return errors.New("--via points at this gateway itself; give it the proxy through which this host reaches the internet")
	}
	return nil
}

func pointsAt(ctx context.Context, via *upstream.Via, listener netip.AddrPort) bool {
	if via.Proxy.Port != listener.Port() {
		return false
	}
	return slices.ContainsFunc(via.Addresses(ctx, nil, via.Proxy.Host), func(a netip.Addr) bool {
		return a == listener.Addr() || a.IsUnspecified() || listener.Addr().IsUnspecified() && isOwn(a)
	})
}

// isOwn reports whether a is an address of this host.
func isOwn(a netip.Addr) bool {
	own, _ := net.InterfaceAddrs() // Without them, only loopback is recognized.
	return a.IsLoopback() || slices.ContainsFunc(own, func(network net.Addr) bool {
		prefix, err := netip.ParsePrefix(network.String())
		return err == nil && prefix.Addr() == a
	})
}

// ReportVia tells Options.Notify when Inputs.Via fails, and when it works again, until stop is called.
func (in *Instance) ReportVia(ctx context.Context) (stop func()) {
	return in.watchVia(ctx, func(failure string) {
		in.o.Notify("epx: " + cmp.Or(failure, "the --via proxy works again"))
	})
}

// watchVia calls report with the failure of Inputs.Via when one begins, and with "" when it has
// ended. It polls, so that a proxy that fails every other connection causes no flood of messages.
func (in *Instance) watchVia(ctx context.Context, report func(failure string)) (stop func()) {
	if in.o.Via == nil {
		return func() {}
	}

	return in.run(ctx, func(ctx context.Context) error {
		reported := false
		for tick := time.Tick(outagePoll); ; {
			select {
			case <-ctx.Done():
				return nil
			case <-tick:
			}

			failure := in.o.Via.Failure()
			switch {
			case failure != nil && !reported:
				report(failure.Error())
			case failure == nil && reported:
				report("")
			}
			reported = failure != nil
		}
	})
}
