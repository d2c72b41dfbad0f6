package relist

import (
	"context"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
)

// watchRetry is the least pause before a watch is repeated. The client has obeyed Retry-After by then.
const watchRetry = time.Second

// source passes the requests of one informer to the API server. The informer makes one at a time.
type source struct {
	api            toolscache.ListerWatcherWithContext
	informer       toolscache.SharedIndexInformer
	awaitReachable func(context.Context)
	// lastFailed is used only by the informer's requests.
	lastFailed bool

	mu sync.Mutex
	// interrupt ends the informer's current request or watch.
	interrupt func()
	// wanted is the last list that invalidate has asked for, or nil.
	wanted *listing
}

// listing follows one list from the wish for it to its arrival.
type listing struct {
	// storeBefore is the version of the informer's store when the list was requested.
	storeBefore string
	// version is that of the complete list, or empty until it has arrived.
	version string
}

// errRelist is the error that makes an informer list again, without logging a failure.
func errRelist() error { return apierrors.NewResourceExpired("the objects must be listed again") }

func (s *source) invalidate() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wanted = &listing{}
	s.interrupt()
}

func (s *source) isStopped() bool { return s.informer.IsStopped() }

// isCurrent reports whether the wanted list has arrived and the informer has stored it. Versions
// cannot be ordered here, because a restore sets them back.
func (s *source) isCurrent() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := s.informer.GetStore().LastStoreSyncResourceVersion()
	return s.wanted.version != "" && (stored == s.wanted.version || stored != s.wanted.storeBefore)
}

// begin starts a request. pending is the list that is still wanted, or nil.
func (s *source) begin(ctx context.Context) (_ context.Context, pending *listing) {
	if s.lastFailed {
		s.awaitReachable(ctx)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupt() // The previous request has ended, and this releases its context.
	ctx, s.interrupt = context.WithCancel(ctx)
	if s.wanted == nil || s.wanted.version != "" {
		return ctx, nil
	}
	s.wanted.storeBefore = s.informer.GetStore().LastStoreSyncResourceVersion()
	return ctx, s.wanted
}

// end returns the error that the informer gets for a request with the context ctx. An interruption
// or a shutdown is no failure.
func (s *source) end(ctx context.Context, err error) error {
	s.lastFailed = err != nil
	if err != nil && ctx.Err() != nil {
		return errRelist()
	}
	return err
}

func (s *source) arrived(pending *listing, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pending.version = version
}

func (s *source) list(informerCtx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
	ctx, pending := s.begin(informerCtx)
	if pending != nil {
		if opts.Continue != "" { // the earlier pages are from before the call of invalidate
			return nil, errRelist()
		}
		opts = metav1.ListOptions{} // asks for a consistent read in one page
	}
	list, err := s.api.ListWithContext(ctx, opts)
	if err := s.end(ctx, err); err != nil || pending == nil {
		return list, err
	}
	listed, err := meta.ListAccessor(list)
	if err != nil {
		return nil, err
	}
	s.arrived(pending, listed.GetResourceVersion())
	return list, nil
}

// watch also serves a streaming list, which is a watch that begins with all objects.
//
// The informer would repeat a watch that is refused or throttled by itself, but after a backoff that
// nothing interrupts, and that grows to a minute while the API server comes and goes.
func (s *source) watch(informerCtx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
	for {
		events, err := s.watchOnce(informerCtx, opts)
		if !utilnet.IsConnectionRefused(err) && !apierrors.IsTooManyRequests(err) {
			return events, err
		}
		select {
		case <-time.After(wait.Jitter(watchRetry, 1)):
		case <-informerCtx.Done():
			return nil, errRelist()
		}
	}
}

func (s *source) watchOnce(informerCtx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
	ctx, pending := s.begin(informerCtx)
	if pending != nil {
		if !ptr.Deref(opts.SendInitialEvents, false) {
			return nil, errRelist()
		}
		opts.ResourceVersion = "" // asks for a consistent read
	}
	events, err := s.api.WatchWithContext(ctx, opts)
	if err := s.end(ctx, err); err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, events.Stop)
	return watch.Filter(events, func(e watch.Event) (_ watch.Event, keep bool) {
		if ctx.Err() != nil {
			return e, false // The informer would log the interruption as an error.
		}
		if object, ok := e.Object.(metav1.Object); ok && pending != nil && endsList(e, object) {
			s.arrived(pending, object.GetResourceVersion())
		}
		return e, true
	}), nil
}

func endsList(e watch.Event, object metav1.Object) bool {
	return e.Type == watch.Bookmark && object.GetAnnotations()[metav1.InitialEventsAnnotationKey] == "true"
}
