package proxy

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// A provider's Proxies are requeued over at least requeueSpread, unless there are so few that
	// they would be more than requeueGap apart.
	requeueSpread, requeueGap = 12 * time.Second, time.Second
	// requeueRate is the maximum number of one provider's Proxies that are scheduled per second.
	requeueRate = 90
	requeueTick = 100 * time.Millisecond
)

// RequeuerOptions configures a Requeuer. All fields except Random are required.
type RequeuerOptions struct {
	Store *fleet.Store
	Clock clock.WithTicker
	// Wake enqueues a reconcile of a Proxy. It must not block.
	Wake func(types.NamespacedName)
	// Random returns numbers in [0,1) that randomize the order and timing of the requeues. It
	// defaults to rand.Float64.
	Random func() float64
}

// Requeuer enqueues all Managed Proxies of a provider after the provider's circuit breaker has
// closed, or after the provider was added or reconfigured. Proxies that are being deleted or are
// not provisioned come first. To avoid a burst of backend calls, a dozen or more Proxies are spread
// over at least 10 seconds, and at most 100 are enqueued per second across all providers.
type Requeuer struct {
	o RequeuerOptions

	mu        sync.Mutex
	requested map[string]struct{}
	signal    chan struct{}
}

// NewRequeuer returns a Requeuer. It buffers calls to Requeue until Start is called.
func NewRequeuer(o RequeuerOptions) *Requeuer {
	if o.Random == nil {
		o.Random = rand.Float64
	}
	return &Requeuer{o: o, requested: map[string]struct{}{}, signal: make(chan struct{}, 1)}
}

// NeedLeaderElection returns true, because only the leader reconciles Proxies.
func (r *Requeuer) NeedLeaderElection() bool { return true }

// Requeue schedules a reconcile of every Managed Proxy of the provider. It does not block. A Proxy
// that is still scheduled from an earlier call keeps its time, and a Proxy that was already
// enqueued is scheduled again.
func (r *Requeuer) Requeue(providerName string) {
	r.mu.Lock()
	r.requested[providerName] = struct{}{}
	r.mu.Unlock()
	select {
	case r.signal <- struct{}{}:
	default: // a signal is already pending, so Start will see this request too
	}
}

// Start enqueues the scheduled Proxies as they become due. It blocks until ctx ends.
func (r *Requeuer) Start(ctx context.Context) error {
	dueAt := map[types.NamespacedName]time.Time{}
	var tick clock.Ticker
	var due <-chan time.Time // nil while no Proxy is scheduled
	stop := func() {
		if tick != nil {
			tick.Stop()
			tick, due = nil, nil
		}
	}
	defer stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-r.signal:
			for _, name := range r.take() {
				r.schedule(dueAt, name)
			}
		case <-due:
			r.wake(dueAt)
		}

		switch {
		case len(dueAt) == 0:
			stop()
		case tick == nil:
			tick = r.o.Clock.NewTicker(requeueTick)
			due = tick.C()
		}
	}
}

// take returns and clears the names of the providers that were passed to Requeue.
func (r *Requeuer) take() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name := range r.requested {
		names = append(names, name)
	}
	clear(r.requested)
	return names
}

// schedule assigns a requeue time to every Managed Proxy of the named provider that is not already
// in dueAt.
func (r *Requeuer) schedule(dueAt map[types.NamespacedName]time.Time, name string) {
	type candidate struct {
		key   types.NamespacedName
		waits bool
		order float64
	}

	var all []candidate
	for _, p := range r.o.Store.OfProvider(name) {
		if _, has := dueAt[p.Key]; p.Mode != v1alpha1.ModeManaged || has {
			continue
		}
		all = append(all, candidate{p.Key, p.Deleting || !p.Provisioned, r.o.Random()})
	}

	slices.SortFunc(all, func(a, b candidate) int {
		if a.waits != b.waits {
			if a.waits {
				return -1
			}
			return 1
		}
		return cmp.Compare(a.order, b.order)
	})

	if len(all) == 0 {
		return
	}

	gap := max(min(requeueSpread/time.Duration(len(all)), requeueGap), time.Second/requeueRate)
	now := r.o.Clock.Now()
	for i, c := range all {
		dueAt[c.key] = now.Add(time.Duration((float64(i) + r.o.Random()) * float64(gap)))
	}
}

// wake enqueues the Proxies that are due, the most overdue first, up to a rate of 100 per second.
func (r *Requeuer) wake(dueAt map[types.NamespacedName]time.Time) {
	now := r.o.Clock.Now()
	var due []types.NamespacedName
	for key, at := range dueAt {
		if !at.After(now) {
			due = append(due, key)
		}
	}

	slices.SortFunc(due, func(a, b types.NamespacedName) int { return dueAt[a].Compare(dueAt[b]) })
	const perTick = int(requeueTick * 100 / time.Second)
	for _, key := range due[:min(len(due), perTick)] {
		delete(dueAt, key)
		r.o.Wake(key)
	}
}
