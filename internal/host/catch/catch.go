// Package catch leads a command's direct connections to sites through the gateway, as if the command
// had obeyed the proxy variables. It works on Linux, and needs no privilege. It guards against
// accidents, and is no sandbox.
//
// A seccomp filter stops each connect of the command and its descendants, and this process lets
// most of them continue. It connects the others to a local port instead, which reads the site's
// name from the client's first bytes, and opens a tunnel to it. Once this process has ended, every
// connect fails, so nothing reaches a site directly. See
// https://man7.org/linux/man-pages/man2/seccomp_unotify.2.html.
package catch

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// acceptPause is the time after a failed accept.
const acceptPause = 100 * time.Millisecond

// ErrHidden is matched by the error about a process whose memory the system does not let this one
// read. Its connections are not caught.
var ErrHidden = errors.New("the system does not let epx see where it connects")

// ErrSupervised says that a process tree cannot have a second Catcher.
var ErrSupervised = errors.New("another program already supervises this process's system calls")

// Catcher starts one command, and catches its connections.
type Catcher struct {
	routes routes
	failed func(error)
	// user is this process's user ID, which one of its threads can leave for a moment.
	user int
	// port is the local port to which caught sockets are connected.
	port netip.AddrPort
	// onFilteredThread runs a function on the thread whose children inherit the filter.
	onFilteredThread chan func()
	used             atomic.Bool

	// mu is held from a socket's connect until its entry is in wanted, because the port can accept
	// the connection before connect has returned.
	mu sync.Mutex
	// wanted has each connection that the port has yet to accept, by its source address. The port
	// serves no other connection, so other users of the host cannot use it.
	wanted map[netip.AddrPort]connection
}

// connection is what a caught connect has asked for.
type connection struct {
	to     netip.AddrPort
	routes routes
}

// Open returns a Catcher that works until ctx ends, or an error that says why this system cannot
// catch. failed is told why a connection has failed, or gets ErrHidden, and must be safe for
// concurrent use.
func Open(ctx context.Context, r Routes, failed func(error)) (*Catcher, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}

	c := &Catcher{
		routes:           r.compile(),
		failed:           failed,
		user:             os.Geteuid(),
		port:             netip.MustParseAddrPort(l.Addr().String()),
		onFilteredThread: make(chan func()),
		wanted:           map[netip.AddrPort]connection{},
	}
	if err := c.install(ctx); err != nil {
		return nil, errors.Join(err, l.Close())
	}

	context.AfterFunc(ctx, func() { _ = l.Close() })
	go c.accept(ctx, l)
	return c, nil
}

// Start is cmd.Start for a command whose connections are caught. The context of Open must not have ended.
func (c *Catcher) Start(cmd *exec.Cmd) error {
	started := make(chan error)
	c.onFilteredThread <- func() { started <- cmd.Start() }
	return <-started
}

// Used reports whether the command has connected to a site, or to the gateway's port.
func (c *Catcher) Used() bool { return c.used.Load() }

func (c *Catcher) accept(ctx context.Context, l net.Listener) {
	defer l.Close() //nolint:errcheck // otherwise connections would wait in its queue
	for {
		conn, err := l.Accept()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil: // This process has no descriptor left, until some connections have ended.
			c.failed(err)
			select {
			case <-ctx.Done():
			case <-time.After(acceptPause):
			}
		default:
			go c.serve(ctx, conn)
		}
	}
}

func (c *Catcher) serve(ctx context.Context, conn net.Conn) {
	defer conn.Close() //nolint:errcheck // nothing is buffered
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	source := netip.MustParseAddrPort(conn.RemoteAddr().String())
	c.mu.Lock()
	caught, isCaught := c.wanted[source]
	delete(c.wanted, source)
	c.mu.Unlock()
	if !isCaught {
		return
	}

	if err := caught.routes.relay(ctx, wire.New(conn), caught.to); err != nil && ctx.Err() == nil {
		c.failed(err)
	}
}
