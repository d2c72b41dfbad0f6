// Package catch leads a command's direct connections to sites through the gateway, as if the command
// had obeyed the proxy variables. It works on Linux, and needs no privilege. It guards against
// accidents, and is no sandbox.
//
// A seccomp filter stops each connect of the command and its descendants, and this process lets
// most of them continue. It connects the others to a local port instead, which reads the site's
// name from the client's first bytes, and opens a tunnel to it. Once this process has ended, every
// connect fails, so it must outlive them all. It must also adopt their orphans, because Yama lets it
// read only the memory of its descendants. See
// https://man7.org/linux/man-pages/man2/seccomp_unotify.2.html.
package catch

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// acceptPause is the time after a failed accept.
const acceptPause = 100 * time.Millisecond

// Observer learns what the caught processes do. Its methods must be safe for concurrent use. Except
// for Failed, the caller's connect waits for them, so the thread still exists.
type Observer interface {
	// Crawls says that a thread connects to a site or to the gateway.
	Crawls(thread int)
	// IsCrawler reports whether Crawls was called for a thread of a process or of its descendants.
	IsCrawler(pid int) bool
	// ConnectsDirectly says that a thread opens a connection to a public address that is not caught,
	// and that NO_PROXY does not list.
	ConnectsDirectly(thread int, to netip.AddrPort)
	// IsHidden says that the system does not let this process see where a thread connects.
	IsHidden(thread int)
	// Failed says why a caught connection has failed.
	Failed(error)
}

// Catcher starts one command, and catches its connections.
type Catcher struct {
	observer Observer
	// isRestricted says that only the system calls without which it cannot catch may be used.
	isRestricted bool
	// user is this process's user ID, which one of its threads can leave for a moment.
	user int
	// port is the local port to which caught sockets are connected.
	port netip.AddrPort
	// onFilteredThread runs a function on the thread whose children inherit the filter.
	onFilteredThread chan func()
	// routes is set before the command starts.
	routes atomic.Pointer[routes]
	// hasEnded says that the gateway of routes is no longer to be used.
	hasEnded atomic.Bool
	hosts    hosts
	nested   nestedRuns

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

// Open returns a Catcher that works until ctx ends, or an error that says why this system cannot catch.
//
// A seccomp filter that this process has inherited can kill it for a system call, as those of systemd
// do. Open makes each unusual call once, so that this happens before the command has started. With
// isRestricted, the Catcher does without those that are optional.
func Open(ctx context.Context, observer Observer, isRestricted bool) (*Catcher, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, err
	}

	c := &Catcher{
		observer:         observer,
		isRestricted:     isRestricted,
		user:             os.Geteuid(),
		port:             netip.MustParseAddrPort(l.Addr().String()),
		onFilteredThread: make(chan func()),
		hosts:            newHosts(),
		wanted:           map[netip.AddrPort]connection{},
	}
	if err := c.install(ctx); err != nil {
		return nil, errors.Join(err, l.Close())
	}

	context.AfterFunc(ctx, func() { _ = l.Close() })
	go c.accept(ctx, l)
	return c, nil
}

// Start calls start, and catches the connections of the process that this starts. The context of
// Open must not have ended.
func (c *Catcher) Start(r Routes, start func() error) error {
	c.routes.Store(new(r.compile()))
	started := make(chan error)
	c.onFilteredThread <- func() { started <- start() }
	return <-started
}

// EndRun makes further connections to sites fail, because nothing counts them any more, and another
// program can take the gateway's port. All others go on as before.
func (c *Catcher) EndRun() { c.hasEnded.Store(true) }

func (c *Catcher) accept(ctx context.Context, l net.Listener) {
	defer l.Close() //nolint:errcheck // otherwise connections would wait in its queue
	for {
		conn, err := l.Accept()
		switch {
		case ctx.Err() != nil:
			return
		case err != nil: // This process has no descriptor left, until some connections have ended.
			c.observer.Failed(err)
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

	if err := c.relay(ctx, wire.New(conn), caught); err != nil && ctx.Err() == nil {
		c.observer.Failed(err)
	}
}
