package transport

import (
	"context"
	"errors"
	"net"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/mirrortls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
)

// connect opens a new connection for req, attaches it to a.User, and returns it. If the handshake
// cannot be finished with the client's ClientHello, it connects again with Go's own handshake, and
// the connect timeout starts again.
func (t *Transport) connect(ctx context.Context, req *message.Request, a *Attempt, viaTunnel bool) (*wire.Conn, error) {
	if a.mirror == nil || req.Inside != message.TLSTunnel {
		return t.connectWith(ctx, req, a, viaTunnel, t.ownHandshake)
	}

	tryCopy := a.mirror.Hello != nil && !t.fallbacks.needed(&a.key)
	if tryCopy {
		conn, err := t.connectWith(ctx, req, a, viaTunnel, t.copiedHandshake)
		if !errors.Is(err, mirrortls.ErrIncompatible) {
			return conn, err
		}
		a.progress = Dialing
	}

	conn, err := t.connectWith(ctx, req, a, viaTunnel, t.ownHandshake)
	if err != nil {
		return conn, err
	}

	t.fallbacks.count.Add(1)
	if tryCopy {
		t.fallbacks.remember(&a.key)
	}
	return conn, nil
}

func (t *Transport) connectWith(
	ctx context.Context, req *message.Request, a *Attempt, viaTunnel bool, secure handshake,
) (*wire.Conn, error) {
	t.room.lists.begin(a)
	conn, deadline, err := t.open(ctx, a, req.Address, viaTunnel)
	t.room.lists.end(a)
	if err == nil && viaTunnel {
		t.room.accepted(a)
	}
	if err == nil && req.Inside == message.TLSTunnel {
		conn, err = secure.within(conn, deadline, message.CanonicalHost(req.ServerName), a)
	}
	if err != nil && conn != nil {
		conn.Cut()
	}
	return conn, err
}

func (a *Attempt) attach(conn *wire.Conn) error {
	a.progress = Connected
	if !a.User.Attach(conn) {
		conn.Cut()
		return net.ErrClosed
	}
	return nil
}

// open returns a connection that has carried nothing yet and, if tunnel is set, opens a tunnel to
// address. It also returns the deadline for connecting. The time that was lost on a dead spare
// connection does not count towards that deadline, so that it cannot make the proxy seem slow.
func (t *Transport) open(
	ctx context.Context, a *Attempt, address string, tunnel bool,
) (conn *wire.Conn, deadline time.Time, err error) {
	var stock *Stock
	if tunnel && a.Spare && a.Stock != nil && t.room.via.allowsSpares(a) {
		stock = a.Stock
		conn = t.spares.take(stock, a.account, a.Failing)
	}

	if conn != nil {
		deadline = wire.Deadline(a.ConnectTimeout)
		if err = t.tunnelOverSpare(a, conn, address); !errors.Is(err, errSpareDead) {
			return conn, deadline, err
		}
	}

	deadline = wire.Deadline(a.ConnectTimeout)
	dial := t.room.via.begin(a)
	conn, err = t.spares.dial(ctx, a.Proxy, stock, a.account)
	for err != nil && openfiles.AreExhausted(err) && t.freeFiles() {
		conn, err = t.spares.dial(ctx, a.Proxy, nil, a.account)
	}
	t.room.via.end(dial, err == nil)
	if err == nil {
		err = a.attach(conn)
	}
	if err == nil && tunnel {
		err = within(conn, deadline, func() error { return upstream.Tunnel(conn, a.Proxy, address, "") })
	}
	return conn, deadline, err
}

// within runs exchange with a deadline on conn.
func within(conn *wire.Conn, deadline time.Time, exchange func() error) error {
	_ = conn.SetDeadline(deadline)
	err := exchange()
	_ = conn.SetDeadline(time.Time{})
	return err
}

// errSpareDead says that a spare connection has failed in a way that a new connection might not.
var errSpareDead = errors.New("the spare connection is dead")

// tunnelOverSpare asks the proxy for a tunnel to address on conn, a connection that was opened in
// advance and taken from a.Stock. It waits as long as connecting to the proxy may take.
func (t *Transport) tunnelOverSpare(a *Attempt, conn *wire.Conn, address string) error {
	if err := a.attach(conn); err != nil {
		return err
	}

	err := errSpareDead
	if !conn.PeerClosed() { // not Quiet, which would take TLS 1.3 session tickets for a response
		err = within(conn, wire.Deadline(t.o.ConnectTimeout), func() error {
			return upstream.TunnelAfterLogin(conn, a.Proxy, address, "")
		})
	}

	if a.User.WasCut() || answersRequest(err) {
		t.spares.worked(a.Stock)
		return err
	}

	conn.Cut()
	a.progress = Dialing
	t.spares.died(a.Stock)
	return errSpareDead
}

// answersRequest reports whether err, the result of asking for a tunnel, would be the same on a new
// connection. A busy refusal does not count, because the spare connections themselves can make a
// proxy busy.
func answersRequest(err error) bool {
	if refused, is := errors.AsType[*upstream.RefusedError](err); is {
		return !refused.Busy && refused.Status != http.StatusRequestTimeout
	}
	return err == nil || errors.Is(err, upstream.ErrAuth)
}
