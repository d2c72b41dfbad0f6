package relist_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	toolscache "k8s.io/client-go/tools/cache"

	"github.com/egress-proxies/egress-proxies-operator/internal/operator/relist"
)

// server has one Secret, and never reports a change by itself. It stands for an API server that was
// restored from a backup, which a real one cannot be made to do in simulated time.
type server struct {
	streams bool

	mu            sync.Mutex
	name, version string
	// fault, if it is set, takes the place of each response.
	fault   func(context.Context) error
	watches []*watch.RaceFreeFakeWatcher
}

func refuse(context.Context) error { return errors.New("connection reset") }

func isDown(context.Context) error { return syscall.ECONNREFUSED }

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
	return &corev1.SecretList{ListMeta: metav1.ListMeta{ResourceVersion: secret.ResourceVersion}, Items: []corev1.Secret{*secret}}, nil
}

func (s *server) watch(ctx context.Context, opts metav1.ListOptions) (watch.Interface, error) {
	secret, err := s.read(ctx, opts)
	if err != nil {
		return nil, err
	}
	w := watch.NewRaceFreeFake()
	if opts.SendInitialEvents != nil {
		if !s.streams {
			return nil, errors.New("streaming lists are not supported")
		}
		w.Add(secret)
		end := map[string]string{metav1.InitialEventsAnnotationKey: "true"}
		w.Action(watch.Bookmark, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{ResourceVersion: secret.ResourceVersion, Annotations: end}})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watches = append(s.watches, w)
	return w, nil
}

func (s *server) inform(ctx context.Context, g *relist.Group) toolscache.SharedIndexInformer {
	informer := g.NewInformer(&toolscache.ListWatch{ListWithContextFunc: s.list, WatchFuncWithContext: s.watch}, &corev1.Secret{}, 0, nil)
	informer.SetWatchErrorHandler(func(*toolscache.Reflector, error) {})
	go informer.RunWithContext(logr.NewContext(ctx, logr.Discard()))
	<-time.After(time.Minute)
	return informer
}

func TestRelistReturnsSoonAndWithTheCurrentObjects(t *testing.T) {
	for name, fault := range map[string]func(context.Context) error{"a silent watch": nil, "failed requests": refuse, "a hung request": hang} {
		for _, version := range []string{"7", "200"} {
			for _, streams := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					var g relist.Group
					s := &server{streams: streams, name: "old", version: "100"}
					informer := s.inform(t.Context(), &g)
					g.SetReachable(false)
					s.set("new", version, fault)
					<-time.After(11 * time.Minute)
					s.set("new", version, nil)
					g.SetReachable(true)
					ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
					defer cancel()
					err := g.Relist(ctx)
					if keys := informer.GetStore().ListKeys(); err != nil || !slices.Equal(keys, []string{"new"}) {
						t.Errorf("after %s, with the version %s and streams=%t, got %v and %v", name, version, streams, keys, err)
					}
				})
			}
		}
	}
}

func TestRelistReturnsSoonAfterTheAPIServerHasComeAndGone(t *testing.T) {
	for outages := 5; outages < 20; outages++ {
		synctest.Test(t, func(t *testing.T) {
			var g relist.Group
			s := &server{streams: true, name: "old", version: "100"}
			s.inform(t.Context(), &g)
			for range outages {
				s.set("new", "200", nil)
				g.SetReachable(true)
				<-time.After(3 * time.Second)
				s.set("new", "200", isDown)
				g.SetReachable(false)
				<-time.After(7 * time.Second)
			}
			s.set("new", "200", nil)
			g.SetReachable(true)
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			if err := g.Relist(ctx); err != nil {
				t.Errorf("after %d outages: %v", outages, err)
			}
		})
	}
}

func TestRelistWaitsForAFailingInformerButNotForAStoppedOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var g relist.Group
		s := &server{streams: true, name: "old", version: "100"}
		running, stop := context.WithCancel(t.Context())
		informer := s.inform(running, &g)
		s.set("new", "200", refuse)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := g.Relist(ctx); err == nil || !slices.Equal(informer.GetStore().ListKeys(), []string{"old"}) {
			t.Errorf("while requests fail, got %v and %v", informer.GetStore().ListKeys(), err)
		}
		stop()
		if err := g.Relist(t.Context()); err != nil {
			t.Error(err)
		}
	})
}
