package health

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Engine probes the fleet and owns its verdicts. It is a Runnable of the manager, for the leader only.
type Engine struct {
	opts Options
	// base is the origin of all scheduling times.
	base time.Time
	// wake ends the sleep of the scheduling loop early.
	wake  chan struct{}
	tasks sync.WaitGroup
	// syncedAt is nil until the initial state of the fleet has been loaded.
	syncedAt atomic.Pointer[time.Time]

	mu      sync.Mutex
	started bool
	states  map[types.NamespacedName]*state
	due     [poolCount]*queue
	lapses  *queue
	workers *workerPools
	// causes tracks shared outages. It has an entry for each combination of probe URL and interval
	// that has a probe result.
	causes  map[causeKey]*cause
	control *controlCheck
	// suspensions are the Proxies that are not probed because their credentials are missing.
	suspensions suspensions
	lists       lists
	awaited     awaited
	// blocked says for each worker pool whether due probes are waiting for a slot.
	blocked [poolCount]bool
	// nextWake is when the scheduling loop wakes up next.
	nextWake time.Duration
}

// New returns an engine that does nothing until Start.
func New(o Options) (*Engine, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}

	e := &Engine{
		opts:    o,
		base:    o.Clock.Now(),
		wake:    make(chan struct{}, 1),
		states:  map[types.NamespacedName]*state{},
		causes:  map[causeKey]*cause{},
		workers: newWorkerPools(o.Workers, o.SlowWorkers),

		suspensions: suspensions{},
		lists:       lists{},
		awaited:     awaited{byText: map[string]*awaitedFilter{}},
	}

	for pool := range e.due {
		e.due[pool] = &queue{current: func(q entry) bool { return q.at == q.st.next }}
	}
	e.control = newControlCheck(o.JudgeURL, o.Fetch)
	e.lapses = &queue{current: func(q entry) bool { return q.st.judge.seeded && q.at == q.st.lapseAt }}
	return e, nil
}

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (e *Engine) NeedLeaderElection() bool { return true }

// Start probes until ctx ends. Running probes are then cancelled and their results are dropped.
// Start returns when the last probe has ended, and can be called only once.
func (e *Engine) Start(ctx context.Context) error {
	e.mu.Lock()
	again := e.started
	e.started = true
	e.mu.Unlock()
	if again {
		return errors.New("health engine: started twice")
	}
	defer e.tasks.Wait()
	w := e.opts.Store.Watch()
	defer e.opts.Store.Stop(w)
	e.takeIn(w.Take(), true)

	if e.opts.JudgeURL != "" {
		e.tasks.Go(func() { e.pollControlURL(ctx) })
	}
	timer := e.opts.Clock.NewTimer(e.startDueProbes(ctx))
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C():
		case <-e.wake:
		case <-w.Ready():
			e.takeIn(w.Take(), false)
		}
		timer.Reset(e.startDueProbes(ctx))
	}
}

// Synced reports whether the verdicts from the Proxies' statuses have been loaded into the store.
// It does not block.
func (e *Engine) Synced() bool { return e.syncedAt.Load() != nil }

// SyncedAt returns when Synced became true, or the zero time. It does not block.
func (e *Engine) SyncedAt() time.Time {
	if at := e.syncedAt.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Verdict returns the verdict for the Proxy under key. It returns false until Synced is true,
// because until then the status has the latest verdict. A Proxy that is not being probed gets
// NotProbed with an empty subject. Callers must compare the subject with their own. While
// credentials are being rotated, the subject has the new credentials, and StandIn names the old
// ones with which the verdict was reached.
func (e *Engine) Verdict(key types.NamespacedName) (fleet.Verdict, bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if !e.Synced() {
		return fleet.Verdict{}, false
	}

	if st := e.states[key]; st != nil {
		v := st.judge.verdict
		if st.proxy.Next != nil {
			v.Subject, v.StandIn = st.subject(), v.Subject.CredentialRevision
		}
		return v, true
	}
	return fleet.Verdict{Reason: v1alpha1.ReasonNotProbed, Message: messageNotProbed}, true
}

// AwaitsProbe reports whether the verdict about the Proxy under key was reached with an earlier
// health check than probe. OnTransition is called when that is no longer so.
func (e *Engine) AwaitsProbe(key types.NamespacedName, probe v1alpha1.Probe) bool {
	e.mu.Lock()
	defer e.mu.Unlock()

	st := e.states[key]
	if st == nil {
		return false
	}

	// The snapshot's CA bundle can include a site CA that the spec's bundle lacks, so the bundles
	// are left out of the comparison.
	probe.CABundle = st.proxy.Probe.CABundle
	return st.targetChanged || !sameProbeTarget(st.proxy.Probe, probe)
}

// now returns the time since the engine was created.
func (e *Engine) now() time.Duration { return e.opts.Clock.Since(e.base) }

func (e *Engine) rulesFor(p *fleet.Proxy) rules {
	return rules{
		successThreshold: max(p.Probe.SuccessThreshold, 1),
		failureThreshold: max(p.Probe.FailureThreshold, 1),
		minReport:        e.opts.MinReportInterval,
	}
}

// rulesIn returns the rules for judging the next probe result of st. They depend on the failures of
// other proxies.
func (e *Engine) rulesIn(st *state) rules {
	by := e.rulesFor(st.proxy)
	if c := st.cause; c != nil {
		by.held, by.confirmed = c.held, c.confirmed
	}
	if st.judge.exhausted() {
		by.successThreshold = 1
	}
	by.held = by.held || st.traffic.awaitsReport()
	return by
}

// publish stores the verdict of st, and reports whether the reconciler must be notified. The caller
// holds e.mu, so that the store never has an older verdict than the engine.
func (e *Engine) publish(st *state) bool {
	// The store rejects the verdict if the proxy's instance, endpoint or credentials have just
	// changed. The store's watch will deliver that change to the engine.
	return e.opts.Store.SetVerdict(st.proxy.Key, st.judge.verdict)
}

func (e *Engine) tell(keys []types.NamespacedName) {
	for _, key := range keys {
		e.opts.OnTransition(key)
	}
}
