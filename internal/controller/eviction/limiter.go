// Package eviction keeps a pool available while its instances are evicted, as in the drain of a node.
//
// All policy is in decide, a pure function from the fleet to the limits of each provider. A limit
// keeps half of the members that are expected to serve, rounded down. Those are the available ones,
// and the ones that were available within recoveryTime. So a limit always allows an eviction once the
// other members have recovered or run out of time, and a pool of one has no limit.
//
// The Limiter hands the result to each provider.EvictionLimiter.
package eviction

import (
	"context"
	"reflect"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

const (
	// interval is how often the limits are computed, which reads only memory.
	interval = time.Second
	// resync is how often unchanged limits are applied again, which repairs changes at the backend.
	// It is also the delay after a failure.
	resync = 30 * time.Second
)

// Limiter keeps the providers' limits on evictions in line with the fleet. All fields are required.
type Limiter struct {
	Fleet *fleet.Store
	// Providers returns the configured providers.
	Providers func() []registry.Handle
	// Leading reports whether this process knows the fleet and may act now. It must not block.
	Leading func() bool
	Clock   clock.WithTicker
	Log     logr.Logger
}

// applied is the outcome of the last call to one provider.
type applied struct {
	revision string
	limits   []provider.EvictionLimit
	at       time.Time
	// failure is the text of the call's error, or "".
	failure string
}

// due reports whether the provider must be called now.
func (a applied) due(revision string, limits []provider.EvictionLimit, now time.Time) bool {
	old := now.Sub(a.at) >= resync
	switch {
	case a.revision != revision:
		return true
	case a.failure != "":
		return old
	}
	return !reflect.DeepEqual(a.limits, limits) || old && len(limits) > 0
}

// Start applies the limits until ctx ends, and then returns nil.
func (l *Limiter) Start(ctx context.Context) error {
	ctx = logr.NewContext(ctx, l.Log)
	tick := l.Clock.NewTicker(interval)
	defer tick.Stop()

	var seen history
	last := map[string]applied{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
		}

		var limits map[string][]provider.EvictionLimit
		for _, h := range l.Providers() {
			// This bypasses the circuit breaker, so that a missing permission stops no other work.
			backend, ok := instrument.As[provider.EvictionLimiter](h.Provider)
			if !ok || !l.Leading() {
				continue
			}

			if limits == nil {
				limits, seen = decide(l.Fleet.Select("", nil), seen, l.Clock.Now())
			}
			if last[h.Name].due(h.Revision, limits[h.Name], l.Clock.Now()) {
				last[h.Name] = l.apply(ctx, h, backend, limits[h.Name], last[h.Name])
			}
		}
	}
}

// apply calls one provider, and logs a failure unless the call before had the same one.
func (l *Limiter) apply(
	ctx context.Context, h registry.Handle, backend provider.EvictionLimiter, limits []provider.EvictionLimit, before applied,
) applied {
	err := backend.LimitEvictions(ctx, limits)
	now := applied{revision: h.Revision, limits: limits, at: l.Clock.Now()}
	if err != nil {
		now.failure = err.Error()
	}

	if err != nil && now.failure != before.failure && ctx.Err() == nil {
		l.Log.Error(err, "the disruption budgets of pools could not be updated, so a drain may evict a whole pool or wait", "provider", h.Name)
	}
	return now
}
