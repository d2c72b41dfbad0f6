package health

import (
	"container/list"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// youngAge is how long a probe may keep its slot in the fast pool.
	youngAge = time.Second
	// yieldAge is after how long it gives the slot up when others wait for it: many targets that die at once, each
	// holding a slot for youngAge, would otherwise make live ones late.
	yieldAge = 50 * time.Millisecond
)

type poolID int

const (
	// fast is for targets that were not failing.
	fast poolID = iota
	// slow is for targets that failed last time, and for probes that take long.
	slow
	poolCount
)

// job is one probe under way.
type job struct {
	st *state
	// proxy is what is probed; the state may have moved on to a later snapshot when the result comes in.
	proxy *fleet.Proxy
	due   time.Duration
	began time.Duration
	pool  poolID
	young *list.Element
	// repeat asks for an early probe after this one, which may have begun before the failure that a gateway has reported.
	repeat bool
}

// workerPools counts the probes under way, so that dead targets never keep live ones waiting.
//
// The fast pool holds at most fastCap probes. One that gets old moves over to the slow pool, which holds slowCap. A
// quarter of the slow pool is kept for those moves: probes that begin in it leave that much free.
type workerPools struct {
	fastCap, slowCap int
	inUse            [poolCount]int
	// young are the jobs of the fast pool, the oldest first.
	young list.List
}

func newWorkerPools(fastCap, slowCap int) *workerPools {
	return &workerPools{fastCap: fastCap, slowCap: slowCap}
}

// enter gives j a slot in its worker pool, false when there is none.
func (w *workerPools) enter(j *job) bool {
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
func (w *workerPools) leave(j *job) {
	w.inUse[j.pool]--
	if j.young != nil {
		w.young.Remove(j.young)
		j.young = nil
	}
}

// age moves every job that is no longer young out of the fast pool, as far as there is room.
func (w *workerPools) age(now time.Duration) {
	for w.move(now, youngAge) {
	}
}

// oldest returns the oldest job of the fast pool, nil when there is none.
func (w *workerPools) oldest() *job {
	front := w.young.Front()
	if front == nil {
		return nil
	}
	return front.Value.(*job) //nolint:forcetypeassert // enter puts nothing else in
}

// move takes the oldest job out of the fast pool if it is at least that old and the slow pool has room.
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

// nextMove returns when the oldest job of the fast pool may leave it, given whether others wait; false when only the
// end of a probe can change anything.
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
