// Package relist makes informers list their objects again after an outage of the API server.
//
// Left alone, an informer waits for up to a minute before it reconnects, and may hang on a dead
// connection. If the API server was restored from a backup, it resumes its watch at a version that
// lies in the future, and misses changes without an error.
package relist

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	toolscache "k8s.io/client-go/tools/cache"
)

// pollInterval is how often Relist checks whether the informers are current.
const pollInterval = 50 * time.Millisecond

// Group is a set of informers. The zero value is ready to use, and safe for concurrent use.
type Group struct {
	mu      sync.Mutex
	sources []*source
	// reached is nil while the API server is reachable. Otherwise it is closed when that changes.
	reached chan struct{}
}

// NewInformer creates an informer of the group. It fits the option of controller-runtime's caches.
func (g *Group) NewInformer(lw toolscache.ListerWatcher, object runtime.Object, resync time.Duration, indexers toolscache.Indexers) toolscache.SharedIndexInformer {
	s := &source{api: toolscache.ToListerWatcherWithContext(lw), awaitReachable: g.awaitReachable, interrupt: func() {}}
	s.informer = toolscache.NewSharedIndexInformer(&toolscache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}, object, resync, indexers)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.sources = append(slices.DeleteFunc(g.sources, (*source).isStopped), s)
	return s.informer
}

// SetReachable says whether the API server responds. While it does not, an informer whose request
// has failed makes no further one, so that its backoff is still short when the outage ends.
func (g *Group) SetReachable(reachable bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	switch {
	case reachable && g.reached != nil:
		close(g.reached)
		g.reached = nil
	case !reachable && g.reached == nil:
		g.reached = make(chan struct{})
	}
}

func (g *Group) awaitReachable(ctx context.Context) {
	g.mu.Lock()
	reached := g.reached
	g.mu.Unlock()
	if reached == nil {
		return
	}
	select {
	case <-reached:
	case <-ctx.Done():
	}
}

// Relist blocks until each running informer holds the result of a consistent list that began after
// the call. The informers keep their objects meanwhile. The only error is that of ctx.
func (g *Group) Relist(ctx context.Context) error {
	g.mu.Lock()
	sources := slices.Clone(g.sources)
	g.mu.Unlock()
	for _, s := range sources {
		s.invalidate()
	}
	return wait.PollUntilContextCancel(ctx, pollInterval, true, func(context.Context) (bool, error) {
		sources = slices.DeleteFunc(sources, func(s *source) bool { return s.isStopped() || s.isCurrent() })
		return len(sources) == 0, nil
	})
}
