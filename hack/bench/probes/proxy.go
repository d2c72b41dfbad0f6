package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// failureMode is how a target's proxy behaves during the outage.
type failureMode int

const (
	staysUp failureMode = iota
	// stopsResponding means that the proxy accepts connections and sends nothing.
	stopsResponding
	// dropsSYNs means that the proxy's accept queue is full, so the kernel drops every further SYN.
	dropsSYNs
)

// failureModeOf makes three of ten targets fail, half of them in each way.
func failureModeOf(i int) failureMode {
	switch i % 20 {
	case 3, 9, 15:
		return stopsResponding
	case 0, 6, 12:
		return dropsSYNs
	}
	return staysUp
}

// addressOf returns the loopback address of the i-th target's proxy.
func addressOf(i int) netip.Addr {
	return netip.AddrFrom4([4]byte{127, byte(1 + i>>16), byte(i >> 8), byte(i)})
}

// targetAt is the inverse of addressOf.
func targetAt(a net.Addr) (int, bool) {
	ap, err := netip.ParseAddrPort(a.String())
	if err != nil || !ap.Addr().Unmap().Is4() {
		return 0, false
	}
	b := ap.Addr().Unmap().As4()
	return int(b[1]-1)<<16 | int(b[2])<<8 | int(b[3]), b[1] > 0
}

// ports has the ports of the proxies. Those with the failure mode dropsSYNs listen on Dropping, and
// all others on Proxy.
type ports struct{ Proxy, Dropping int32 }

// serveProxies runs the process of the proxies. The first command starts the outage.
func serveProxies(ctx context.Context, origin string) error {
	var dialer net.Dialer
	server, err := forwardproxy.New(forwardproxy.Config{
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return dialer.DialContext(ctx, network, origin)
		},
		MaxConnections: 1 << 16,
	})
	if err != nil {
		return err
	}

	outage := new(atomic.Bool)
	proxy, err := listenTCP(ctx)
	if err != nil {
		return err
	}
	dropping, err := listenTCP(ctx)
	if err != nil {
		return err
	}

	go func() { _ = server.Serve(&silentListener{Listener: proxy, outage: outage}) }()
	go func() { _ = server.Serve(&stalledListener{Listener: dropping, outage: outage}) }()
	return harness.Obey(ports{Proxy: portOf(proxy), Dropping: portOf(dropping)}, func(harness.Nothing) (harness.Nothing, error) {
		outage.Store(true)
		return harness.Nothing{}, shrinkBacklog(dropping)
	})
}

func listenTCP(ctx context.Context) (*net.TCPListener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp4", "0.0.0.0:0")
	if err != nil {
		return nil, err
	}
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return nil, fmt.Errorf("listening gave a %T", l)
	}
	return tcp, nil
}

func portOf(l net.Listener) int32 {
	tcp, ok := l.Addr().(*net.TCPAddr)
	if !ok {
		return 0
	}
	return int32(tcp.Port)
}

// shrinkBacklog reduces the listener's accept queue to one connection. Linux allows that on a
// socket that is already listening.
func shrinkBacklog(l *net.TCPListener) error {
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}

	var failure error
	err = raw.Control(func(fd uintptr) { failure = syscall.Listen(int(fd), 0) })
	return errors.Join(err, failure)
}

// silentListener drains the connections to proxies that have stopped responding, and does not pass
// them to the server.
type silentListener struct {
	net.Listener
	outage *atomic.Bool
}

func (l *silentListener) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil || !l.outage.Load() {
			return c, err
		}
		if i, ok := targetAt(c.LocalAddr()); !ok || failureModeOf(i) != stopsResponding {
			return c, nil
		}
		go drain(c)
	}
}

// stalledListener accepts no more connections once the outage has begun.
type stalledListener struct {
	net.Listener
	outage *atomic.Bool
}

func (l *stalledListener) Accept() (net.Conn, error) {
	for !l.outage.Load() {
		c, err := l.Listener.Accept()
		if err != nil || !l.outage.Load() {
			return c, err
		}
		// The outage began while Accept was waiting.
		go drain(c)
	}
	select {}
}

// drain reads until the client gives up.
func drain(c net.Conn) {
	_, _ = io.Copy(io.Discard, c)
	_ = c.Close()
}
