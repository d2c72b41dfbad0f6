package memory

import (
	"container/list"
	"context"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Requests admits requests while there is memory for them, and queues the others. It is safe for
// concurrent use.
type Requests struct {
	// limit returns how many bytes the other uses of the Budget leave for requests.
	limit  func() int
	shared func() bool
	clock  clock.Clock

	mu       sync.Mutex
	reserved fair.Counts
	// queues has the requests of each principal that wait for memory, the oldest first. No queue is
	// empty.
	queues map[string]*list.List
}

func newRequests(limit func() int, shared func() bool, c clock.Clock) *Requests {
	return &Requests{limit: limit, shared: shared, clock: c, queues: map[string]*list.List{}}
}

// Client is the sender of a request.
type Client interface {
	// Left reports without blocking whether the client has given up.
	Left() bool
}

// Reserve blocks until cost bytes are reserved for a request of principal. The caller must give
// them back with Release. It reports false if the deadline passes, the client leaves or ctx ends
// first.
func (r *Requests) Reserve(ctx context.Context, principal string, cost int, client Client, deadline time.Time) bool {
	w := r.reserveOrQueue(principal, cost)
	if w == nil {
		return true
	}

	for waits := true; waits; {
		waits = timing.Wait(ctx, r.clock, w.woken, deadline) && !client.Left()
		if r.isAdmitted(w, waits) {
			return true
		}
	}
	return false
}

// waiter is a request that is queued for memory. The mutex of Requests guards it.
type waiter struct {
	principal string
	cost      int
	element   *list.Element
	admitted  bool
	woken     timing.Signal
}

// reserveOrQueue reserves the memory and returns nil, or else queues the request and returns its
// waiter. Requests that were queued earlier get any free memory first.
func (r *Requests) reserveOrQueue(principal string, cost int) *waiter {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.admitWaitersLocked()
	if r.queues[principal] == nil && r.reserveLocked(principal, cost) {
		return nil
	}
	if r.queues[principal] == nil {
		r.queues[principal] = list.New()
	}

	w := &waiter{principal: principal, cost: cost, woken: timing.NewSignal()}
	w.element = r.queues[principal].PushBack(w)
	return w
}

// isAdmitted reports whether w has got its memory. If waits is false, it takes w out of its queue.
// Otherwise it checks for free memory itself, because the other uses of the Budget wake no request
// when they release memory.
func (r *Requests) isAdmitted(w *waiter, waits bool) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if waits {
		r.admitWaitersLocked()
	} else if !w.admitted {
		r.removeLocked(w)
	}
	return w.admitted
}

// Release gives back the memory of a request for which Reserve has reported true.
func (r *Requests) Release(principal string, cost int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.reserved.Add(principal, -cost)
	r.admitWaitersLocked()
}

func (r *Requests) admitWaitersLocked() {
	for principal, queue := range r.queues {
		for queue.Len() > 0 {
			w, _ := queue.Front().Value.(*waiter)
			if !r.reserveLocked(principal, w.cost) {
				break
			}
			r.removeLocked(w)
			w.admitted = true
			w.woken.Send()
		}
	}
}

func (r *Requests) removeLocked(w *waiter) {
	queue := r.queues[w.principal]
	queue.Remove(w.element)
	if queue.Len() == 0 {
		delete(r.queues, w.principal)
	}
}

// reserveLocked reserves cost bytes for principal if there is room. It always admits the only
// request of a principal, because the requests of other principals can last for hours.
func (r *Requests) reserveLocked(principal string, cost int) bool {
	if r.reserved.Held(principal) > 0 && !r.hasRoomLocked(principal, cost) {
		return false
	}
	r.reserved.Add(principal, cost)
	return true
}

// hasRoom reports whether the requests of principal could take n more bytes.
func (r *Requests) hasRoom(principal string, n int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.hasRoomLocked(principal, n)
}

func (r *Requests) hasRoomLocked(principal string, n int) bool {
	return r.reserved.HasRoom(principal, r.limit()-n+1, r.shared())
}

func (r *Requests) used() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.reserved.Total()
}

// Waiting counts the queued requests.
func (r *Requests) Waiting() (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, queue := range r.queues {
		n += queue.Len()
	}
	return n
}
