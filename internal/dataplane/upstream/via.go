package upstream

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
)

const (
	// lookupTime bounds the local DNS lookup of a name, because a host that can reach proxies only
	// through another proxy (a Via) often has a resolver that never responds.
	lookupTime = time.Second
	// silentTime is how long a name is not looked up again after its lookup has timed out.
	silentTime = time.Minute
)

// Via is a proxy through which a Dialer reaches the other proxies. Several Dialers can share it. It
// is safe for concurrent use and must not be copied.
type Via struct {
	Proxy proxyspec.Proxy

	// failure is the error of the latest connection through this proxy, if the proxy itself was at
	// fault. Otherwise it is nil.
	failure atomic.Pointer[ViaError]
	// silentNames has as its keys the names whose lookup has recently timed out.
	silentNames sync.Map
}

// Failure returns a *ViaError if v has failed the latest connection through it. v can be nil.
func (v *Via) Failure() error {
	if v == nil {
		return nil
	}
	if failure := v.failure.Load(); failure != nil {
		return failure
	}
	return nil
}

// Addresses returns the addresses of host, or none if this host cannot resolve it. It blocks for at
// most lookupTime. resolver can be nil.
func (v *Via) Addresses(ctx context.Context, resolver *net.Resolver, host string) []netip.Addr {
	if literal, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{literal.Unmap().WithZone("")}
	}
	if _, isSilent := v.silentNames.Load(host); isSilent {
		return nil
	}

	bounded, cancel := context.WithTimeout(ctx, lookupTime)
	defer cancel()
	addresses, err := resolver.LookupNetIP(bounded, "ip", host)
	if wire.IsTimeout(err) && ctx.Err() == nil {
		v.silentNames.Store(host, nil)
		time.AfterFunc(silentTime, func() { v.silentNames.Delete(host) })
	}

	for i, a := range addresses {
		addresses[i] = a.Unmap().WithZone("")
	}
	return addresses
}

// connectVia connects to p through the intermediate proxy d.Via, or directly if p has only loopback
// addresses.
func (d *Dialer) connectVia(ctx context.Context, p *proxyspec.Proxy, deadline time.Time) (net.Conn, error) {
	addresses := d.Via.Addresses(ctx, d.Resolver, p.Host)
	isRemote := func(a netip.Addr) bool { return !a.IsLoopback() }
	if len(addresses) > 0 && !slices.ContainsFunc(addresses, isRemote) {
		return d.connectDirectly(ctx, p, deadline)
	}

	// The intermediate proxy (the Via) is given the name of p, because its own rules may list
	// names. It can then choose any address of that name, so the policy must allow them all.
	if p.External && d.Policy != nil {
		for _, a := range addresses {
			if err := d.Policy(a); err != nil {
				return nil, &PolicyError{err}
			}
		}
	}

	conn, err := d.tunnelVia(ctx, p, deadline)
	if err != nil && errors.Is(ctx.Err(), context.Canceled) {
		return nil, ctx.Err()
	}
	failure, _ := errors.AsType[*ViaError](err)
	d.Via.failure.Store(failure)
	return conn, err
}

// tunnelVia asks the intermediate proxy d.Via for a tunnel to p. Its errors are *ViaError,
// *BehindViaError and a lack of open files.
func (d *Dialer) tunnelVia(ctx context.Context, p *proxyspec.Proxy, deadline time.Time) (net.Conn, error) {
	via := &d.Via.Proxy
	socket, err := d.connectDirectly(ctx, via, deadline)
	if openfiles.AreExhausted(err) {
		return nil, err
	}
	if err != nil {
		return nil, viaFailed(via, err)
	}
	conn, err := d.secure(ctx, socket, via, deadline)
	if err != nil {
		return nil, viaFailed(via, err)
	}

	_ = conn.SetDeadline(deadline) // A broken connection fails the next step.
	stop := context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
	err = askVia(conn, via, p)
	if !stop() && err == nil {
		err = tunnelFailed(via, p, context.DeadlineExceeded)
	}
	if err != nil {
		conn.Cut()
		return nil, err
	}

	_ = conn.SetDeadline(time.Time{})
	conn.TakeTraffic() // The vendor of p never saw the handshake with the Via, and does not bill it.
	return conn, nil
}

func askVia(conn *wire.Conn, via, p *proxyspec.Proxy) error {
	if err := Login(conn, via); err != nil {
		return viaFailed(via, err)
	}
	if err := TunnelAfterLogin(conn, via, p.Address(), ""); err != nil {
		return tunnelFailed(via, p, err)
	}
	return nil
}
