// Package expiry deletes the Proxies that have outlived their lifetime label. epx doctor --create
// sets that label, so that its VM is deleted even if epx is killed.
package expiry

import (
	"context"
	"time"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
)

const interval = 30 * time.Second

// Sweeper is a runnable that only the leader runs.
type Sweeper struct {
	// Client should read from a cache.
	Client client.Client
	Events events.EventRecorder
	Clock  clock.WithTicker
	// ServerClock converts the API server's timestamps to Clock. It is optional.
	ServerClock *serverclock.Clock
	Log         logr.Logger
}

// Start blocks until ctx ends.
func (s *Sweeper) Start(ctx context.Context) error {
	ticker := s.Clock.NewTicker(interval)
	defer ticker.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C():
			s.sweep(ctx)
		}
	}
}

func (s *Sweeper) sweep(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()

	var list v1alpha1.ProxyList
	if err := s.Client.List(ctx, &list, client.HasLabels{v1alpha1.LabelLifetime}); err != nil {
		s.Log.Error(err, "could not list the Proxies that have a lifetime")
		return
	}

	for _, p := range list.Items {
		// A pool would replace its member, and so rent one VM after another.
		if !s.expired(&p) || p.DeletionTimestamp != nil || metav1.GetControllerOf(&p) != nil {
			continue
		}

		// The preconditions spare a Proxy whose label has been removed since the cache saw it.
		err := s.Client.Delete(ctx, &p, client.Preconditions{UID: &p.UID, ResourceVersion: &p.ResourceVersion})
		rejection.Report(s.Events, "Proxy", &p, "deleting the Proxy at the end of its lifetime", err)
		if log := s.Log.WithValues("proxy", client.ObjectKeyFromObject(&p)); err == nil {
			log.Info("deleting a Proxy at the end of its lifetime")
		} else if client.IgnoreNotFound(err) != nil {
			log.Error(err, "could not delete a Proxy at the end of its lifetime")
		}
	}
}

// expired reports whether p has outlived its lifetime on the API server's clock.
func (s *Sweeper) expired(p *v1alpha1.Proxy) bool {
	now, created := s.Clock.Now(), p.CreationTimestamp.Time
	age := now.Sub(s.ServerClock.Local(string(p.UID), created, now))
	return v1alpha1.Expired(p, created.Add(age))
}
