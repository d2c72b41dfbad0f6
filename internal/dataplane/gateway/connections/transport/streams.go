package transport

import (
	"context"
	"errors"
	"net"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// A User checks only at run time whether its stream is a SharedStream, so assert it here.
var _ SharedStream = (*http2.Call)(nil)

// maxRefusedStreams is how many times a request is sent to a site that refuses its stream without
// processing it. Servers refuse streams that were on their way during a GOAWAY, or that exceed a
// limit that was not known yet. Neither can happen the last time, when the request has a connection
// to itself.
const maxRefusedStreams = 4

// afterLastRefusal returns the error for a request whose stream the site has refused every time. A
// site that objects to the client's frames would do so through any exit.
func afterLastRefusal(err error) error {
	if errors.Is(err, http2.ErrProtocol) {
		return http2.ErrProtocol
	}
	return net.ErrClosed
}

// mayMultiplex reports whether the site is offered HTTP/2.
func (a *Attempt) mayMultiplex() bool { return a.mirror != nil && a.mirror.FirstStream != 0 }

// acquireShared returns the connection for a request that may share an HTTP/2 connection. Requests
// that arrive together wait for the first request's handshake, because a vendor charges for each
// handshake, and the site would see more connections than the client opens. They do not wait at a
// site that is known to have only HTTP/1.1, where each needs a connection of its own.
func (t *Transport) acquireShared(ctx context.Context, req *message.Request, a *Attempt) (conn connection, _ error) {
	key := &sharedKey{a.key, clientOf(req)}
	found := t.shared.take(key)
	if found.awaited != nil && !t.versions.hasOnlyHTTP1(&a.key) {
		waiting, cancel := context.WithTimeout(ctx, a.ConnectTimeout/3)
		defer cancel()
		for worthwhile := true; worthwhile && found.awaited != nil; found = t.shared.take(key) {
			worthwhile = found.awaited.wait(waiting)
		}
	}

	if found.connection != (connection{}) {
		a.Reused = true
		return found.connection, a.use(found.connection)
	}

	if found.awaited == nil {
		defer func() { t.shared.opened(key, conn.shared != nil) }()
	}
	conn, err := t.acquireNew(ctx, req, a, true)
	t.versions.note(&a.key, conn)
	return conn, err
}

// multiplex starts HTTP/2 on a new connection. All its requests count for the same exit, principal
// and host, so it does not matter which request the connection's traffic is charged to.
func (t *Transport) multiplex(socket *wire.Conn, req *message.Request, a *Attempt) (connection, error) {
	charge := a.User.Account()
	c := &sharedConn{Client: http2.NewClient(socket, http2.ClientOptions{
		Mirror: a.mirror, Memory: t.o.Backlog.Of(a.Owner.Principal), Workers: &t.workers,
		Unclaimed: func() { charge(socket.TakeTraffic()) },
	})}
	call := c.Reserve()
	found := connection{shared: c, call: call}
	if !a.unshared {
		found = t.shared.add(&sharedKey{a.key, clientOf(req)}, c, call)
	}
	return found, a.use(found)
}

// use attaches c to a.User. An HTTP/2 stream that has been cut fails later, when its request is
// sent.
func (a *Attempt) use(c connection) error {
	if c.exclusive != nil {
		return a.attach(c.exclusive)
	}
	a.progress = Connected
	if !a.User.Attach(c.call) {
		c.call.Cut()
	}
	return nil
}

func (t *Transport) sendStream(
	ctx context.Context, req *message.Request, a *Attempt, c connection,
) (*message.Response, *message.RoundTripError) {
	done := func(quiet bool) {
		if !a.unshared && a.KeepIn != a.TakeFrom {
			t.shared.move(c.shared, a.KeepIn)
		}
		if a.unshared {
			// Close at once, because the next request may open another connection under the same
			// lease.
			c.shared.Cut()
		} else if !a.User.Detach(func() { t.shared.release(c.shared, quiet) }) {
			c.shared.Drain()
			t.shared.release(c.shared, false)
		}
	}
	return c.call.RoundTrip(ctx, req, http2.Hop{Timeout: a.ResponseTimeout, Meter: (*exchange)(a), Done: done})
}
