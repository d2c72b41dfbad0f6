package proxy

import (
	"context"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// slotQueue identifies what Proxies are queued for: a slot of one budget in one scope.
type slotQueue struct {
	budget *budget
	scope  fleet.Scope
}

// waitingList remembers the Proxies that are queued for a slot, in order of arrival, so that a freed slot wakes one of them at once.
// It decides nothing: a woken Proxy asks the budget like any other, and the queued ones still poll.
type waitingList struct {
	mu      sync.Mutex
	queues  map[slotQueue][]waiter
	queueOf map[types.NamespacedName]slotQueue
}

type waiter struct {
	key types.NamespacedName
	// woken is set until the reconcile that was requested has ended. The free slot wakes nobody else meanwhile.
	woken bool
}

// join queues key, which keeps its position if it is already in that line.
func (w *waitingList) join(key types.NamespacedName, l slotQueue) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.queueOf[key] == l {
		waiters := w.queues[l]
		waiters[slices.IndexFunc(waiters, func(x waiter) bool { return x.key == key })].woken = false
		return
	}
	w.leaveLocked(key)
	if w.queues == nil {
		w.queues = map[slotQueue][]waiter{}
		w.queueOf = map[types.NamespacedName]slotQueue{}
	}
	w.queues[l] = append(w.queues[l], waiter{key: key})
	w.queueOf[key] = l
}

func (w *waitingList) leave(key types.NamespacedName) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.leaveLocked(key)
}

func (w *waitingList) leaveLocked(key types.NamespacedName) {
	l, queued := w.queueOf[key]
	if !queued {
		return
	}
	delete(w.queueOf, key)
	w.queues[l] = slices.DeleteFunc(w.queues[l], func(x waiter) bool { return x.key == key })
	if len(w.queues[l]) == 0 {
		delete(w.queues, l)
	}
}

// due returns the Proxies to wake: in each line, as many from the front as it has free slots.
func (w *waitingList) due(free func(slotQueue) int) (keys []types.NamespacedName) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for l, waiters := range w.queues {
		for i := range min(free(l), len(waiters)) {
			if !waiters[i].woken {
				waiters[i].woken = true
				keys = append(keys, waiters[i].key)
			}
		}
	}
	return keys
}

// updateWaitingList records, at the end of a reconcile, whether the Proxy is queued for a slot.
func (ps *pass) updateWaitingList() {
	switch {
	case ps.queuedFor != nil:
		ps.r.waiting.join(ps.key, slotQueue{ps.queuedFor, ps.scope()})
	case busy(ps.err):
		// It returns by itself. Waking the next one instead would send the whole line to a backend that is already busy.
	default:
		ps.r.waiting.leave(ps.key)
	}
}

// wakeQueued wakes a queued Proxy for each free slot.
func (r *Reconciler) wakeQueued() {
	if r.triggers == nil {
		return
	}
	for _, key := range r.waiting.due(r.freeSlots) {
		r.triggers.Wake(key)
	}
}

func (r *Reconciler) freeSlots(l slotQueue) int {
	count := r.Fleet.Count(l.scope)
	shown := count.Replacing
	if l.budget == &r.recoveries {
		shown = count.Recovering
	}
	return l.budget.free(l.scope, r.MaxReplacing.Of(count.Recorded), shown, r.Clock.Now())
}

// freedSlots is a source that calls wakeQueued after each change of the fleet. A slot is free only once the fleet shows that, which
// can be after the reconcile that returned it has ended.
func (r *Reconciler) freedSlots(store *fleet.Store) source.Source {
	return source.Func(func(ctx context.Context, _ workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
		changes := store.Watch()
		go func() {
			defer store.Stop(changes)
			for {
				select {
				case <-ctx.Done():
					return
				case <-changes.Ready():
					changes.Take()
					r.wakeQueued()
				}
			}
		}()
		return nil
	})
}
