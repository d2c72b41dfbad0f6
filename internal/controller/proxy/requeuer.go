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
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

const (
	// requeueSpread is over how long a release is spread at least, and releaseGap how far apart two Proxies of a small
	// fleet are at most.
	requeueSpread, requeueGap = 12 * time.Second, time.Second
	// requeueRate bounds the Proxies that are woken in a second, of all providers together.
	requeueRate = 90
	requeueTick = 100 * time.Millisecond
)

// RequeuerOptions are what a Requeuer needs; all but Random are required.
type RequeuerOptions struct {
	Store *fleet.Store
	Clock clock.WithTicker
	// Wake asks for a pass over a Proxy. It must not block.
	Wake func(types.NamespacedName)
	// Random returns numbers in [0,1) that spread the wakes; rand.Float64 when nil.
	Random func() float64
}

// Requeuer wakes the Managed Proxies of a provider entry once what held them is over: its gate has opened, or it was added or
// changed. Those that wait come first. It is spread over at least 10 s for a dozen or more, and at most 100 a second are
// woken, so that they do not all rush at the backend.
type Requeuer struct {
	o RequeuerOptions

	mu        sync.Mutex
	requested map[string]struct{}
	signal    chan struct{}
}

// NewRequeuer returns a releaser that collects what it is asked for until it is started.
func NewRequeuer(o RequeuerOptions) *Requeuer {
	if o.Random == nil {
		o.Random = rand.Float64
	}
	return &Requeuer{o: o, requested: map[string]struct{}{}, signal: make(chan struct{}, 1)}
}

// NeedLeaderElection lets only the leader release, as only the leader reconciles.
func (r *Requeuer) NeedLeaderElection() bool { return true }

// Requeue asks for every Managed Proxy of the entry to be woken at some time from now on. It does not block. A Proxy that an
// earlier release has not woken yet keeps its turn, and one that was woken gets another.
func (r *Requeuer) Requeue(providerName string) {
	r.mu.Lock()
	r.requested[providerName] = struct{}{}
	r.mu.Unlock()
	select {
	case r.signal <- struct{}{}:
	default: // it will look anyway
	}
}

// Start wakes whoever is to be released. It blocks until ctx ends.
func (r *Requeuer) Start(ctx context.Context) error {
	dueAt := map[types.NamespacedName]time.Time{}
	var tick clock.Ticker
	var due <-chan time.Time // nil while nobody waits for a turn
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

// take returns the entries that were asked for since the last time.
func (r *Requeuer) take() (names []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for name := range r.requested {
		names = append(names, name)
	}
	clear(r.requested)
	return names
}

// schedule gives a turn to every Proxy of the entry that has none.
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

// wake wakes those whose turn it is, the longest due first, as many as one tick may.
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
