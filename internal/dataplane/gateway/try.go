package gateway

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// try is one use of one proxy for one host.
type try struct {
	client *client
	host   string
	outlet
	// spec is the state of the proxy when it was chosen, with the credentials of the exit.
	spec *spec
	// hold is the lease under which the proxy is used, or nil.
	hold *hold

	// inspected says that the try carries one inspected request, or is an errand.
	inspected, errand bool
	site              site.Site
	// first says that no try of the request has failed, so that there is time for a spare that turns out to be dead.
	first bool
	// paced says that the try must wait for a turn before it connects.
	paced bool
	// testing says that the try goes through a group that is blocked for the site.
	testing bool
	// extra says that a lower tier has found the URL forbidden, and that this is the one try in a higher tier.
	extra bool
	// climb counts the try as demand for lower tiers, unless it is nil.
	climb *climb
	// poolKey says which idle connections the try can use. Its first word is the ID of the proxy.
	poolKey string
	// connected says that the proxy has accepted the connection, and reused that it was an idle one.
	connected, reused bool
	// responded says that the proxy has sent something for the client, and progressed that it has since the try was last metered.
	responded, progressed atomic.Bool
	// reachedSite says that this comes from the site, and established that the try is the client's open tunnel.
	reachedSite, established atomic.Bool
	// awaiting says that the client has sent the last data. moved is when a tunnel last carried any, and sent when it last carried the
	// client's, both counted from Gateway.started.
	awaiting    atomic.Bool
	moved, sent atomic.Int64

	// The gateway's mutex guards the remaining fields.
	// conn is nil once it is idle, because its further bytes are another try's.
	conn *wire.Conn
	// cut says that the gateway has closed the connection, or will close it once it exists.
	cut bool
	// closeWhenQuiet says that the exit has gone into cooldown for the host, at limitedAt, which counts like moved.
	closeWhenQuiet bool
	limitedAt      time.Duration
	// counted says that the request is in the usage, blamed that the try is there as a failure of the proxy, and credited that its
	// response has cleared the proxy of earlier failures.
	counted, blamed, credited bool
	ended                     bool
}

func (t *try) count(up, down int) {
	if up > 0 {
		t.awaiting.Store(true)
	}
	if down > 0 {
		t.progressed.Store(true)
		t.responded.Store(true)
		t.awaiting.Store(false)
	}
}

// beginLocked starts a try for r through p, under h if that is not nil.
func (g *Gateway) beginLocked(r *route, p *proxy, h *hold, now time.Time) *try {
	o := g.outletLocked(r, p, h, now)
	t := &try{client: r.client, host: r.host, outlet: o, spec: o.currentSpec(), hold: h, first: r.failures()+r.unserved == 0}
	t.site = g.sites.Load().Find(t.spec.Namespace, t.host)
	if r.page != nil {
		g.beginPageLocked(r, t, now)
	}
	if p.tier > 0 && h == nil && !t.extra && r.pin == "" {
		t.climb = g.climbs.begin(t, g.shared)
	}
	t.paced = g.pacedLocked(t)
	g.registerLocked(t)
	return t
}

func (g *Gateway) registerLocked(t *try) {
	g.tries[t] = struct{}{}
	t.proxy.addLoad(1)
	g.exits.use(t.exit)
	if t.hold != nil {
		t.hold.users++
	}
}

// endLocked undoes beginLocked. The connection is closed or idle by now.
func (g *Gateway) endLocked(t *try, now time.Time) {
	g.meterLocked(t, now)
	t.ended = true
	delete(g.tries, t)
	t.proxy.addLoad(-1)
	if t.hold != nil {
		g.unuseLocked(t.hold, now)
	}
	if t.climb != nil {
		t.climb.open--
	}
	if t.testing {
		g.openSiteLocked(t, now).End(g.exitOf(t.outlet), now)
		g.announceLocked()
	}
	g.releaseExitLocked(t.exit, now)
}

// connect opens a connection to the proxy of t, and a tunnel if the request needs one, within limit. reuse allows an idle connection.
func (g *Gateway) connect(ctx context.Context, t *try, d forwardproxy.Destination, limit time.Duration, reuse bool) (forwardproxy.Hop, error) {
	via := &t.spec.Upstream
	hop := forwardproxy.Hop{ResponseFields: t.spec.responseFields}
	if via.Scheme != proxyspec.SOCKS5 && d.Inside == forwardproxy.NoTunnel {
		hop.Proxy = true
		hop.Authorization = t.spec.authorization
		if len(via.Errors) > 0 {
			hop.Explain = func(c *wire.Conn, h *message.Head) error { return via.Explain(h, upstream.ErrorBody(c, h)) }
		}
	}
	switch {
	case t.inspected:
		t.poolKey = siteKey(t, d)
	case hop.Proxy:
		t.poolKey = t.spec.ID
	default:
		t.poolKey = t.spec.ID + " " + d.Address
	}
	if t.exit != nil { // the vendor keeps a connection on the exit that it has opened it for
		t.poolKey += " " + t.exit.Name
	}
	if reuse && !d.Tunnel {
		hop.Conn = g.poolOf(t).Get(t.poolKey)
	}
	t.reused = hop.Conn != nil
	if t.reused {
		return hop, g.adopt(t, hop.Conn)
	}
	conn, deadline, err := g.open(ctx, t, d.Address, d.Tunnel || !hop.Proxy, limit)
	if err == nil && d.Inside == forwardproxy.TLSTunnel {
		conn, err = g.secure(conn, d.ServerName, deadline)
	}
	if err != nil && conn != nil {
		conn.Cut()
	}
	hop.Conn = conn
	return hop, err
}

// open gives t a connection that has carried nothing yet and, if tunnel is set, opens a tunnel to address. It also returns when limit ends.
// The time that a dead spare has taken does not count, so that it cannot make the proxy seem slow.
func (g *Gateway) open(ctx context.Context, t *try, address string, tunnel bool, limit time.Duration) (conn *wire.Conn, deadline time.Time, err error) {
	var k *stock
	if tunnel && t.first {
		k, conn = g.takeSpare(t, g.o.Clock.Now())
	}
	if conn != nil {
		deadline = socketDeadline(limit)
		if err = g.tunnelOverSpare(t, k, conn, address); !errors.Is(err, errSpareDead) {
			return conn, deadline, err
		}
	}
	deadline = socketDeadline(limit)
	conn, err = g.dial(ctx, &t.spec.Upstream, k)
	if err == nil {
		err = g.adopt(t, conn)
	}
	if err == nil && tunnel {
		err = within(conn, deadline, func() error { return upstream.Tunnel(conn, &t.spec.Upstream, address, "") })
	}
	return conn, deadline, err
}

func socketDeadline(limit time.Duration) time.Time {
	return time.Now().Add(limit) //nolint:forbidigo // the deadlines of sockets are in real time
}

// within bounds an exchange on conn.
func within(conn *wire.Conn, deadline time.Time, exchange func() error) error {
	_ = conn.SetDeadline(deadline)
	err := exchange()
	_ = conn.SetDeadline(time.Time{})
	return err
}

func (g *Gateway) poolOf(t *try) *forwardproxy.Pool {
	if t.inspected {
		return g.sitePool
	}
	return g.pool
}

// adopt makes conn the connection of t, so that the gateway can cut it.
func (g *Gateway) adopt(t *try, conn *wire.Conn) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.meterBytesLocked(t) // of the connection before, if an errand has had one
	t.conn = conn
	t.connected = true
	if t.cut {
		conn.Cut()
		return net.ErrClosed
	}
	return nil
}

// recycleLocked keeps the idle connection of t for another request, or closes it.
func (g *Gateway) recycleLocked(t *try, idle *wire.Conn, now time.Time) {
	g.meterLocked(t, now)
	t.conn = nil
	current := t.proxy.spec
	if t.cut || current.Capped || !current.Serving || t.proxy.removed || t.overBudget(now) { // a capped proxy has no connection without a lease
		idle.Cut()
		return
	}
	if t.exit != nil {
		t.exit.poolKeys = addTrace(t.exit.poolKeys, t.poolKey)
	}
	g.poolOf(t).Put(t.poolKey, idle)
}

// dropIdleLocked closes the idle connections through the proxies with those IDs, which would otherwise wait for them when they stop.
func (g *Gateway) dropIdleLocked(ids map[string]bool) {
	if len(ids) == 0 {
		return
	}
	which := func(key string) bool {
		id, _, _ := strings.Cut(key, " ")
		return ids[id]
	}
	g.pool.Drop(which)
	g.sitePool.Drop(which)
}

// cutLocked closes the connections of the tries for which which is true.
func (g *Gateway) cutLocked(which func(*try) bool) {
	for t := range g.tries {
		if which(t) {
			t.cutOff()
		}
	}
}

// cutOff closes the connection, now or once it exists. The gateway's mutex is held.
func (t *try) cutOff() {
	t.cut = true
	if t.conn != nil {
		t.conn.Cut()
	}
}
