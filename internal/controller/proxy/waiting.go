package proxy

import (
	"context"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// slotQueue identifies one queue of Proxies that wait for a replacement slot. There is a queue for
// each budget, provider and namespace.
type slotQueue struct {
	budget *budget
	scope  fleet.Scope
}

// waitingList tracks the Proxies that wait for a replacement slot, in order of arrival, so that a
// freed slot immediately triggers a reconcile of the first Proxy. The list grants no slots: that
// Proxy must still take one from the budget, and waiting Proxies also poll.
type waitingList struct {
	mu      sync.Mutex
	queues  map[slotQueue][]waiter
	queueOf map[types.NamespacedName]slotQueue
}

type waiter struct {
	key types.NamespacedName
	// woken is true from when the Proxy is enqueued for a free slot until that reconcile ends.
	// Meanwhile no other Proxy is enqueued for the same slot.
	woken bool
}

// join appends the Proxy to the queue l. A Proxy that is already in that queue keeps its position.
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

// due returns the Proxies to reconcile now: from the front of each queue, as many as there are free
// slots for that queue.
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

// updateWaitingList records, at the end of a reconcile, whether the Proxy is waiting for a
// replacement slot.
func (ps *pass) updateWaitingList() {
	switch {
	case ps.queuedFor != nil:
		ps.r.waiting.join(ps.key, slotQueue{ps.queuedFor, ps.scope()})
	case busy(ps.err):
		// The Proxy keeps its position and is requeued anyway. Waking the next Proxy instead would
		// send the whole queue to a backend that is already busy.
	default:
		ps.r.waiting.leave(ps.key)
	}
}

// wakeQueued enqueues one waiting Proxy for each free replacement slot.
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

// freedSlots returns a source that calls wakeQueued after each change to the fleet cache. A
// replacement slot counts as free only once that cache shows the status write, which can be after
// the reconcile that freed the slot has ended.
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
