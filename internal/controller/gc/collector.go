package gc

import (
	"context"
	"fmt"
	"sync"

	"go.opentelemetry.io/otel/trace"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/stagger"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// Collector finds and deletes orphans.
type Collector struct {
	o Options

	mu     sync.Mutex // serializes sweeps
	memory map[string]*memory
}

// New returns a collector that does nothing until it is started. It returns an error if o is invalid.
func New(o Options) (*Collector, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("orphan collector: %w", err)
	}
	return &Collector{o: o, memory: map[string]*memory{}}, nil
}

// NeedLeaderElection lets only the leader delete.
func (c *Collector) NeedLeaderElection() bool { return true }

// String names the collector in logs.
func (c *Collector) String() string { return fmt.Sprintf("orphan collector every %s", c.o.Interval) }

// Start runs a sweep one interval after it is called, and again one interval after the end of each
// sweep. It blocks until ctx ends and any running sweep has returned. It always returns nil.
func (c *Collector) Start(ctx context.Context) error {
	log := ctrl.LoggerFrom(ctx).WithName("gc")
	ctx = ctrl.LoggerInto(ctx, log)
	if c.restricted() {
		log.Info("WARNING: orphans are not collected: the operator is restricted to a namespace and --gc-allow-namespaced is not set",
			"restrictedTo", c.o.Namespace)
		<-ctx.Done()
		return nil
	}

	timer := c.o.Clock.NewTimer(c.o.Interval)
	defer timer.Stop()

	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C():
			if c.o.Paused == nil || !c.o.Paused() {
				c.Sweep(ctx)
			}
			timer.Reset(c.o.Interval)
		}
	}
}

// restricted reports whether the collector must not collect at all.
func (c *Collector) restricted() bool { return c.o.Namespace != "" && !c.o.AllowNamespaced }

// Sweep lists the instances of every provider once and deletes the orphans. It blocks for at most
// Options.Interval, and leaves any remaining work to the next sweep. Concurrent calls run one after
// the other.
func (c *Collector) Sweep(ctx context.Context) Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.restricted() {
		return Report{Skipped: SkipRestricted}
	}
	ctx, span := tracing.StartSpan(ctx, "gc.sweep", trace.WithNewRoot())
	defer span.End()
	caller, began := ctx, c.o.Clock.Now()
	ctx, cancel := context.WithTimeout(caller, c.o.Interval)
	defer cancel()
	handles := c.o.Providers.All()
	c.keep(handles)

	// List the instances before the Proxies. In the other order, the instance of a Proxy created in
	// between would look like an orphan.
	listings := c.list(ctx, handles)
	live, err := c.liveUIDs(ctx)
	if err != nil {
		return c.skip(caller, err)
	}
	now := c.o.Clock.Now()

	report := Report{Providers: make([]ProviderReport, len(handles))}
	each(handles, func(i int, h registry.Handle) {
		report.Providers[i] = c.collect(ctx, h, listings[i], live, now)
	})
	ended := c.o.Clock.Now()
	c.o.Metrics.Swept(ended, ended.Sub(began))
	return report
}

// skip ends a sweep in which the Proxies could not be listed. If the caller's ctx has ended, this
// does not count as a failure.
func (c *Collector) skip(ctx context.Context, err error) Report {
	for _, m := range c.memory {
		m.dead = nil // an orphan must be seen in two consecutive sweeps, so start over
	}
	if ctx.Err() != nil {
		return Report{Skipped: SkipStopped}
	}

	ctrl.LoggerFrom(ctx).Info("garbage collection was skipped because the Proxies could not be listed",
		"error", err.Error())
	c.o.Metrics.CollectionFailed("", OpProxies)
	return Report{Skipped: SkipProxies}
}

// keep creates the per-provider state for new providers, and drops the state of removed providers.
func (c *Collector) keep(handles []registry.Handle) {
	configured := set[string]{}
	for _, h := range handles {
		configured.add(h.Name)
		if c.memory[h.Name] == nil {
			c.memory[h.Name] = &memory{}
		}
	}

	for name := range c.memory {
		if !configured.has(name) {
			delete(c.memory, name)
			c.o.Metrics.ProviderGone(name)
		}
	}
}

// listing is the result of one provider's list call.
type listing struct {
	provider.Listing
	err error
}

// list lists the instances of all providers concurrently, with staggered starts, so that a slow
// provider delays the others only briefly.
func (c *Collector) list(ctx context.Context, handles []registry.Handle) []listing {
	answers := make([]listing, len(handles))
	line := stagger.New()
	each(handles, func(i int, h registry.Handle) {
		defer line.Wait(ctx)()
		ctx, cancel := context.WithTimeout(ctx, c.o.CallTimeout)
		defer cancel()
		answers[i].Listing, answers[i].err = h.Provider.ListByTag(provider.WithRoutine(ctx, provider.RoutineSweep))
	})
	return answers
}

// each runs f for every provider at the same time and waits for all.
func each(handles []registry.Handle, f func(i int, h registry.Handle)) {
	var all sync.WaitGroup
	defer all.Wait()
	for i, h := range handles {
		all.Go(func() { f(i, h) })
	}
}
