package transport

import (
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// closedPerRefusal is how many idle connections give way to one that was refused.
	closedPerRefusal = 4
	// noticeTime is how long a proxy may go on counting a connection that the gateway has closed.
	noticeTime = time.Second
	// fullTime is how long a proxy counts as full after it has shown that it is.
	fullTime = time.Minute
)

// refusalPauses precede the further tries of a connection that was refused.
var refusalPauses = [...]time.Duration{10 * time.Millisecond, 100 * time.Millisecond, 400 * time.Millisecond}

// room keeps the gateway's unused connections from filling a proxy that limits their number. When a proxy refuses a connection or leaves
// it waiting, some unused ones are closed. If that helps, the proxy counts as full: it gets no spares, and each new connection replaces an
// idle one.
type room struct {
	idle   *idleConnections
	spares *spares

	// mu is taken before the mutexes of idle and spares.
	mu      sync.Mutex
	byProxy map[string]occupancy
	pruned  time.Time
}

// occupancy says when a proxy was last found full, and when unused connections to it were last closed.
type occupancy struct{ full, freed time.Time }

func newRoom(idle *idleConnections, spares *spares) *room {
	return &room{idle: idle, spares: spares, byProxy: map[string]occupancy{}}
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

// free closes the spares in stock, which can be nil, and up to n idle connections. It reports whether the proxy has just got room, by
// this call or by another.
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
	// stalled, unless it is nil, frees a connection at the time due.
	stalled clock.Timer
	due     time.Time
}

// begin precedes a new connection. Some full proxies leave it waiting, so room is also made if it is not open after patience.
func (r *room) begin(a *Attempt, patience time.Duration) opening {
	proxyID, stock := a.ProxyID, a.Stock
	if socketClock.Since(r.occupancy(proxyID).full) < fullTime {
		a.Spare = false
		r.free(proxyID, stock, 1)
	}
	if !a.key.private() && !r.idle.has(proxyID) { // a gateway that carries only tunnels needs no timers
		return opening{}
	}
	stalled := socketClock.AfterFunc(patience, func() { r.free(proxyID, stock, 1) })
	return opening{room: r, proxyID: proxyID, stalled: stalled, due: a.opened.Add(patience)}
}

func (o opening) end(opened bool) {
	if o.stalled == nil || o.stalled.Stop() || !opened {
		return
	}
	if socketClock.Since(o.due) < noticeTime && socketClock.Since(o.room.occupancy(o.proxyID).freed) < noticeTime {
		o.room.markFull(o.proxyID)
	}
}

// makeFor makes room if f may mean that the proxy is full, and reports whether to try again. It blocks until then. refusals counts the
// earlier tries.
func (r *room) makeFor(ctx context.Context, req *message.Request, a *Attempt, f *Fault, refusals int) bool {
	if refusals == len(refusalPauses) || !mayBeFull(req, f) || a.User.WasCut() || ctx.Err() != nil {
		return false
	}
	if !r.free(a.ProxyID, a.Stock, closedPerRefusal) || socketClock.Since(a.opened) > a.ConnectTimeout/3 {
		return false
	}
	if f.Progress == Sent && (f.Cause != Rejected || !req.Repeatable()) { // the site may have the request, so the next try is up to the caller
		r.markFull(a.ProxyID)
		return false
	}
	a.Spare = false
	select {
	case <-ctx.Done():
		return false
	case <-socketClock.After(refusalPauses[refusals]):
		return true
	}
}

// mayBeFull reports whether a proxy with too many connections can have caused f.
func mayBeFull(req *message.Request, f *Fault) bool {
	// A plain request is the first thing that an HTTP proxy can refuse.
	askedOnlyProxy := f.Progress < Sent || f.Progress == Sent && req.Inside == message.NoTunnel && !f.SOCKS
	return askedOnlyProxy && !f.Reused && (f.Cause == Closed || f.Cause == Rejected || f.vague)
}

// noteResponse learns from a response that has followed so many refusals.
func (r *room) noteResponse(req *message.Request, a *Attempt, resp *message.Response, refusals int) {
	if a.reused {
		return
	}
	// The gateway cannot tell who has sent such a response to a plain request, and so leaves the next try to its caller.
	refusal := (resp.Status == http.StatusTooManyRequests || resp.Status == http.StatusServiceUnavailable) && !a.IsSurelySites(req, &resp.Head)
	if refusal && r.free(a.ProxyID, a.Stock, closedPerRefusal) || refusals > 0 {
		r.markFull(a.ProxyID)
	}
}
