package providerhealth

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// patience is how long the monitor waits during shutdown for canceled Checkers to return.
const patience = 2 * time.Second

// Monitor checks the health of all configured providers and publishes the results.
type Monitor struct {
	o       Options
	flights flights
	answers chan answer
	refresh chan struct{}
	all     sync.WaitGroup // running checks
	// shown is what Health returns.
	shown atomic.Pointer[[]v1alpha1.ProviderHealth]

	// Only the goroutine that runs Start uses the following fields.
	entries map[string]*entry
	objects objects
	singles int // how many more Events about individual backends this round may publish
}

// New returns a monitor that does nothing until it is started. It returns an error if o is invalid.
func New(o Options) (*Monitor, error) {
	if err := o.complete(); err != nil {
		return nil, fmt.Errorf("provider health: %w", err)
	}
	return &Monitor{
		o: o, flights: flights{running: map[string]map[clientKey]*flight{}},
		answers: make(chan answer), refresh: make(chan struct{}, 1),
		entries: map[string]*entry{},
	}, nil
}

// NeedLeaderElection returns true, so that only the leader checks the backends.
func (m *Monitor) NeedLeaderElection() bool { return true }

// String names the monitor in logs.
func (m *Monitor) String() string { return fmt.Sprintf("provider health every %s", m.o.Interval) }

// Refresh requests an immediate round of checks after a configuration change. It does not block,
// and calls that arrive before the round begins are coalesced. A provider whose current
// configuration is already being checked is not checked twice.
func (m *Monitor) Refresh() {
	select {
	case m.refresh <- struct{}{}:
	default:
	}
}

// Start runs a round of checks immediately, at every interval and after each Refresh. Calls must
// not overlap. It blocks until ctx ends and the checks have returned, but waits at most 2 s for a
// Checker that ignores its context. It always returns nil.
func (m *Monitor) Start(ctx context.Context) error {
	ctx = ctrl.LoggerInto(ctx, ctrl.LoggerFrom(ctx).WithName("providerhealth"))
	tick := m.o.Clock.NewTicker(m.o.Interval)
	defer tick.Stop()
	defer m.leave()

	for m.begin(ctx); ; {
		m.show()
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C():
			m.begin(ctx)
		case <-m.refresh:
			m.begin(ctx)
		case a := <-m.answers:
			m.settle(ctx, a)
		}
	}
}

// Health returns the state of each provider, sorted by name, also if its ProviderHealth cannot be
// written. The result must not be changed. It does not block.
func (m *Monitor) Health() []v1alpha1.ProviderHealth {
	if shown := m.shown.Load(); shown != nil {
		return *shown
	}
	return nil
}

// show updates the result of Health. It waits for the first check of every provider, because a
// missing one would look as if it had been removed.
func (m *Monitor) show() {
	var all []v1alpha1.ProviderHealth
	for _, h := range m.o.Providers.All() {
		e := m.entries[h.Name]
		if e == nil {
			return
		}

		health := v1alpha1.ProviderHealth{Status: e.status(m.problem(h.Name), m.tooLate(), m.now()),
			Name: h.Name}
		all = append(all, *health.DeepCopy())
	}
	m.shown.Store(&all)
}

func (m *Monitor) leave() {
	gone := make(chan struct{})
	go func() { m.all.Wait(); close(gone) }()
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-gone:
	case <-timer.C:
	}
}

// begin starts a round. It launches the checks, and while they run it lists the ProviderHealth
// objects and updates or deletes stale objects.
func (m *Monitor) begin(ctx context.Context) {
	m.singles = maxSingles
	handles := m.o.Providers.All()
	if ctx.Err() != nil {
		return // shutdown empties the registry, which must not be mistaken for the removal of all providers
	}

	var settled []answer
	for _, h := range handles {
		c, ok := instrument.As[provider.Checker](h.Provider)
		if !ok {
			settled = append(settled, answer{handle: h, unsupported: true})
			continue
		}

		switch b, started, late := m.flights.start(h, func() func([]provider.TargetStatus) { return m.o.OnCheck(h) }); {
		case started:
			m.all.Go(func() { m.check(ctx, h, b, c) })
		case late:
			settled = append(settled, answer{handle: h, check: b, late: true})
		}
	}

	m.look(ctx)
	m.forget(ctx, handles)
	for _, a := range settled {
		m.settle(ctx, a)
	}

	for _, h := range handles { // sorted, so that Events come in the same order each time
		if e := m.entries[h.Name]; e != nil && m.outdated(e) {
			m.publish(ctx, e)
		}
	}
}

// settle handles the result of a check: it updates the metrics, calls the callbacks and publishes
// the status.
func (m *Monitor) settle(ctx context.Context, a answer) {
	if ctx.Err() != nil {
		return // the shutdown may be why the check failed
	}

	h := a.handle
	if now, ok := m.o.Providers.Lookup(h.Name); !ok || now.Revision != h.Revision {
		ctrl.LoggerFrom(ctx).V(1).Info("discarding a check result because the provider's configuration changed",
			"provider", h.Name)
		return
	}

	e := m.entries[h.Name]
	if e == nil {
		e = &entry{}
		m.entries[h.Name] = e
	}

	if !a.unsupported && a.check.number < e.ended.check.number {
		return // the result of a later check has already been recorded
	}

	m.recall(ctx, e, h.Name)
	statuses := a.statuses
	switch {
	case a.late:
		statuses = e.failed(provider.CheckTimeout, m.tooLate(), m.o.Timeout)
	case a.panicked:
		statuses = e.failed(reasonPanicked, panicText, 0)
	}

	m.count(e, h.Name, statuses)
	e.take(a, statuses, m.now())
	if len(statuses) > 0 {
		m.o.OnChecked(h, statuses)
		if a.check.done != nil {
			a.check.done(statuses)
		}
	}
	m.publish(ctx, e)
}

// count records the status of each backend in the metrics, and removes the metrics of backends that
// are no longer reported.
func (m *Monitor) count(e *entry, name string, statuses []provider.TargetStatus) {
	now, there := m.o.Clock.Now(), map[string]bool{}
	for _, s := range statuses {
		there[s.Target] = true
		m.o.Metrics.TargetChecked(name, s.Target, s.Ready, s.Latency, now)
	}

	for _, t := range e.targets {
		if !there[t.Target] {
			m.o.Metrics.TargetGone(name, t.Target)
		}
	}
}

// forget drops the state, metrics and ProviderHealth objects of providers that are no longer configured.
func (m *Monitor) forget(ctx context.Context, handles []registry.Handle) {
	configured := make(map[string]bool, len(handles))
	for _, h := range handles {
		configured[h.Name] = true
	}

	for name := range m.entries {
		if !configured[name] {
			m.o.Metrics.ProviderGone(name)
			delete(m.entries, name)
		}
	}
	m.sweep(ctx, configured)
}

// now returns the current time in UTC, truncated to seconds like the timestamps in Kubernetes objects.
func (m *Monitor) now() time.Time { return m.o.Clock.Now().UTC().Truncate(time.Second) }

func (m *Monitor) tooLate() string {
	return fmt.Sprintf("the check did not return within %s", m.o.Timeout)
}
