package gateway

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

const (
	// maxSpares and maxSparesPerProxy include those that are still connecting.
	maxSpares, maxSparesPerProxy = 1024, 8
	// spareLife is shorter than the time that a proxy waits for the first request: 10 seconds for egress-proxy, and 5 minutes for Squid.
	spareLife = 8 * time.Second
	// A proxy is busy after busyStreak tunnels in a row that are at most busyGap apart.
	busyStreak, busyGap = 3, spareLife / 2
	// nearby is the time to connect below which a spare is not worth its CPU time.
	nearby = 5 * time.Millisecond
)

// spare is a connection to a proxy that is opened, and with SOCKS5 logged in, ahead of a tunnel.
// Only tunnels use spares, because nothing of the client is sent before the proxy has responded, so a dead spare loses nothing.
type spare struct {
	stock *stock
	// conn is nil while the spare is connecting, which cancel ends.
	conn   *wire.Conn
	cancel context.CancelFunc
	expiry clock.Timer
}

// stock has the spares for one state of a proxy. Each tunnel through a busy proxy orders one spare, and nothing else does. The stock
// therefore grows whenever a tunnel finds it empty, and shrinks as spares expire. The gateway's mutex guards it.
type stock struct {
	proxy *proxy
	spec  *spec
	// spares has the oldest first.
	spares []*spare
	// streak counts the tunnels in a row, up to busyStreak, and last is when the last one began.
	streak int
	last   time.Time
	// fastest is the shortest time that connecting has taken, if measured is set. Longer times can be due to the gateway's own load.
	fastest  time.Duration
	measured bool
	// pause follows a spare that has failed.
	pause backoff
}

// allowsSpares is false if an unused connection could cost money or exceed a cap. A rotating proxy can have a port for each exit, and its
// vendor bills traffic even if no price is set.
func (p *proxy) allowsSpares() bool {
	s := p.spec
	return s.Available && !p.removed && !s.Capped && s.Rotating == nil && s.PerGB == 0 && len(p.purses) == 0
}

func (k *stock) countTunnel(now time.Time) {
	if now.Sub(k.last) > busyGap {
		k.streak = 0
	}
	k.streak = min(k.streak+1, busyStreak)
	k.last = now
}

func (k *stock) measure(took time.Duration) {
	if !k.measured || took < k.fastest {
		k.fastest = took
	}
	k.measured = true
}

func (k *stock) wantsSpare(now time.Time) bool {
	failing := k.pause.active(now) || k.proxy.reputation.everywhere.active(now)
	return k.streak == busyStreak && k.fastest >= nearby && len(k.spares) < maxSparesPerProxy && !failing
}

// validLocked reports whether k may have spares.
func (g *Gateway) validLocked(k *stock) bool {
	return k.spec == k.proxy.spec && k.proxy.allowsSpares() && !g.stopped && g.life.Err() == nil
}

// takeSpare counts a tunnel for t, and orders a spare for a later one. It returns the stock of the proxy and a connection from it. Either
// can be nil.
func (g *Gateway) takeSpare(t *try, now time.Time) (k *stock, conn *wire.Conn) {
	g.mu.Lock()
	defer g.mu.Unlock()
	p := t.proxy
	if t.spec != p.spec || !p.allowsSpares() {
		return nil, nil
	}
	if p.stock == nil || p.stock.spec != p.spec {
		p.stock = &stock{proxy: p, spec: p.spec}
	}
	k = p.stock
	k.countTunnel(now)
	if i := slices.IndexFunc(k.spares, func(s *spare) bool { return s.conn != nil }); i >= 0 {
		conn = k.spares[i].conn
		g.removeSpareLocked(k.spares[i])
	}
	if k.wantsSpare(now) && len(g.spares) < maxSpares && g.validLocked(k) {
		g.orderSpareLocked(k)
	}
	return k, conn
}

func (g *Gateway) orderSpareLocked(k *stock) {
	ctx, cancel := context.WithCancel(g.life)
	s := &spare{stock: k, cancel: cancel}
	s.expiry = g.o.Clock.AfterFunc(spareLife, func() { go g.expireSpare(s) }) // a fake clock holds its own lock during the callback
	k.spares = append(k.spares, s)
	g.spares[s] = struct{}{}
	g.errands.Go(func() { g.connectSpare(ctx, s) })
}

func (g *Gateway) connectSpare(ctx context.Context, s *spare) {
	via := &s.stock.spec.Upstream
	conn, err := g.dial(ctx, via, s.stock)
	if err == nil {
		stop := context.AfterFunc(ctx, conn.Cut) // the spare's expiry bounds the login
		err = upstream.Login(conn, via)
		stop()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	s.conn = conn
	switch {
	case ctx.Err() != nil:
		g.discardSpareLocked(s)
	case err != nil:
		g.discardSpareLocked(s)
		s.stock.pause.fail(g.o.Clock.Now())
	}
}

// dial opens a connection to a proxy, and notes in k, which can be nil, how long that has taken.
func (g *Gateway) dial(ctx context.Context, via *proxyspec.Proxy, k *stock) (*wire.Conn, error) {
	began := g.o.Clock.Now()
	conn, err := g.dialer.Dial(ctx, via, socketDeadline(g.o.DialTimeout/3))
	if err != nil || k == nil {
		return conn, err
	}
	took := g.o.Clock.Since(began)
	g.mu.Lock()
	defer g.mu.Unlock()
	k.measure(took)
	return conn, nil
}

// errSpareDead says that a spare has failed in a way that a new connection might not.
var errSpareDead = errors.New("the spare connection is dead")

// tunnelOverSpare asks for the tunnel of t on conn, which is from k. It waits as long as connecting to the proxy may take.
func (g *Gateway) tunnelOverSpare(t *try, k *stock, conn *wire.Conn, address string) error {
	if err := g.adopt(t, conn); err != nil {
		return err
	}
	err := errSpareDead
	if !conn.PeerClosed() { // Quiet would take the session tickets of TLS 1.3 for a response
		err = within(conn, socketDeadline(g.o.DialTimeout/3), func() error { return upstream.TunnelAfterLogin(conn, &t.spec.Upstream, address, "") })
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	if t.cut || answersRequest(err) {
		k.pause.succeed(now)
		return err
	}
	conn.Cut()
	t.connected = false
	k.pause.fail(now)
	for len(k.spares) > 0 { // they have probably died with it
		g.discardSpareLocked(k.spares[0])
	}
	return errSpareDead
}

// answersRequest reports whether err, the result of asking for a tunnel, would be the same on a new connection. A proxy can be busy
// because of the spares themselves.
func answersRequest(err error) bool {
	if refused, is := errors.AsType[*upstream.RefusedError](err); is {
		return !refused.Busy && refused.Status != http.StatusRequestTimeout
	}
	return err == nil || errors.Is(err, upstream.ErrAuth)
}

func (g *Gateway) expireSpare(s *spare) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if _, unused := g.spares[s]; unused {
		g.discardSpareLocked(s)
	}
}

// reviewSparesLocked closes the spares that the view no longer allows, or all of them.
func (g *Gateway) reviewSparesLocked(all bool) {
	for s := range g.spares {
		if all || !g.validLocked(s.stock) {
			g.discardSpareLocked(s)
		}
	}
}

// discardSpareLocked closes s, now or once it has connected.
func (g *Gateway) discardSpareLocked(s *spare) {
	g.removeSpareLocked(s)
	if s.conn == nil {
		return
	}
	s.conn.Cut()
	up, down := s.conn.TakeTraffic()
	g.totals.up += up
	g.totals.down += down
}

func (g *Gateway) removeSpareLocked(s *spare) {
	s.cancel()
	s.expiry.Stop()
	s.stock.spares = slices.DeleteFunc(s.stock.spares, func(other *spare) bool { return other == s })
	delete(g.spares, s)
}
