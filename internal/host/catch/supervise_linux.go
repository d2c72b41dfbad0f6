package catch

import (
	"errors"
	"io/fs"
	"net/netip"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// supervise answers every call, until no process has the filter.
func (c *Catcher) supervise(l listener) {
	runtime.LockOSThread() // asCaller needs it.
	defer l.close()        //nolint:errcheck // nothing is buffered
	if !c.isRestricted {
		wakeFirst()
	}

	for {
		stopped, ok := l.receive()
		if !ok {
			return
		}
		if c.answerNestedRun(l, stopped) {
			continue
		}

		err := c.answer(l, stopped)
		if errors.Is(err, fs.ErrPermission) && !c.isRestricted {
			err = stopped.asCaller(func() error { return c.answer(l, stopped) })
		}
		if err == nil {
			continue
		}

		// The kernel rejects a bad address or descriptor itself. Any other call may be one to a
		// database, so it cannot be refused.
		if !errors.Is(err, unix.EFAULT) && stopped.mayHaveIPAddress() && l.isWaiting(stopped) {
			c.observer.IsHidden(int(stopped.thread))
		}
		l.resume(stopped)
	}
}

// wakeFirst asks for the shortest time slice, with which Linux 6.12 and later run this thread before
// others. Before Linux 7.4, a signal can make a call fail with EINTR until it has been received.
func wakeFirst() {
	if scheduling, err := unix.SchedGetAttr(0, 0); err == nil {
		scheduling.Runtime = uint64(100 * time.Microsecond)
		_ = unix.SchedSetAttr(0, scheduling, 0) // It only shortens a wait.
	}
}

// answer returns an error, without an answer, if it cannot read the call's address.
func (c *Catcher) answer(l listener, stopped call) error {
	given, err := stopped.destination()
	if err != nil {
		return err
	}

	to, own := netip.AddrPortFrom(given.Addr().Unmap(), given.Port()), c.routes.Load()
	caught := connection{to: to}
	isExempt := !isPublic(to) || c.nested.isGateway(stopped)
	if !isExempt {
		caught.routes = own.with(stopped.variables(c.user))
		isExempt = caught.routes.isDirect(to.String())
	}

	switch {
	case isExempt, !c.hosts.mayBeSite(to):
		if own.isGateway(to) || c.nested.hasPort(to.Port()) {
			c.observer.Crawls(int(stopped.thread))
		} else if !isExempt {
			c.noteDirect(stopped, to)
		}
		l.resume(stopped)
	default:
		c.catch(l, stopped, caught, given.Addr().Is6())
	}
	return nil
}

// noteDirect is for a call to a public address that is left alone.
func (c *Catcher) noteDirect(stopped call, to netip.AddrPort) {
	const dnsPort = 53
	protocol, _ := stopped.protocol() // The kernel rejects a bad descriptor.
	if strings.Contains(protocol, "TCP") && to.Port() != dnsPort && !c.routes.Load().hasOwnPort(to) {
		c.hosts.noteDirect(to)
		c.observer.ConnectsDirectly(int(stopped.thread), to)
	}
}

// catch answers a call that may be one to a site.
func (c *Catcher) catch(l listener, stopped call, caught connection, isIPv6 bool) {
	switch protocol, err := stopped.protocol(); {
	case err != nil:
		l.finish(stopped, errnoOf(err))
	case strings.Contains(protocol, "TCP"):
		c.observer.Crawls(int(stopped.thread))
		l.finish(stopped, errnoOf(c.redirect(l, stopped, caught, isIPv6)))
	case isHTTPSPort(caught.to.Port()): // This is QUIC, whose client then uses TCP.
		l.finish(stopped, unix.ENETUNREACH)
	default: // Resolvers connect UDP sockets to sort addresses, and send nothing.
		l.resume(stopped)
	}
}

func errnoOf(err error) unix.Errno {
	if errno, ok := errors.AsType[unix.Errno](err); ok || err == nil {
		return errno
	}
	return unix.EIO
}

// redirect connects the caller's socket to the local port, and returns the result of its call.
//
// It prefers the caller's own socket, which keeps its options and its registration with epoll. Netty
// and Asio register before they connect. Docker allows that only with CAP_SYS_PTRACE
// (https://github.com/moby/moby/issues/45622), so the socket is replaced there.
func (c *Catcher) redirect(l listener, stopped call, caught connection, isIPv6 bool) error {
	if c.isRestricted {
		return c.replace(l, stopped, caught, isIPv6)
	}
	socket, err := stopped.borrow()
	if err != nil {
		return c.replace(l, stopped, caught, isIPv6)
	}
	defer unix.Close(socket) //nolint:errcheck // the caller keeps its own descriptor

	if !l.isWaiting(stopped) {
		return unix.EINTR
	}
	if _, err := unix.Getpeername(socket); err == nil { // Some clients repeat connect to get its result.
		return nil
	}
	return c.connect(socket, caught, isIPv6)
}

// replace gives the caller a socket that is connected already, so that it has no reason to repeat connect.
func (c *Catcher) replace(l listener, stopped call, caught connection, isIPv6 bool) error {
	flags, err := stopped.flags()
	if err != nil {
		return err
	}

	family := unix.AF_INET
	if isIPv6 {
		family = unix.AF_INET6
	}
	socket, err := unix.Socket(family, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer unix.Close(socket) //nolint:errcheck // the caller has its own descriptor

	if err := errors.Join(
		c.connect(socket, caught, isIPv6),
		unix.SetsockoptInt(socket, unix.IPPROTO_TCP, unix.TCP_NODELAY, 1),
		unix.SetNonblock(socket, flags&unix.O_NONBLOCK != 0),
	); err != nil {
		return err
	}
	return l.replace(stopped, socket, flags)
}

// connect connects socket to the local port, which will lead it to its destination.
func (c *Catcher) connect(socket int, caught connection, isIPv6 bool) error {
	var port unix.Sockaddr = &unix.SockaddrInet4{Addr: c.port.Addr().As4(), Port: int(c.port.Port())}
	if isIPv6 {
		port = &unix.SockaddrInet6{Addr: c.port.Addr().As16(), Port: int(c.port.Port())}
		_ = unix.SetsockoptInt(socket, unix.IPPROTO_IPV6, unix.IPV6_V6ONLY, 0) // Otherwise connect says why.
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	result := unix.Connect(socket, port)
	if result != nil && !errors.Is(result, unix.EINPROGRESS) {
		return result
	}

	switch source, _ := unix.Getsockname(socket); source := source.(type) {
	case *unix.SockaddrInet4:
		c.wanted[netip.AddrPortFrom(netip.AddrFrom4(source.Addr), uint16(source.Port))] = caught //nolint:gosec // a port has 16 bits
	case *unix.SockaddrInet6:
		c.wanted[netip.AddrPortFrom(netip.AddrFrom16(source.Addr).Unmap(), uint16(source.Port))] = caught //nolint:gosec // as above
	}
	return result
}
