package provider

import "context"

// Watcher is implemented by providers whose backend pushes notifications about instances. A
// notification is only a hint: the operator stops using a lost address at once and triggers a
// reconcile, but does not take the notification as confirmation.
type Watcher interface {
	// Watch calls tell for every existing instance of this installation, and then for each change,
	// until ctx ends. It reconnects automatically, and then reports all existing instances and the
	// instances that were removed in the meantime. Changes of one instance are reported in order.
	// tell is called from several goroutines and must not block.
	Watch(ctx context.Context, tell func(Change))
}

// Change is a notification that one instance has changed or was removed.
type Change struct {
	// Instance is what Get would return. If Gone is set, it is the last known state.
	Instance Instance
	// Gone means that the instance's main resource has been removed. Its other resources may still
	// exist.
	Gone bool
}
