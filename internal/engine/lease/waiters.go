package lease

import (
	"container/list"
	"errors"
	"slices"
	"time"
)

// slice is how many free seats one call of granter.serve deals with, because the ledger's lock is held meanwhile. Start goes on with the
// rest, and a request that arrives in between gets none that a waiting request needs.
const slice = 512

// waiters are the requests that wait for a proxy: one that becomes free goes to whoever has waited longest of those whom
// it would do for.
type waiters struct {
	lines lines
	// most bounds count.
	count, most int
	came        uint64
	// of are each principal's, in the order in which they came.
	of map[string]*list.List
	// keyed are those whose requests have a key.
	keyed map[keyName]map[*waiter]struct{}
	// free are seats that became free and have not been offered to those who wait yet.
	free []*seat
	// slice is the constant, but for tests.
	slice int
	// closed: nobody may wait any more.
	closed bool
	// missed: seats became free while this ledger might not grant.
	missed bool
	// wake tells Start that somebody waits now.
	wake chan struct{}
}

func newWaiters(most int) *waiters {
	return &waiters{
		most: most, lines: newLines(), of: map[string]*list.List{}, keyed: map[keyName]map[*waiter]struct{}{}, wake: make(chan struct{}, 1), slice: slice,
	}
}

// waiter is one request in its line.
type waiter struct {
	claim claim
	came  uint64
	line  *line
	// at is the place in the line, nil once it has left; among is that in its principal's list.
	at, among *list.Element
	// done gets the one outcome.
	done chan outcome
}

// errDisplaced is for a waiter whose place somebody else got; its wait is over.
var errDisplaced = errors.New("displaced")

// served returns the outcome that w has got, unless it has none or was displaced.
func (w *waiter) served() (_ outcome, served bool) {
	select {
	case result := <-w.done:
		return result, !errors.Is(result.err, errDisplaced)
	default:
		return outcome{}, false
	}
}

// join puts a request at the end of its line. When too many wait already it takes the place of the last one of the
// principal that has the most, provided its own would not have as many then; otherwise join returns nil.
func (ws *waiters) join(c *claim, className string, proxies func(map[string]string) int) *waiter {
	if ws.count >= ws.most && !ws.displace(c.Principal) {
		return nil
	}
	ws.came++
	w := &waiter{claim: *c, came: ws.came, done: make(chan outcome, 1)}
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
	ws.ring()
	return w
}

// displace makes room for one more of principal, so that nobody can keep the others from waiting.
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

// leave takes w out of its line, if it still stands there.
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

// freed notes that s may be leased, for some targets at least.
func (ws *waiters) freed(s *seat) {
	if ws.count > 0 {
		ws.free = append(ws.free, s)
	}
}

// takeFree takes one slice of the seats that have become free, and returns it with the best seat first. A seat can be there twice.
func (ws *waiters) takeFree() []*seat {
	first := max(0, len(ws.free)-ws.slice)
	some := slices.Clone(ws.free[first:])
	ws.forgetFree(first)
	slices.SortFunc(some, func(a, b *seat) int { return PreferLatency.Compare(new(a.rank()), new(b.rank())) })
	return some
}

// forgetFree shortens the list of what has become free to its first n.
func (ws *waiters) forgetFree(n int) {
	clear(ws.free[n:])
	ws.free = ws.free[:n]
}

// aheadFor returns the waiting request that must get the free seat s before a new request does, or nil.
func (ws *waiters) aheadFor(s *seat, now time.Time) *waiter {
	if len(ws.free) == 0 { // every free seat has been offered to the waiting requests already
		return nil
	}
	return ws.lines.firstFor(s, now)
}

// ring tells Start that there is something to do.
func (ws *waiters) ring() {
	select {
	case ws.wake <- struct{}{}:
	default:
	}
}

// answer ends the wait of w.
func (ws *waiters) answer(w *waiter, result outcome) {
	ws.leave(w)
	w.done <- result
}

// answerTwins gives the lease of c to the requests that wait under the same key and with the same body, which are repetitions of it.
func (ws *waiters) answerTwins(c *claim, lease Lease) {
	for w := range ws.keyed[c.keyName()] {
		if c.Session.ID != "" { // it may be for another host or gateway, so it asks again
			ws.answer(w, outcome{err: errDisplaced})
		} else if w.claim.Body == c.Body {
			ws.answer(w, outcome{lease: lease})
		}
	}
}

// dismiss ends every wait with err, and allows no new one.
func (ws *waiters) dismiss(err error) {
	ws.closed = true
	for _, of := range ws.of {
		for e := of.Front(); e != nil; e = of.Front() {
			w, _ := e.Value.(*waiter)
			ws.answer(w, outcome{err: err})
		}
	}
}
