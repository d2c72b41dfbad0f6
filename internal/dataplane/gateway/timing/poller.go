package timing

import (
	"container/list"
	"context"
	"sync"
	"syscall"
	"time"

	"k8s.io/utils/clock"
)

// pollWindow is how long before its due time a waiter may be polled, so that one wake-up polls many
// waiters.
const pollWindow = Recheck / 10

// Poller periodically checks, on one goroutine, whether any of the waiting requests should stop
// waiting. This costs much less than waking each request. That goroutine runs only while a request
// waits. A Poller is safe for concurrent use.
type Poller struct {
	clock clock.Clock
	// emptied tells the polling goroutine that the last waiter has been removed.
	emptied Signal

	mu sync.Mutex
	// waiters lists the waiting requests in the order in which they are due to be polled.
	waiters list.List
	sockets sockets
	running bool
}

// Causes names all that can make a waiting request give up, so that a Poller need not ask the
// request while none of it happens. With the zero value, the request is asked in each poll.
type Causes struct {
	// Client is the request's client. It counts only if it is a SocketClient.
	Client any
	// Stopping, unless it is nil, reports whether the clients are shutting down. It must not block.
	Stopping func() bool
}

// SocketClient is a client that leaves only by sending data on its socket or by closing it.
type SocketClient interface {
	// Socket returns that socket, or nil if the connection has none.
	Socket() syscall.RawConn
}

type waiter struct {
	Causes
	givesUp  func() bool
	deadline time.Time
	// due is when the waiter is polled next.
	due time.Time
	// released is closed when the Poller takes the waiter out of its list.
	released chan struct{}
	// isWatched says that Poller.sockets has the client's socket, under descriptor.
	isWatched  bool
	descriptor int32
	// isQuiet says that nothing has happened on the watched socket since givesUp was last called.
	isQuiet bool
}

// NewPoller returns a Poller without waiters.
func NewPoller(c clock.Clock) *Poller { return &Poller{clock: c, emptied: NewSignal()} }

// Wait is like the package's function Wait, but does not return after the interval Recheck. Unless
// it is woken or ctx ends, it blocks until givesUp reports true or the deadline is near. givesUp is
// called on another goroutine, within the interval Recheck after any of the causes, and never after
// Wait has returned. It must not block.
func (p *Poller) Wait(
	ctx context.Context, woken <-chan struct{}, deadline time.Time, causes Causes, givesUp func() bool,
) bool {
	if -p.clock.Since(deadline) <= Recheck {
		return Wait(ctx, p.clock, woken, deadline)
	}

	w := &waiter{Causes: causes, givesUp: givesUp, deadline: deadline, released: make(chan struct{})}
	defer p.remove(p.add(w))
	select {
	case <-woken:
	case <-w.released:
	case <-ctx.Done():
		return false
	}
	return true
}

func (p *Poller) add(w *waiter) *list.Element {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.running {
		p.running = true
		go p.run()
	}
	w.due = p.clock.Now().Add(Recheck)
	return p.waiters.PushBack(w)
}

func (p *Poller) remove(e *list.Element) {
	p.mu.Lock()
	defer p.mu.Unlock()
	w, _ := p.waiters.Remove(e).(*waiter)
	p.sockets.forget(w)
	if p.waiters.Len() == 0 {
		p.emptied.Send()
	}
}

func (p *Poller) run() {
	for now := p.clock.Now(); ; {
		due, hasWaiters := p.pollFirst(now)
		switch {
		case !hasWaiters:
			return
		case !due.IsZero():
			Wait(context.Background(), p.clock, p.emptied, due)
			now = p.clock.Now()
			p.collect()
		}
	}
}

func (p *Poller) collect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sockets.collect()
}

// pollFirst polls the first waiter if that waiter is due, and otherwise returns when it will be
// due. It handles one waiter per call, so that other waiters can be added and removed while a long
// list is being polled.
func (p *Poller) pollFirst(now time.Time) (due time.Time, hasWaiters bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := p.waiters.Front()
	if first == nil {
		p.running = false
		p.sockets.close()
		return time.Time{}, false
	}

	switch w, _ := first.Value.(*waiter); {
	case w.due.Sub(now) > pollWindow:
		return w.due, true
	case w.deadline.Sub(now) <= Recheck, p.givesUpLocked(w):
		p.waiters.Remove(first)
		close(w.released)
	default:
		w.due = now.Add(Recheck)
		p.waiters.MoveToBack(first)
	}
	return time.Time{}, true
}

// givesUpLocked asks w, unless it can have no cause to give up. A socket is watched only from the
// first poll on, because most waits are over before then.
func (p *Poller) givesUpLocked(w *waiter) bool {
	if isStopping := w.Stopping != nil && w.Stopping(); w.isQuiet && !isStopping {
		return false
	}

	if client, ok := w.Client.(SocketClient); ok && !w.isWatched {
		socket := client.Socket()
		w.isWatched = socket != nil && p.sockets.watch(w, socket)
	}
	w.isQuiet = w.isWatched
	return w.givesUp()
}
