package freshness

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
)

// reportAfter is how long a cache must have been stale before it is reported as a Problem. A new
// list after an expired watch takes a few seconds.
const reportAfter = 10 * time.Second

// Problem says that the objects of a kind cannot be read.
type Problem struct {
	// Kind is the Kubernetes kind of the objects that cannot be read, such as Secret.
	Kind string
	// Since is when the objects were last known to be current, or when reading them began.
	Since time.Time
	// Cause says why the objects cannot be read. It is never nil.
	Cause error
}

// Tracker creates informers, and knows which are stale. The zero value is ready to use. Its methods
// are safe for concurrent use, and only Report blocks.
type Tracker struct {
	mu      sync.Mutex
	sources []*source
	// denied holds the kinds of objects that have no informer, because the operator may not read
	// them.
	denied map[string]Problem
}

// NewInformer creates an informer that t tracks. Its signature fits the option NewInformer of
// controller-runtime's caches.
func (t *Tracker) NewInformer(
	lw toolscache.ListerWatcher, object runtime.Object, resync time.Duration, indexers toolscache.Indexers,
) toolscache.SharedIndexInformer {
	s := &source{
		kind:      kindOf(object),
		api:       toolscache.ToListerWatcherWithContext(lw),
		interrupt: func(error) {},
		lag:       lag{since: time.Now()},
	}
	requests := &toolscache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}
	s.informer = toolscache.NewSharedIndexInformer(requests, object, resync, indexers)

	t.mu.Lock()
	defer t.mu.Unlock()
	t.sources = append(t.sources, s)
	return s.informer
}

func kindOf(object runtime.Object) string { return reflect.TypeOf(object).Elem().Name() }

// SetDenied records why the operator may not read objects of the same kind as object. A nil error
// clears the record.
func (t *Tracker) SetDenied(object runtime.Object, err error) {
	kind := kindOf(object)
	since := cmp.Or(t.lastinglyStale()[kind].Since, time.Now())

	t.mu.Lock()
	defer t.mu.Unlock()
	if err == nil {
		delete(t.denied, kind)
		return
	}

	problem, known := t.denied[kind]
	if !known {
		problem = Problem{Kind: kind, Since: since}
	}
	problem.Cause = err
	if t.denied == nil {
		t.denied = map[string]Problem{}
	}
	t.denied[kind] = problem
}

// Relist makes every informer list its objects again. Each keeps its objects, but is stale until it
// holds the new list.
func (t *Tracker) Relist() {
	for _, s := range t.running() {
		s.relist()
	}
}

// IsStale reports whether an informer for one of the kinds is stale. A kind without an informer
// does not count as stale, because the operator runs without that kind.
func (t *Tracker) IsStale(kinds ...string) bool {
	now := time.Now()
	return slices.ContainsFunc(t.running(), func(s *source) bool {
		if !slices.Contains(kinds, s.kind) {
			return false
		}
		lag := s.currentLag(now)
		return lag.isStale(now)
	})
}

// Problems returns the kinds of objects that the operator may not read, or whose cache has been
// stale for ten seconds, sorted by name.
func (t *Tracker) Problems() []Problem {
	byKind := t.lastinglyStale()

	t.mu.Lock()
	maps.Copy(byKind, t.denied)
	t.mu.Unlock()

	var problems []Problem
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		problems = append(problems, byKind[kind])
	}
	return problems
}

// lastinglyStale returns a Problem for each kind of object whose cache has been stale for at least
// reportAfter. If a kind has several informers, it returns the oldest Problem.
func (t *Tracker) lastinglyStale() map[string]Problem {
	now := time.Now()
	byKind := map[string]Problem{}
	for _, s := range t.running() {
		lag := s.currentLag(now)
		if !lag.isStale(now) || now.Sub(lag.since) < reportAfter {
			continue
		}
		if other, found := byKind[s.kind]; found && other.Since.Before(lag.since) {
			continue
		}
		byKind[s.kind] = Problem{Kind: s.kind, Since: lag.since, Cause: cmp.Or(lag.cause, errNoResponse)}
	}
	return byKind
}

// running returns the sources whose informers have not stopped, and forgets the others.
func (t *Tracker) running() []*source {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sources = slices.DeleteFunc(t.sources, func(s *source) bool { return s.informer.IsStopped() })
	return slices.Clone(t.sources)
}
