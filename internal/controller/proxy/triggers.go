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

// Triggers lets other parts of the process wake Proxies. The controller's queue takes them: it keeps each key once,
// loses none and never makes the caller wait.
type Triggers struct {
	mu    sync.Mutex
	queue workqueue.TypedRateLimitingInterface[reconcile.Request]
	early map[types.NamespacedName]struct{}
}

// NewTriggers returns triggers that collect keys until the controller starts.
func NewTriggers() *Triggers { return &Triggers{early: map[types.NamespacedName]struct{}{}} }

// Wake asks for a pass over key. It does not block.
func (t *Triggers) Wake(key types.NamespacedName) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.queue == nil {
		t.early[key] = struct{}{}
		return
	}
	t.queue.Add(reconcile.Request{NamespacedName: key})
}

// WakeLast is like Wake, but the pass waits until no more urgent one is queued. A whole fleet can have routine updates due at once, and
// these must not delay a change of health.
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

// Start implements source.Source: the controller hands over its queue.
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

// String names the source in logs.
func (t *Triggers) String() string { return "observation and health" }
