package transport

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	// maxSpares bounds all spare connections, including those that are still connecting.
	maxSpares = 1024
	// maxSparesPerProxy bounds the spare connections to one proxy, including those that are still
	// connecting.
	maxSparesPerProxy = 8
	// spareLife is how long an unused spare connection is kept. It is shorter than the time that a
	// proxy waits for the first request: 10 seconds for egress-proxy, and 5 minutes for Squid.
	spareLife = 8 * time.Second
	// busyStreak is after how many tunnels in quick succession a proxy counts as busy, so that
	// spare connections to it are opened in advance.
	busyStreak = 3
	// busyGap is the longest time between two tunnels through a proxy for both to count towards
	// busyStreak.
	busyGap = spareLife / 2
	// nearby is the connect time below which a spare connection is not worth its CPU time.
	nearby = 5 * time.Millisecond
)

// spare is a connection to a proxy that is opened in advance for a later tunnel, and with SOCKS5
// also logged in. Only tunnels use spares, because none of the client's data is sent before the
// proxy has responded, so a dead spare loses nothing.
type spare struct {
	stock *Stock
	// account is nil unless the proxy is in a list.
	account *account
	// conn is nil while the spare is connecting. cancel stops the connecting.
	conn   *wire.Conn
	cancel context.CancelFunc
	expiry clock.Timer
}

// Stock holds the spare connections to a proxy, for one version of that proxy's settings. Each
// tunnel through a busy proxy causes one spare to be opened, and nothing else does. The stock
// therefore grows whenever a tunnel finds it empty, and shrinks as spares expire.
type Stock struct {
	proxy *proxyspec.Proxy
	// spares has the spare connections, the oldest first.
	spares []*spare
	// streak counts the tunnels through the proxy that have each begun within busyGap of the
	// previous tunnel. It stops at busyStreak.
	streak int
	// last is when the last tunnel began.
	last time.Time
	// fastest is the shortest time that connecting has taken, if measured is set. Longer times can
	// be due to the gateway's own load.
	fastest  time.Duration
	measured bool
	// pause is the backoff during which no spare is opened, after a spare has failed.
	pause  timing.Backoff
	closed bool
	// freed is the real time at which spares that the proxy may have counted were last closed.
	freed time.Time
}

// NewStock returns an empty stock for proxy, which must not change.
func NewStock(proxy *proxyspec.Proxy) *Stock { return &Stock{proxy: proxy} }

// CloseStock closes the spares of k, and allows no new one.
func (t *Transport) CloseStock(k *Stock) {
	all := t.spares
	all.mu.Lock()
	defer all.mu.Unlock()
	k.closed = true
	all.emptyLocked(k)
}

func (k *Stock) countTunnel(now time.Time) {
	if now.Sub(k.last) > busyGap {
		k.streak = 0
	}
	k.streak = min(k.streak+1, busyStreak)
	k.last = now
}

func (k *Stock) wantsSpare(now time.Time) bool {
	return k.streak == busyStreak && k.fastest >= nearby &&
		len(k.spares) < maxSparesPerProxy && !k.pause.Active(now) && !k.closed
}

// spares holds the spare connections of all proxies.
type spares struct {
	o      Options
	dialer *upstream.Dialer
	// most bounds all.
	most int
	// life is canceled by the method stop.
	life       context.Context //nolint:containedctx // spares outlive the requests that order them
	end        context.CancelFunc
	connecting sync.WaitGroup

	// mu also guards every Stock.
	mu  sync.Mutex
	all map[*spare]struct{}
}

func newSpares(o Options, dialer *upstream.Dialer, most int) *spares {
	s := &spares{o: o, dialer: dialer, most: most, all: map[*spare]struct{}{}}
	s.life, s.end = context.WithCancel(context.Background())
	return s
}

// take returns a spare connection from k, or nil. It also counts the tunnel, and opens a spare for
// a later tunnel unless the proxy is failing.
func (s *spares) take(k *Stock, c *account, failing bool) (conn *wire.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()

	now := s.o.Clock.Now()
	k.countTunnel(now)
	if i := slices.IndexFunc(k.spares, func(ready *spare) bool { return ready.conn != nil }); i >= 0 {
		conn = k.spares[i].conn
		s.removeLocked(k.spares[i])
	}

	if k.wantsSpare(now) && !failing && len(s.all) < s.most && s.life.Err() == nil {
		s.orderLocked(k, c)
	}
	return conn
}

func (s *spares) orderLocked(k *Stock, c *account) {
	ctx, cancel := context.WithCancel(s.life)
	ordered := &spare{stock: k, account: c, cancel: cancel}
	// expire runs on a new goroutine, because a fake clock holds its own lock during the callback.
	ordered.expiry = s.o.Clock.AfterFunc(spareLife, func() { go s.expire(ordered) })
	k.spares = append(k.spares, ordered)
	s.all[ordered] = struct{}{}
	s.connecting.Go(func() { s.connect(ctx, ordered) })
}

func (s *spares) connect(ctx context.Context, ordered *spare) {
	k := ordered.stock
	conn, err := s.dial(ctx, k.proxy, k, ordered.account)
	if err == nil {
		stop := context.AfterFunc(ctx, conn.Cut) // ctx ends when the spare expires, which bounds the SOCKS5 login
		err = upstream.Login(conn, k.proxy)
		stop()
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	ordered.conn = conn
	switch {
	case ctx.Err() != nil:
		s.discardLocked(ordered)
	case err != nil:
		s.discardLocked(ordered)
		k.pause.Fail(s.o.Clock.Now())
	}
}

// dialCounted opens a connection to a proxy. The connection counts against the account c, which can
// be nil, until it is cut.
func (s *spares) dialCounted(ctx context.Context, proxy *proxyspec.Proxy, c *account) (*wire.Conn, error) {
	deadline := wire.Deadline(s.o.ConnectTimeout)
	if c == nil {
		return s.dialer.Dial(ctx, proxy, deadline)
	}

	c.sockets.Add(1)
	conn, err := s.dialer.Dial(ctx, proxy, deadline)
	if err != nil {
		c.sockets.Add(-1)
		return nil, err
	}
	conn.DecrementOnCut(&c.sockets)
	return conn, nil
}

// dial opens a connection to a proxy, and notes in k, which can be nil, how long that has taken.
func (s *spares) dial(ctx context.Context, proxy *proxyspec.Proxy, k *Stock, c *account) (*wire.Conn, error) {
	began := s.o.Clock.Now()
	conn, err := s.dialCounted(ctx, proxy, c)
	if err != nil || k == nil {
		return conn, err
	}

	took := s.o.Clock.Since(began)
	s.mu.Lock()
	defer s.mu.Unlock()

	if !k.measured || took < k.fastest {
		k.fastest = took
	}
	k.measured = true
	return conn, nil
}

// worked notes that a spare connection from the stock k was still alive when it was used.
func (s *spares) worked(k *Stock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k.pause.Succeed(s.o.Clock.Now())
}

// died notes that a spare from k was dead. The other spares of k have probably died with it.
func (s *spares) died(k *Stock) {
	s.mu.Lock()
	defer s.mu.Unlock()
	k.pause.Fail(s.o.Clock.Now())
	s.emptyLocked(k)
}

// release closes the spare connections of the stock k. It returns when spares that may have counted
// against the proxy's connection limit were last closed.
func (s *spares) release(k *Stock) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.emptyLocked(k)
	return k.freed
}

// mayOccupy reports whether a spare connection of k may be counting against the proxy's connection
// limit. k can be nil.
func (s *spares) mayOccupy(k *Stock) bool {
	if k == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(k.spares) > 0 || socketClock.Since(k.freed) < noticeTime
}

func (s *spares) hasInAccount(c *account) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for unused := range s.all {
		if unused.account == c {
			return true
		}
	}
	return false
}

// closeInAccount closes up to n spares that count against the account c, and returns their number.
func (s *spares) closeInAccount(c *account, n int) (closed int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for unused := range s.all {
		if unused.account == c && closed < n {
			s.discardLocked(unused)
			closed++
		}
	}
	return closed
}

// closeBehindVia closes the spares that lead through the --via proxy, and returns their number.
func (s *spares) closeBehindVia() (closed int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for unused := range s.all {
		if s.o.isBehindVia(unused.stock.proxy) {
			s.discardLocked(unused)
			closed++
		}
	}
	return closed
}

func (s *spares) expire(old *spare) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, unused := s.all[old]; unused {
		s.discardLocked(old)
	}
}

func (s *spares) stop() {
	s.end()
	s.discardAll()
}

// discardAll reports whether there were any spares.
func (s *spares) discardAll() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	hadAny := len(s.all) > 0
	for unused := range s.all {
		s.discardLocked(unused)
	}
	return hadAny
}

func (s *spares) emptyLocked(k *Stock) {
	for len(k.spares) > 0 {
		if conn := k.spares[0].conn; conn == nil || !conn.PeerClosed() {
			k.freed = socketClock.Now()
		}
		s.discardLocked(k.spares[0])
	}
}

// discardLocked closes the given spare connection, now or once it has connected.
func (s *spares) discardLocked(unused *spare) {
	s.removeLocked(unused)
	if unused.conn != nil {
		unused.conn.Cut()
		s.o.Unused(unused.conn.TakeTraffic())
	}
}

func (s *spares) removeLocked(gone *spare) {
	gone.cancel()
	gone.expiry.Stop()
	gone.stock.spares = slices.DeleteFunc(gone.stock.spares, func(other *spare) bool { return other == gone })
	delete(s.all, gone)
}
