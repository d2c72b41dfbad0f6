package timing

import (
	"container/list"
	"context"
	"sync"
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
	running bool
}

type waiter struct {
	givesUp  func() bool
	deadline time.Time
	// due is when the waiter is polled next.
	due time.Time
	// released is closed when the Poller takes the waiter out of its list.
	released chan struct{}
}

// NewPoller returns a Poller without waiters.
func NewPoller(c clock.Clock) *Poller { return &Poller{clock: c, emptied: NewSignal()} }

// Wait is like the package's function Wait, but does not return after the interval Recheck. Unless
// it is woken or ctx ends, it blocks until givesUp reports true or the deadline is near. givesUp is
// called on another goroutine, at least once in each interval Recheck, and never after Wait has
// returned. It must not block.
func (p *Poller) Wait(ctx context.Context, woken <-chan struct{}, deadline time.Time, givesUp func() bool) bool {
	if -p.clock.Since(deadline) <= Recheck {
		return Wait(ctx, p.clock, woken, deadline)
	}

	w := &waiter{givesUp: givesUp, deadline: deadline, released: make(chan struct{})}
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
	p.waiters.Remove(e)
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
		}
	}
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
		return time.Time{}, false
	}

	switch w, _ := first.Value.(*waiter); {
	case w.due.Sub(now) > pollWindow:
		return w.due, true
	case w.deadline.Sub(now) <= Recheck, w.givesUp():
		p.waiters.Remove(first)
		close(w.released)
	default:
		w.due = now.Add(Recheck)
		p.waiters.MoveToBack(first)
	}
	return time.Time{}, true
}
