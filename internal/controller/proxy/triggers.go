package proxy

import (
	"context"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
)

// Triggers lets other components of the operator enqueue reconciles of Proxies. It adds keys directly to
// the controller's work queue, which deduplicates them, never drops one, and never blocks the caller.
type Triggers struct {
	mu    sync.Mutex
	queue workqueue.TypedRateLimitingInterface[reconcile.Request]
	early map[types.NamespacedName]struct{}
}

// NewTriggers returns a Triggers that buffers keys until the controller starts.
func NewTriggers() *Triggers { return &Triggers{early: map[types.NamespacedName]struct{}{}} }

// Wake enqueues a reconcile of the Proxy. It does not block.
func (t *Triggers) Wake(key types.NamespacedName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queue == nil {
		t.early[key] = struct{}{}
		return
	}
	t.queue.Add(reconcile.Request{NamespacedName: key})
}

// WakeLast is like Wake, but enqueues the Proxy with low priority. All Proxies can have routine
// status updates due at once, and those updates must not delay a change of health.
func (t *Triggers) WakeLast(key types.NamespacedName) {
	t.mu.Lock()
	queue, ok := t.queue.(priorityqueue.PriorityQueue[reconcile.Request])
	t.mu.Unlock()
	if !ok {
		t.Wake(key)
		return
	}
	queue.AddWithOpts(priorityqueue.AddOpts{Priority: new(handler.LowPriority)}, reconcile.Request{NamespacedName: key})
}

// Start implements source.Source. It stores the controller's work queue and adds the buffered keys
// to it.
func (t *Triggers) Start(_ context.Context, queue workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.queue = queue
	for key := range t.early {
		queue.Add(reconcile.Request{NamespacedName: key})
	}
	t.early = nil
	return nil
}

// String returns the name under which controller-runtime logs this event source.
func (t *Triggers) String() string { return "observation and health" }
