package operator

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"
)

// add registers runnables with mgr.
func add(mgr manager.Manager, runnables ...manager.Runnable) error {
	for _, r := range runnables {
		if err := mgr.Add(r); err != nil {
			return err
		}
	}
	return nil
}

// early is a cache that the manager starts before everything else, on every replica.
type early struct{ cache.Cache }

// GetCache returns the cache. The manager uses this method to tell a cache from other runnables.
func (e early) GetCache() cache.Cache { return e.Cache }

// NeedLeaderElection is false, because a standby must know the fleet too.
func (early) NeedLeaderElection() bool { return false }

// after is a runnable that starts another runnable once the channel ready is closed.
type after struct {
	ready <-chan struct{}
	then  manager.Runnable
}

// Start waits until ready is closed, and then runs the wrapped runnable.
func (a *after) Start(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-a.ready:
	}
	return a.then.Start(ctx)
}

// NeedLeaderElection reports whether the wrapped runnable runs only on the leader.
func (a *after) NeedLeaderElection() bool { return isForLeader(a.then) }

// afterSecrets starts a runnable once a cache has read its Secrets. This makes a standby read even
// the Secrets that only a leader uses, because it may no longer be able to list them when it takes
// over.
type afterSecrets struct {
	secrets cache.Cache
	then    manager.Runnable
}

// Start waits until the Secrets have been read, and then runs the wrapped runnable.
func (a *afterSecrets) Start(ctx context.Context) error {
	if _, err := a.secrets.GetInformer(ctx, &corev1.Secret{}); err != nil && ctx.Err() == nil {
		return fmt.Errorf("watching Secrets: %w", err)
	}
	return a.then.Start(ctx)
}

// NeedLeaderElection reports whether the wrapped runnable runs only on the leader.
func (a *afterSecrets) NeedLeaderElection() bool { return isForLeader(a.then) }

// maxHeadStart is the longest time for which a new leader delays its reconciles while the lease
// store loads, so that a slow store does not delay repairs for long.
const maxHeadStart = 10 * time.Second

// headStart lets a new leader load its lease store before it reconciles and lists the whole fleet.
// No lease is granted until the load is done, and the load takes several times as long if it
// competes with that work.
type headStart struct {
	loaded <-chan struct{}
	over   chan struct{}
}

// Start lets the new leader's reconciles begin once the lease store is loaded, or after maxHeadStart.
func (h *headStart) Start(ctx context.Context) error {
	defer close(h.over)
	select {
	case <-h.loaded:
	case <-time.After(maxHeadStart):
	case <-ctx.Done():
	}
	return nil
}

// NeedLeaderElection is true, because only the leader loads the store.
func (*headStart) NeedLeaderElection() bool { return true }
