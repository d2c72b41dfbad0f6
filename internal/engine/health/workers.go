package health

import (
	"container/list"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// youngAge is how long a probe may keep its slot in the fast worker pool.
	youngAge = time.Second
	// yieldAge replaces youngAge while other probes wait for a slot. Otherwise many proxies that
	// die at once would each hold a slot for youngAge, and delay the probes of working proxies.
	yieldAge = 50 * time.Millisecond
)

type poolID int

const (
	// fast is for proxies whose last probe succeeded, and for new proxies.
	fast poolID = iota
	// slow is for proxies whose last probe failed, and for probes that take long.
	slow
	poolCount
)

// task is one running probe.
type task struct {
	st *state
	// proxy is the snapshot that is probed. The state may have a later snapshot when the result arrives.
	proxy *fleet.Proxy
	// exits is a copy of the state's history when the probe began.
	exits exitHistory

	due   time.Duration
	began time.Duration
	pool  poolID
	young *list.Element
	// repeat asks for an early probe after this one. This probe may have begun before the failure
	// that a gateway has reported, or before another proxy has recovered.
	repeat bool
}

// workerPools counts the running probes in two pools, so that dead proxies never delay the probes
// of working ones.
//
// The fast pool holds at most fastCap probes. A probe that takes long moves to the slow pool, which
// holds slowCap. A quarter of the slow pool is reserved for those moves.
type workerPools struct {
	fastCap int
	slowCap int
	inUse   [poolCount]int
	// young holds the running probes of the fast worker pool, the oldest first.
	young list.List
}

func newWorkerPools(fastCap, slowCap int) *workerPools {
	return &workerPools{fastCap: fastCap, slowCap: slowCap}
}

// enter gives j a slot in its worker pool, or returns false if the pool is full.
func (w *workerPools) enter(j *task) bool {
	switch j.pool {
	case fast:
		if w.inUse[fast] >= w.fastCap && !w.move(j.began, yieldAge) {
			return false
		}
		j.young = w.young.PushBack(j)
	default:
		if w.inUse[slow] >= w.slowCap-w.slowCap/4 {
			return false
		}
	}

	w.inUse[j.pool]++
	return true
}

// leave gives the slot of j back.
func (w *workerPools) leave(j *task) {
	w.inUse[j.pool]--
	if j.young != nil {
		w.young.Remove(j.young)
		j.young = nil
	}
}

// age moves the probes that have run for youngAge from the fast worker pool to the slow one, as far
// as the slow pool has room.
func (w *workerPools) age(now time.Duration) {
	for w.move(now, youngAge) {
	}
}

// oldest returns the oldest task of the fast pool, nil when there is none.
func (w *workerPools) oldest() *task {
	front := w.young.Front()
	if front == nil {
		return nil
	}
	return front.Value.(*task) //nolint:forcetypeassert // enter puts nothing else in
}

// move transfers the oldest probe in the fast worker pool to the slow pool, if the probe has run
// for at least age and the slow pool has room.
func (w *workerPools) move(now, age time.Duration) bool {
	j := w.oldest()
	if j == nil || w.inUse[slow] >= w.slowCap || now-j.began < age {
		return false
	}
	w.leave(j)
	j.pool = slow
	w.inUse[slow]++
	return true
}

// nextMove returns when the oldest probe in the fast worker pool may move to the slow pool, which
// is earlier if other probes are waiting. It returns false if no probe can move until one ends.
func (w *workerPools) nextMove(waiting bool) (time.Duration, bool) {
	j := w.oldest()
	if j == nil || w.inUse[slow] >= w.slowCap {
		return 0, false
	}

	age := youngAge
	if waiting {
		age = yieldAge
	}
	return j.began + age, true
}
