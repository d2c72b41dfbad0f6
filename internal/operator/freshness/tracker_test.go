package freshness_test

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"github.com/go-logr/logr/funcr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/egress-proxies/egress-proxies-operator/internal/operator/freshness"
)

// server has one Secret, and never reports a change by itself. It stands for an API server that fails
// or is restored from a backup, which a real one cannot be made to do in simulated time.
type server struct {
	streams bool

	mu            sync.Mutex
	name, version string
	// fault, if it is set, takes the place of each response.
	fault   func(context.Context) error
	watches []*watch.RaceFreeFakeWatcher
	// requests counts all requests, and lists those that have delivered the objects.
	requests, lists int
}

func cannotDecrypt(context.Context) error { return apierrors.NewInternalError(errors.New("no key")) }

func isInitializing(context.Context) error { return apierrors.NewTooManyRequests("no key", 5) }

func denies(context.Context) error {
	return apierrors.NewForbidden(corev1.Resource("secrets"), "", errors.New("no role"))
}

func isDown(context.Context) error { return &url.Error{Op: "Get", Err: syscall.ECONNREFUSED} }

func hang(ctx context.Context) error {
	<-ctx.Done()
	return ctx.Err()
}

// set replaces the Secret. A fault also ends the open watches.
func (s *server) set(name, version string, fault func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.name, s.version, s.fault = name, version, fault
	if fault != nil {
		for _, w := range s.watches {
			w.Stop()
		}
	}
}

// read responds to a request that allows a stale result with the Secret of the beginning.
func (s *server) read(ctx context.Context, opts metav1.ListOptions) (*corev1.Secret, error) {
	s.mu.Lock()
	s.requests++
	object, fault := metav1.ObjectMeta{Name: s.name, ResourceVersion: s.version}, s.fault
	s.mu.Unlock()
	if fault != nil {
		return nil, fault(ctx)
	}
	if opts.ResourceVersion != "" {
		object = metav1.ObjectMeta{Name: "old", ResourceVersion: "100"}
	}
	return &corev1.Secret{ObjectMeta: object}, nil
}

func (s *server) list(ctx context.Context, opts metav1.ListOptions) (runtime.Object, error) {
	secret, err := s.read(ctx, opts)
	if err != nil {
		return nil, err
	}
	s.countList()
	return &corev1.SecretList{
		ResourceVersion: secret.ResourceVersion, Items: []corev1.Secret{*secret},
	}, nil
}

func (s *server) watch(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
	secret, err := s.read(ctx, opts)
	if err != nil {
		return nil, err
	}

	w := watch.NewRaceFreeFake()
	if opts.SendInitialEvents != nil {
		if !s.streams {
			return nil, apierrors.NewInvalid(schema.GroupKind{Kind: "ListOptions"}, "", nil)
		}

		s.countList()
		w.Add(secret)
		end := map[string]string{metav1.InitialEventsAnnotationKey: "true"}
		w.Action(watch.Bookmark, &corev1.Secret{
			ResourceVersion: secret.ResourceVersion, Annotations: end,
		})
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.watches = append(s.watches, w)
	return w, nil
}

func (s *server) countList() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lists++
}

func (s *server) counts() (requests, lists int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.requests, s.lists
}

// endWatches ends the open watches, after sending them the error if there is one. fault takes the
// place of later responses.
func (s *server) endWatches(err *apierrors.StatusError, fault func(context.Context) error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.fault = fault
	for _, w := range s.watches {
		if err != nil {
			w.Error(&err.ErrStatus)
		}
		w.Stop()
	}
}

func brokenStream() *apierrors.StatusError {
	status := apierrors.NewClientErrorReporter(500, "GET",
		"ClientWatchDecoding").AsObject(errors.New("connection lost"))
	return &apierrors.StatusError{ErrStatus: *status.(*metav1.Status)}
}

// rig is an informer that has followed its server for a minute.
type rig struct {
	*server
	freshness.Tracker
	informer toolscache.SharedIndexInformer
	stop     context.CancelFunc
}

func newRig(t *testing.T, streams bool) *rig {
	r := &rig{server: &server{streams: streams, name: "old", version: "100"}}
	r.informer = r.NewInformer(&toolscache.ListWatch{ListWithContextFunc: r.list, WatchFuncWithContext: r.watch},
		&corev1.Secret{}, 0, nil)
	r.informer.SetWatchErrorHandler(func(*toolscache.Reflector, error) {})
	var ctx context.Context
	ctx, r.stop = context.WithCancel(t.Context())
	go r.informer.RunWithContext(logr.NewContext(ctx, logr.Discard()))

	pass(time.Minute)
	if r.IsStale("Secret") {
		t.Fatal("a new informer is stale")
	}
	return r
}

// pass lets simulated time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// isCurrentWithin lets simulated time pass until the informer is current.
func (r *rig) isCurrentWithin(limit time.Duration) bool {
	for end := time.Now().Add(limit); r.IsStale("Secret") && time.Now().Before(end); {
		pass(10 * time.Millisecond)
	}
	return !r.IsStale("Secret")
}

func TestAfterARelistACacheIsStaleUntilItHoldsTheRestoredObjects(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"a silent watch": nil, "refused requests": isDown, "a hung request": hang,
	} {
		for _, version := range []string{"7", "200"} {
			for _, streams := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					r := newRig(t, streams)
					r.set("new", version, fault)
					pass(3 * time.Minute)
					r.set("new", version, nil)

					r.Relist()
					current := r.isCurrentWithin(10 * time.Second)
					if keys := r.informer.GetStore().ListKeys(); !current || !slices.Equal(keys, []string{"new"}) {
						t.Errorf("after %s, with the version %s and streams=%t, it has %v and is current: %t",
							name, version, streams, keys, current)
					}
				})
			}
		}
	}
}

func TestAWatchResumesSoonAndWithoutAListAfterTheAPIServerHasComeAndGone(t *testing.T) {
	for name, c := range map[string]struct {
		fault func(context.Context) error
		limit time.Duration
	}{
		"refuses":           {isDown, 3 * time.Second},
		"is initializing":   {isInitializing, 9 * time.Second},
		"denies everything": {denies, 3 * time.Second},
		"is silent":         {hang, 23 * time.Second},
	} {
		for outages := 1; outages < 20; outages++ {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t, true)
				for range outages {
					pass(3 * time.Second)
					r.endWatches(brokenStream(), c.fault)
					if pass(7 * time.Second); !r.IsStale("Secret") {
						t.Fatalf("while the API server %s, the cache is current", name)
					}
					r.set("old", "100", nil)
				}

				current := r.isCurrentWithin(c.limit)
				if _, lists := r.counts(); !current || lists != 1 {
					t.Errorf("after %d times that the API server %s, there were %d lists, and the cache is current: %t",
						outages, name, lists, current)
				}
			})
		}
	}
}

func TestTheRegularEndOfAWatchInterruptsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		r.endWatches(nil, nil)
		for range 100 {
			if pass(100 * time.Millisecond); r.IsStale("Secret") {
				t.Fatal("the cache is stale")
			}
		}
	})
}

func TestAWatchThatOutlastsItsTimeoutIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		pass(10 * time.Minute)
		if requests, _ := r.counts(); requests < 2 || r.IsStale("Secret") {
			t.Errorf("there were %d requests, and the cache is stale: %t", requests, r.IsStale("Secret"))
		}
	})
}

func TestAnExpiredWatchIsStaleUntilANewListHasArrived(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, true)
		r.endWatches(apierrors.NewResourceExpired("too old"), nil)
		if pass(0); !r.IsStale("Secret") {
			t.Error("the cache is current")
		}

		current := r.isCurrentWithin(5 * time.Second)
		if _, lists := r.counts(); !current || lists != 2 {
			t.Errorf("there were %d lists, and the cache is current: %t", lists, current)
		}
	})
}

func TestAFailingListIsReportedWithItsReasonAndRepeatedRarely(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{
		"an error": cannotDecrypt, "a stated delay": isInitializing,
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := newRig(t, true), time.Now()
			lines := make(chan string, 100)
			go r.Report(t.Context(), funcr.New(func(_, line string) { lines <- line }, funcr.Options{}),
				func(string) string { return "the effect" })
			r.set("old", "100", fault)
			if pass(9 * time.Second); !r.IsStale("Site", "Secret") ||
				r.IsStale("Site") || len(r.Problems())+len(lines) > 0 {
				t.Errorf("%s: after nine seconds, the problems are %v, with %d lines", name, r.Problems(), len(lines))
			}

			pass(5 * time.Minute)
			problems := r.Problems()
			if len(problems) != 1 || problems[0].Kind != "Secret" || !problems[0].Since.Equal(began) ||
				!strings.Contains(problems[0].Cause.Error(), "no key") {
				t.Errorf("%s: the problems are %v", name, problems)
			}
			if requests, _ := r.counts(); requests > 62 || len(lines) != 5 {
				t.Fatalf("%s: five minutes have brought %d requests and %d lines", name, requests, len(lines))
			}
			for range 5 {
				if line := <-lines; !strings.Contains(line, "no key") || !strings.Contains(line, "the effect") {
					t.Errorf("%s: the log says %s", name, line)
				}
			}

			r.set("old", "100", nil)
			pass(2 * time.Minute)
			last := ""
			for len(lines) > 0 {
				last = <-lines
			}
			if len(r.Problems()) > 0 || !strings.Contains(last, "no longer stale") {
				t.Errorf("%s: in the end, the problems are %v, and the log says %s", name, r.Problems(), last)
			}
		})
	}
}

func TestADeniedKindStaysAProblemButIsNotStale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, began := newRig(t, true), time.Now()
		lines := make(chan string, 100)
		go r.Report(t.Context(), funcr.New(func(_, line string) { lines <- line }, funcr.Options{}),
			func(string) string { return "" })
		r.set("old", "100", denies)
		pass(20 * time.Second)

		r.SetDenied(&corev1.Secret{}, errors.New("first"))
		r.stop()
		pass(time.Minute)
		r.SetDenied(&corev1.Secret{}, errors.New("second"))
		if p := r.Problems(); r.IsStale("Secret") || len(p) != 1 ||
			!p[0].Since.Equal(began) || p[0].Cause.Error() != "second" || len(lines) != 1 {
			t.Errorf("the problems are %v, with %d lines, and the kind is stale: %t",
				p, len(lines), r.IsStale("Secret"))
		}

		r.SetDenied(&corev1.Secret{}, nil)
		if pass(time.Minute); len(r.Problems()) > 0 || len(lines) != 2 {
			t.Errorf("in the end, the problems are %v, with %d lines", r.Problems(), len(lines))
		}
	})
}
