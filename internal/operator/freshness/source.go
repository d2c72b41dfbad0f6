package freshness

import (
	"context"
	"errors"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
)

// source passes the requests of one informer to the API server, and records their results. The
// informer makes one request at a time.
type source struct {
	kind     string
	api      toolscache.ListerWatcherWithContext
	informer toolscache.SharedIndexInformer

	mu  sync.Mutex
	lag lag
	// interrupt ends the informer's current request or watch.
	interrupt context.CancelCauseFunc
	// mustList says that the API server was restored from a backup, and that no list has arrived since.
	mustList bool
	// unstored describes the latest list response until the informer has stored its objects. It is
	// nil afterwards.
	unstored *listing
}

// listing describes a list response that has arrived from the API server.
type listing struct {
	version string
	// storeBefore is the resource version of the informer's store when the list arrived.
	storeBefore string
}

var errRestored = errors.New("the API server was restored from a backup, so all objects are being read again")

var errExpired = errors.New("the watch has expired, as after a restart of the API server, and a new list follows within a minute")

// errRelist is the error that makes an informer list again, without logging a failure.
func errRelist() error { return apierrors.NewResourceExpired("the objects must be listed again") }

// currentLag returns whether the informer's cache is behind the API server, since when, and why.
func (s *source) currentLag(now time.Time) lag {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.advance(now)
	return s.lag
}

// advance marks the cache as current if its watch has caught up, unless the informer has yet to
// store the latest list. It compares resource versions only for equality, because restoring the API
// server from a backup sets them back. The caller must hold s.mu.
func (s *source) advance(now time.Time) {
	if list := s.unstored; list != nil {
		stored := s.informer.GetStore().LastStoreSyncResourceVersion()
		if stored != list.version && stored == list.storeBefore {
			return
		}
		s.unstored = nil
	}
	s.lag.advance(now)
}

// relist makes the cache stale until it holds a consistent list that began after the call.
func (s *source) relist() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.mustList = true
	s.interrupt(errRestored)
	s.interruptLag(errRestored)
}

// broken records an error of the watch whose context is ctx, unless the informer has already
// abandoned that watch.
func (s *source) broken(ctx context.Context, cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isList := s.lag.watchedFrom.IsZero()
	if ctx.Err() != nil || isList && fallsBackToPlainList(cause) {
		return
	}
	s.interruptLag(cause)
}

// fallsBackToPlainList reports whether the informer sends a plain list request after a streaming
// list has failed with err. Many servers lack streaming lists, so only the result of the plain list
// counts.
func fallsBackToPlainList(err error) bool { return !isUnavailable(err) }

// interrupted notes that the watch has ended or a request has failed. cause can be nil.
func (s *source) interrupted(cause error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interruptLag(cause)
}

// interruptLag records in the cache's lag that no watch is open. The caller must hold s.mu.
func (s *source) interruptLag(cause error) {
	now := time.Now()
	s.advance(now)
	s.lag.interrupted(now, cause)
}

// begin returns the context for the informer's next request. mustList says that the API server was
// restored from a backup, so only a new, consistent list may be requested.
func (s *source) begin(
	informerCtx context.Context,
) (ctx context.Context, cancel context.CancelCauseFunc, mustList bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.interrupt(nil) // Release the context of the previous request, which has ended.
	ctx, s.interrupt = context.WithCancelCause(informerCtx)
	return ctx, s.interrupt, s.mustList
}

// listed records that the list request with the context ctx has delivered all objects, at the given
// resource version.
func (s *source) listed(ctx context.Context, version string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil {
		s.mustList = false
		s.unstored = &listing{version: version, storeBefore: s.informer.GetStore().LastStoreSyncResourceVersion()}
	}
}

// watching notes that the request with the context ctx delivers changes from now on.
func (s *source) watching(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if ctx.Err() == nil {
		s.lag.watching(time.Now())
	}
}

func (s *source) list(informerCtx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
	return repeat(informerCtx, func() (runtime.Object, error) { return s.listOnce(informerCtx, opts) })
}

func (s *source) listOnce(informerCtx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
	ctx, cancel, mustList := s.begin(informerCtx)
	if mustList {
		if opts.Continue != "" { // The earlier pages predate the API server's restore.
			return nil, errRelist()
		}
		opts = metav1.ListOptions{} // This asks for a consistent read in one page.
	}

	list, err := send(ctx, cancel, listTimeout, func(ctx context.Context) (runtime.Object, error) {
		return s.api.ListWithContext(ctx, opts)
	})
	if err != nil {
		return nil, s.failed(ctx, err)
	}

	listed, err := meta.ListAccessor(list)
	if err != nil {
		return nil, err
	}
	s.listed(ctx, listed.GetResourceVersion())
	return list, nil
}

// watch opens a watch, with retries. It also serves a streaming list, which is a watch that begins
// with all objects.
func (s *source) watch(informerCtx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
	return repeat(informerCtx, func() (watch.Interface, error) { return s.watchOnce(informerCtx, opts) })
}

func (s *source) watchOnce(informerCtx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
	isList := ptr.Deref(opts.SendInitialEvents, false)
	ctx, cancel, mustList := s.begin(informerCtx)
	if mustList {
		if !isList {
			return nil, errRelist()
		}
		opts.ResourceVersion = "" // This asks for a consistent read.
	}

	events, err := send(ctx, cancel, watchTimeout, func(ctx context.Context) (watch.Interface, error) {
		return s.api.WatchWithContext(ctx, opts)
	})
	if err != nil {
		if isList && ctx.Err() == nil && fallsBackToPlainList(err) {
			return nil, err
		}
		return nil, s.failed(ctx, err)
	}
	if !isList {
		s.watching(ctx)
	}

	// The API server ends a watch after its timeout, but a dead connection would never deliver that
	// end, so cancel a watch that is overdue.
	overdue := time.AfterFunc(time.Duration(ptr.Deref(opts.TimeoutSeconds, 0))*time.Second+watchTimeout, func() {
		cancel(nil)
	})
	context.AfterFunc(ctx, events.Stop)
	return &endingWatch{
		Interface: watch.Filter(events, func(e watch.Event) (watch.Event, bool) { return e, s.observe(ctx, e) }),
		ended: sync.OnceFunc(func() {
			overdue.Stop()
			cancel(nil)
			s.interrupted(nil)
		}),
	}, nil
}

// observe records an event of the watch with the context ctx, and reports whether to pass the event
// on to the informer.
func (s *source) observe(ctx context.Context, e watch.Event) (keep bool) {
	if ctx.Err() != nil {
		return false // The informer would log the interruption as an error.
	}

	if e.Type == watch.Error {
		err := apierrors.FromObject(e.Object)
		if apierrors.IsResourceExpired(err) {
			s.broken(ctx, errExpired)
		} else {
			s.broken(ctx, err)
		}

		// Pass an error event on, so that the informer backs off and lists again. Drop it if the
		// client only failed to read the stream, because the watch then only needs to resume.
		return !isBrokenStream(err)
	}

	object, ok := e.Object.(metav1.Object)
	if ok && e.Type == watch.Bookmark && object.GetAnnotations()[metav1.InitialEventsAnnotationKey] == "true" {
		s.listed(ctx, object.GetResourceVersion())
		s.watching(ctx)
	}
	return true
}

// failed records the error of the request with the context ctx, and returns the error to give to
// the informer. A request that was cancelled for a forced new list or for a shutdown does not count
// as failed.
func (s *source) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil && !errors.Is(err, errNoResponse) {
		return errRelist()
	}
	s.interrupted(err)
	return err
}

// endingWatch calls ended when the informer stops it, which it does as soon as the watch ends.
type endingWatch struct {
	watch.Interface
	ended func()
}

// Stop implements watch.Interface.
func (w *endingWatch) Stop() {
	w.ended()
	w.Interface.Stop()
}
