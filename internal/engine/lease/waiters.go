package lease

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"time"
)

// serveBatchSize is the maximum number of freed proxies that one call of granter.serve handles,
// because the ledger's lock is held meanwhile. Start goes on with the remaining proxies. A request
// that arrives in between gets no proxy that a waiting request needs.
const serveBatchSize = 512

// waiters holds the requests that wait for a proxy. A proxy that becomes free goes to the request
// that has waited longest among those that can use it.
type waiters struct {
	lines lines
	// count is the number of waiting requests.
	count int
	// most limits the number of waiting requests.
	most    int
	arrival uint64
	// of holds each principal's waiting requests, in their order of arrival.
	of map[string]*list.List
	// keyed holds the waiting requests that have an idempotency key or a session, by that name.
	keyed map[keyName]map[*waiter]struct{}
	// free lists the proxies that have become free and have not been offered to the waiting
	// requests yet.
	free []*seat
	// serveBatchSize is how many freed proxies takeFree returns at most. It equals the constant of
	// the same name, except in tests.
	serveBatchSize int
	// closed says that no further request may wait.
	closed bool
	// missed says that proxies may have become free while this ledger was not allowed to grant
	// leases, so the waiting requests have not been offered them.
	missed bool
	// wake tells Start that there are waiting requests to attend to.
	wake chan struct{}
}

func newWaiters(most int) *waiters {
	return &waiters{
		most: most, lines: newLines(), of: map[string]*list.List{},
		keyed: map[keyName]map[*waiter]struct{}{}, wake: make(chan struct{}, 1), serveBatchSize: serveBatchSize,
	}
}

// waiter is one request that waits for a proxy.
type waiter struct {
	claim   claim
	arrival uint64
	line    *line
	// at is the request's element in its line. It is nil once the request has left the line.
	at *list.Element
	// among is the request's element in the list of its principal's waiting requests.
	among *list.Element
	// done receives the request's outcome, at most once.
	done chan outcome
}

// errDisplaced ends the wait of a request that has lost its place in the queue to another request,
// or whose session has got a lease through another request. The request then tries once more
// without waiting.
var errDisplaced = errors.New("displaced")

// served returns the outcome that the waiting request has received. served is false if it has
// received none, or if it was displaced from the queue.
func (w *waiter) served() (_ outcome, served bool) {
	select {
	case result := <-w.done:
		return result, !errors.Is(result.err, errDisplaced)
	default:
		return outcome{}, false
	}
}

// join puts a request at the end of its queue. At the limit on waiting requests, the request
// displaces the newest request of the principal that has the most, provided that this principal has
// at least two more waiting requests than the new request's principal. Otherwise join returns nil.
func (ws *waiters) join(c *claim, className string, proxies func(map[string]string) int) *waiter {
	if ws.count >= ws.most && !ws.displace(c.Principal) {
		return nil
	}

	ws.arrival++
	w := &waiter{claim: *c, arrival: ws.arrival, done: make(chan outcome, 1)}
	ws.lines.push(w, className, proxies)
	ws.count++
	mine := ws.of[c.Principal]
	if mine == nil {
		mine = list.New()
		ws.of[c.Principal] = mine
	}

	w.among = mine.PushBack(w)
	if name := c.keyName(); name != (keyName{}) {
		if ws.keyed[name] == nil {
			ws.keyed[name] = map[*waiter]struct{}{}
		}
		ws.keyed[name][w] = struct{}{}
	}
	ws.notify()
	return w
}

// displace makes room for one more waiting request of principal, by ending the newest wait of the
// principal that has the most. This way, no principal can keep the others from waiting. It reports
// whether it has made room.
func (ws *waiters) displace(principal string) bool {
	var largest *list.List
	for _, l := range ws.of {
		if largest == nil || l.Len() > largest.Len() {
			largest = l
		}
	}

	mine := 0
	if l := ws.of[principal]; l != nil {
		mine = l.Len()
	}
	if largest == nil || largest.Len() <= mine+1 {
		return false
	}

	last, _ := largest.Back().Value.(*waiter)
	ws.answer(last, outcome{err: errDisplaced})
	return true
}

// leave takes the request w out of the queue, if it is still there.
func (ws *waiters) leave(w *waiter) {
	if w.at == nil {
		return
	}

	ws.lines.remove(w)
	ws.count--
	mine := ws.of[w.claim.Principal]
	mine.Remove(w.among)
	if mine.Len() == 0 {
		delete(ws.of, w.claim.Principal)
	}

	if name := w.claim.keyName(); name != (keyName{}) {
		delete(ws.keyed[name], w)
		if len(ws.keyed[name]) == 0 {
			delete(ws.keyed, name)
		}
	}
}

// freed notes that the proxy s may be leased, for at least some targets, so that it is offered to
// the waiting requests.
func (ws *waiters) freed(s *seat) {
	if ws.count > 0 {
		ws.free = append(ws.free, s)
	}
}

// takeFree removes up to ws.serveBatchSize proxies from the list of freed proxies, and returns them
// with the best first. A proxy can appear twice.
func (ws *waiters) takeFree() []*seat {
	first := max(0, len(ws.free)-ws.serveBatchSize)
	some := slices.Clone(ws.free[first:])
	ws.forgetFree(first)
	slices.SortFunc(some, func(a, b *seat) int { return PreferLatency.Compare(new(a.rank()), new(b.rank())) })
	return some
}

// forgetFree shortens the list of freed proxies to its first n entries.
func (ws *waiters) forgetFree(n int) {
	clear(ws.free[n:])
	ws.free = ws.free[:n]
}

// aheadFor returns the waiting request that must get the free proxy s before a new request does, or nil.
func (ws *waiters) aheadFor(s *seat, now time.Time) *waiter {
	if len(ws.free) == 0 { // every free proxy has already been offered to the waiting requests
		return nil
	}
	return ws.lines.firstFor(s, now)
}

// notify wakes the loop in Start, so that it attends to the waiting requests.
func (ws *waiters) notify() {
	select {
	case ws.wake <- struct{}{}:
	default:
	}
}

// answer takes the request w out of the queue and gives it its result.
func (ws *waiters) answer(w *waiter, result outcome) {
	ws.leave(w)
	w.done <- result
}

// answerRepeats gives the lease that the request c has got to its repetitions: the requests that
// wait with the same idempotency key and the same body. Requests that wait for the same session are
// made to ask again instead.
func (ws *waiters) answerRepeats(c *claim, lease Lease) {
	for w := range ws.keyed[c.keyName()] {
		if c.Session.ID != "" { // w may be for another host or gateway, so make it ask again
			ws.answer(w, outcome{err: errDisplaced})
		} else if w.claim.Body == c.Body {
			ws.answer(w, outcome{lease: lease})
		}
	}
}

// withdrawEarlier ends the wait of the requests that have the idempotency key of c, unless c waits
// itself. A client withdraws a request in this way, because a closed connection can be noticed so
// late that the request gets a lease which nobody reads.
func (ws *waiters) withdrawEarlier(c *claim) {
	if c.Wait > 0 || c.Session.ID != "" {
		return
	}
	for w := range ws.keyed[c.keyName()] {
		ws.answer(w, outcome{err: context.Canceled})
	}
}

// dismiss ends the wait of every request with err, and allows no further request to wait.
func (ws *waiters) dismiss(err error) {
	ws.closed = true
	for _, of := range ws.of {
		for e := of.Front(); e != nil; e = of.Front() {
			w, _ := e.Value.(*waiter)
			ws.answer(w, outcome{err: err})
		}
	}
}
