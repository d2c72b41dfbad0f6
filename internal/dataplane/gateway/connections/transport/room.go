package transport

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// closedPerRefusal is how many idle connections are closed to make room for a connection that
	// was refused.
	closedPerRefusal = 4
	// chanceRefusals is how many refusals in a row are tolerated before unused connections are
	// closed, because a flaky proxy refuses some connections at random.
	chanceRefusals = 2
	// noticeTime is how long a connection that the gateway has closed may still count against the
	// proxy's connection limit.
	noticeTime = time.Second
	// fullTime is how long a proxy counts as being at its connection limit after it has shown that
	// it is.
	fullTime = time.Minute
)

// refusalPauses are the pauses before the successive retries of a connection that was refused.
var refusalPauses = [...]time.Duration{
	10 * time.Millisecond, 10 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond,
}

// Persistence says whether a connection is repeated after the proxy has said that it cannot reach
// the site. Some proxies say that when they are at their connection limit.
type Persistence uint8

// These values say how the transport repeats a connection that the proxy has refused.
const (
	// RepeatAll repeats the connection in case the refusal was random, and then again after closing
	// unused connections.
	RepeatAll Persistence = iota
	// RepeatForRoom repeats the connection only after closing unused connections, because the
	// caller's earlier tries have shown that the refusal is not random.
	RepeatForRoom
	RepeatNone
)

// refusals is what the refused connections of one attempt have shown.
type refusals struct {
	count int
	// freedProxy says that unused connections to this same proxy have been closed.
	freedProxy bool
	// suspectsAccount says that the vendor account of the proxy's list may be full.
	suspectsAccount bool
	// connections is the most connections that the gateway had to the proxy's list at any of the
	// refusals.
	connections int
}

func (r *refusals) beyondChance() bool { return r.count > chanceRefusals }

// hadTimeToNotice reports whether another pause is pointless after a refusal that took the given
// time. That is so if the refused connection followed the closing of unused connections, and has
// itself given a distant proxy more time to notice the closing than the next pause would.
func (r *refusals) hadTimeToNotice(took time.Duration) bool {
	return r.beyondChance() && took > 2*refusalPauses[r.count]
}

// room keeps the gateway's unused connections from filling a proxy that limits their number. When a
// proxy keeps refusing a connection or leaves it waiting, some unused connections are closed. If
// that helps, the proxy counts as full: it gets no spare connections, and each new connection
// replaces an idle connection.
type room struct {
	idle   *idleConnections
	spares *spares
	lists  *listRoom
	via    *viaRoom
	// patience is how long a new connection may wait before unused connections are closed for it.
	patience time.Duration

	// mu is taken before the mutexes of idle and spares.
	mu      sync.Mutex
	byProxy map[string]occupancy
	pruned  time.Time
}

// occupancy is what is known about whether a proxy is at its connection limit.
type occupancy struct {
	// full is when the proxy was last found to be at its connection limit.
	full time.Time
	// freed is when unused connections to the proxy were last closed.
	freed time.Time
	// wanted is when a refused connection last began to wait for the proxy to notice that unused
	// connections were closed.
	wanted time.Time
}

// isShortOfRoom reports whether the proxy is full, or a refused connection is waiting for room.
func (o occupancy) isShortOfRoom() bool {
	return socketClock.Since(o.full) < fullTime || socketClock.Since(o.wanted) < noticeTime
}

func newRoom(idle *idleConnections, spares *spares, patience time.Duration) *room {
	return &room{
		idle:     idle,
		spares:   spares,
		lists:    newListRoom(idle, spares),
		via:      &viaRoom{idle: idle, spares: spares, patience: patience},
		patience: patience,
		byProxy:  map[string]occupancy{},
	}
}

func (r *room) occupancy(proxyID string) occupancy {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.byProxy[proxyID]
}

func (r *room) update(proxyID string, change func(*occupancy)) occupancy {
	r.mu.Lock()
	defer r.mu.Unlock()

	if socketClock.Since(r.pruned) > fullTime {
		r.pruned = socketClock.Now()
		maps.DeleteFunc(r.byProxy, func(_ string, o occupancy) bool {
			return min(socketClock.Since(o.full), socketClock.Since(o.freed)) > fullTime
		})
	}

	o := r.byProxy[proxyID]
	change(&o)
	r.byProxy[proxyID] = o
	return o
}

func (r *room) markFull(proxyID string) {
	r.update(proxyID, func(o *occupancy) { o.full = socketClock.Now() })
}

func (r *room) isFull(proxyID string) bool {
	return socketClock.Since(r.occupancy(proxyID).full) < fullTime
}

// allowsUnused reports whether the attempt's proxy, the account of its list and the --via proxy all
// leave room for a connection that no request needs yet.
func (r *room) allowsUnused(a *Attempt) bool {
	return !r.occupancy(a.ProxyID).isShortOfRoom() && !r.lists.hasCeiling(a) && r.via.allowsSpares(a)
}

// couldFree reports whether the gateway has unused connections to the attempt's proxy, or has just
// closed some.
func (r *room) couldFree(a *Attempt) bool {
	return r.idle.has(a.ProxyID) || r.spares.mayOccupy(a.Stock) ||
		socketClock.Since(r.occupancy(a.ProxyID).freed) < noticeTime
}

// free closes the spares in stock, which can be nil, and up to n idle connections. It reports
// whether connections to the proxy have just been closed, by this call or by another.
func (r *room) free(proxyID string, stock *Stock, n int) bool {
	now := r.update(proxyID, func(o *occupancy) {
		if stock != nil {
			o.freed = policy.Later(o.freed, r.spares.release(stock))
		}
		if r.idle.closeOldest(proxyID, n) {
			o.freed = socketClock.Now()
		}
	})
	return socketClock.Since(now.freed) < noticeTime
}

// opening is a connection that is being opened.
type opening struct {
	room    *room
	proxyID string
	// stalled, unless it is nil, is a timer that closes an unused connection if this connection is
	// not open by the time due.
	stalled clock.Timer
	due     time.Time
}

// begin is called before a new connection is opened. Some full proxies leave a connection waiting
// instead of refusing it, so unused connections are also closed if the new connection is not open
// after r.patience.
func (r *room) begin(a *Attempt) opening {
	proxyID, stock := a.ProxyID, a.Stock
	// Other requests would otherwise take the proxy's connection slots that were freed for a
	// refused connection.
	if r.occupancy(proxyID).isShortOfRoom() {
		a.Spare = false
		r.free(proxyID, stock, 1)
	}

	if !a.key.private() && !r.idle.has(proxyID) { // a gateway that carries only tunnels needs no timers
		return opening{}
	}
	stalled := socketClock.AfterFunc(r.patience, func() { r.free(proxyID, stock, 1) })
	return opening{room: r, proxyID: proxyID, stalled: stalled, due: a.opened.Add(r.patience)}
}

func (o opening) end(opened bool) {
	if o.stalled == nil || o.stalled.Stop() || !opened {
		return
	}
	if socketClock.Since(o.due) < noticeTime && socketClock.Since(o.room.occupancy(o.proxyID).freed) < noticeTime {
		o.room.markFull(o.proxyID)
	}
}

// makeFor closes unused connections if f may mean that the proxy or its account is full, and
// reports whether to connect again. It blocks for the pause before that retry.
func (r *room) makeFor(ctx context.Context, req *message.Request, a *Attempt, f *Fault) bool {
	if a.refusals.count == len(refusalPauses) || !mayBeFull(f, a.Tunnels(req)) || a.User.WasCut() || ctx.Err() != nil {
		return false
	}
	if a.ExpectsRefusal && f.Cause == TunnelRefused {
		return false
	}
	if socketClock.Since(a.opened) > a.ConnectTimeout/3 { // there is no time for further tries
		r.free(a.ProxyID, a.Stock, closedPerRefusal)
		return false
	}

	safeToRepeat := f.Cause == Rejected && req.Repeatable()
	if f.Progress == Sent && !safeToRepeat {
		r.refusedPlain(a)
		return false
	}

	r.lists.refused(a, f)
	switch mayBeDeadHost := f.Sign() == site.NoConnection; {
	case mayBeDeadHost && a.Persistence == RepeatNone:
		return false
	case mayBeDeadHost && a.Persistence == RepeatForRoom && a.refusals.hadTimeToNotice(socketClock.Since(a.opened)):
		return false
	case mayBeDeadHost && a.Persistence == RepeatForRoom:
		a.refusals.count = max(a.refusals.count, chanceRefusals)
	}

	pause := refusalPauses[a.refusals.count]
	a.refusals.count++
	if !r.closeUnused(a) {
		return false
	}

	a.MadeRoom = a.refusals.freedProxy && f.Sign() != site.NoConnection
	a.Spare = false
	select {
	case <-ctx.Done():
		return false
	case <-socketClock.After(pause):
		return true
	}
}

// closeUnused closes as many unused connections as the attempt's refusals justify, and reports
// whether another try is worthwhile.
func (r *room) closeUnused(a *Attempt) bool {
	if a.refusals.beyondChance() || r.isFull(a.ProxyID) {
		a.refusals.freedProxy = r.free(a.ProxyID, a.Stock, closedPerRefusal)
	}
	if a.refusals.freedProxy {
		r.update(a.ProxyID, func(o *occupancy) { o.wanted = socketClock.Now() })
	}
	if a.refusals.beyondChance() {
		return r.lists.free(a) || a.refusals.freedProxy
	}
	return r.couldFree(a) || r.lists.couldFree(a)
}

// refusedPlain closes unused connections at once after the refusal of a plain request. The site may
// have received that request, so the next try is up to the caller.
func (r *room) refusedPlain(a *Attempt) {
	r.lists.refusedPlain(a)
	if r.free(a.ProxyID, a.Stock, closedPerRefusal) {
		a.MadeRoom = true
		r.markFull(a.ProxyID)
	}
}

// mayBeFull reports whether a proxy with too many connections can have caused f.
func mayBeFull(f *Fault, viaTunnel bool) bool {
	// Without a tunnel, an HTTP proxy can refuse only after the request has been sent to it, so a
	// plain request that was sent may still have got no further than the proxy.
	askedOnlyProxy := f.Progress < Sent || f.Progress == Sent && !viaTunnel
	return askedOnlyProxy && !f.Reused && (f.Cause == Closed || f.Cause == Rejected || f.vague)
}

// accepted updates what is known about the proxy's connection limit after the proxy has accepted a
// new connection. A single refusal does not prolong the time that the proxy counts as full, because
// a flaky proxy would then never recover.
func (r *room) accepted(a *Attempt) {
	r.lists.accepted(a)
	if a.refusals.freedProxy && a.refusals.beyondChance() {
		r.markFull(a.ProxyID)
	}
}

// notePlainResponse learns whether an HTTP proxy is at its connection limit from the status of the
// response to a plain request. The gateway cannot tell whether the proxy or the site has sent an
// error status.
func (r *room) notePlainResponse(a *Attempt, status int) {
	switch {
	case a.Reused:
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		r.refusedPlain(a)
	case status == http.StatusForbidden:
		// Sites send 403 too often for one such response to show that the proxy is at its
		// connection limit.
		r.lists.refusedPlain(a)
	default:
		r.accepted(a)
	}
}
