package operator

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/internal/controller/gc"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/observe"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/pool"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet/informers"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// Providers are the configured providers.
type Providers interface {
	proxy.Providers
	observe.Providers
}

// Metrics records what the components of the core do.
type Metrics interface {
	proxy.Recorder
	health.Recorder
	observe.Recorder
	gc.Recorder
}

// Environment is what the Core, which manages the fleet, depends on. The operator passes a cluster
// and real backends; test suites pass simulations.
type Environment struct {
	// Client may read from a cache.
	Client client.Client
	// Live reads directly from the API server.
	Live client.Reader
	// CloudInit reads the Secrets that have the cloud-init label.
	CloudInit client.Reader
	// Auth reads the Secrets that have the label for proxy credentials.
	Auth client.Reader

	Store     *fleet.Store
	Providers Providers
	Owner     provider.Owner
	Clock     clock.WithTicker
	Events    events.EventRecorder

	// The remaining fields are optional.

	Metrics Metrics
	Log     logr.Logger
	// ServerClock converts the API server's timestamps to Clock.
	ServerClock *serverclock.Clock
	// Leadership says what this replica may do. It is nil if there is no leader election.
	Leadership Leadership
	// FleetIsStale reports whether the cached Proxies or pools may be out of date, as in
	// proxy.Reconciler.
	FleetIsStale func() bool
	// SecretsAreStale reports whether the cached Secrets may be out of date, as in
	// proxy.Reconciler.
	SecretsAreStale func() bool
	// Overlap detects that another installation of the operator also writes a Proxy's status, and
	// says when to leave that Proxy to it.
	Overlap *overlap.Guard
	// WatchesBudgets says that the caller supplies the Budgets through Core.Budgets. Otherwise the
	// core runs without any Budget.
	WatchesBudgets bool
	// Prober, if set, replaces the component that sends health probes through the proxies.
	Prober health.Prober
	// Fetch, if set, replaces the direct request to the control URL (--judge-url), which is made
	// when many proxies fail their probes.
	Fetch func(ctx context.Context, url string) error
	// Random replaces the source of jitter. It returns a number in [0, 1) and is called concurrently.
	Random func() float64
	// ProbeRand, if set, replaces the random source that spreads health probes over their interval.
	ProbeRand *rand.Rand
}

// Core is the part of the operator that manages the fleet: everything except servers, the election
// and configuration reloads.
type Core struct {
	*engine.Engine
	Reconciler *proxy.Reconciler
	Observer   *observe.Observer
	Collector  *gc.Collector
	Requeuer   *proxy.Requeuer
	Triggers   *proxy.Triggers
	// Pools triggers the reconcile of a ProxyPool.
	Pools pool.Waker

	leadership Leadership
	workers    int
}

// NewCore builds the components and connects them. It starts nothing and makes no request.
func NewCore(o *Options, env Environment) (c *Core, err error) {
	share, err := proxy.ParseShare(o.maxReplacing)
	if err != nil {
		return nil, fmt.Errorf("--max-replacing: %w", err)
	}

	if env.Prober == nil {
		if env.Prober, err = o.prober(); err != nil {
			return nil, err
		}
	}

	if env.Leadership == nil {
		env.Leadership = soleReplica{}
	}
	c = &Core{Triggers: proxy.NewTriggers(), leadership: env.Leadership, workers: o.workers}
	c.Requeuer = proxy.NewRequeuer(proxy.RequeuerOptions{
		Store:  env.Store,
		Clock:  env.Clock,
		Wake:   c.Triggers.Wake,
		Random: env.Random,
	})

	newStores, err := o.leaseStore.build()
	if err != nil {
		return nil, err
	}

	stores := newStores(env.Owner.Installation)
	c.Engine, err = engine.New(engine.Options{
		Fleet: env.Store, Clock: env.Clock, Log: env.Log, UsageStore: stores.usage,
		Leading: env.Leadership.Serves, InTerm: env.Leadership.InTerm, CutOffSince: env.Leadership.CutOffSince,
		Lease: lease.Options{
			Store: stores.leases, SharedStore: stores.shared, StoreSecret: env.Owner.Cluster,
			MaxLive: o.maxLeases, MaxCooldowns: o.maxCooldowns,
			CooldownWindow: o.cooldownWindow, MaxLifetime: o.maxLeaseLife,
			MaxCooldown: o.maxCooldown, StartupHold: o.startupHold,
			GatewayGrace: o.gatewayGrace(), OnDemand: c.Pools.Wake,
			// Each request that waits for a proxy lease holds a connection, so leave half of the
			// connections for other requests.
			MaxWaiting: max(1, o.maxConnections/2),
		},
		Health: health.Options{
			Prober: env.Prober, Rand: env.ProbeRand, Workers: o.healthWorkers,
			Tick: o.healthTick, MinReportInterval: o.minReportInterval, ProvisioningTimeout: o.provisioningTimeout,
			Metrics: env.Metrics, OnTransition: c.Triggers.Wake,
			OnLatency: c.Triggers.WakeLast, JudgeURL: o.judgeURL, Fetch: env.Fetch,
		},
	})
	if err != nil {
		return nil, err
	}

	if !env.WatchesBudgets {
		c.Budgets.SetBudgets(nil)
	}
	c.Observer = observe.New(observe.Options{
		Providers: env.Providers, Store: env.Store, Clock: env.Clock, Interval: o.driftPoll, CallTimeout: o.callTimeout,
		Wake: c.Triggers.Wake, Metrics: env.Metrics,
	})

	c.Collector, err = gc.New(gc.Options{
		Providers: env.Providers, Live: env.Live, Clock: env.Clock, Owner: env.Owner,
		Interval: o.gcInterval, MinAge: o.gcMinAge, CallTimeout: o.callTimeout, DryRun: o.gcDryRun,
		Namespace: o.namespace, AllowNamespaced: o.gcAllowNamespaced, Approve: o.gcApprove, Paused: env.FleetIsStale,
		Metrics: env.Metrics, Events: env.Events,
	})
	if err != nil {
		return nil, err
	}

	c.Reconciler = &proxy.Reconciler{
		Client: env.Client, Live: env.Live, CloudInit: env.CloudInit, Auth: env.Auth,
		Providers: env.Providers, Health: c.Health, AwaitsProbe: c.Health.AwaitsProbe,
		Observations: c.Observer, Fleet: env.Store, Leases: c.Ledger, MaxReplacing: share,
		Events: env.Events, Metrics: env.Metrics, Clock: env.Clock, CallTimeout: o.callTimeout, Random: env.Random,
		ServerClock:      env.ServerClock,
		AllowTenantTrust: o.inspection.allowTenantTrust,
		Installation:     env.Owner.Installation,
		Leading:          env.Leadership.MayAct, WithinTerm: env.Leadership.WithinTerm,
		FleetIsStale: env.FleetIsStale, SecretsAreStale: env.SecretsAreStale, Overlap: env.Overlap,
		Intervals: proxy.Intervals{
			ProvisioningPoll: o.provisioningPoll, DeletionPoll: o.deletionPoll,
			DriftPoll: o.driftPoll, QuotaRetry: o.quotaRetry,
			Provisioning: o.provisioningTimeout, Drain: o.drainTimeout,
		},
	}
	return c, nil
}

func (o *Options) prober() (health.Prober, error) {
	external, err := o.externalNetworks()
	if err != nil {
		return nil, err
	}

	var p health.Prober = health.NewProber(health.ProberOptions{DialPolicy: upstream.RefuseInternal(external)})
	if o.traceProbes {
		p = health.Traced(p)
	}
	return p, nil
}

// gatewayGrace returns how long gateways get to reconnect to a new leader. Gateways try to
// reconnect at least once a second.
func (o *Options) gatewayGrace() time.Duration {
	if o.gatewayToken == "" {
		return 0
	}
	return 5 * time.Second
}

// AddTo registers the components and the two Secret caches with mgr. The channel is closed once the
// fleet has been read.
func (c *Core) AddTo(
	ctx context.Context, mgr manager.Manager, cloudInit, auth cache.Cache,
) (synced <-chan struct{}, err error) {
	if err := proxy.AddIndices(ctx, mgr.GetFieldIndexer()); err != nil {
		return nil, err
	}

	feed := informers.NewFeed(c.Fleet, mgr.GetCache(), auth, proxy.IndexAuthSecret)
	feed.AllowTenantTrust = c.Reconciler.AllowTenantTrust
	synced = feed.Synced()
	first := &headStart{loaded: c.Ledger.Loaded(), over: make(chan struct{})}
	if err := c.Reconciler.SetupWithManager(mgr,
		proxy.Wakers{CloudInit: cloudInit, Auth: auth, Triggers: c.Triggers, Fleet: c.Fleet, Synced: first.over},
		c.workers); err != nil {
		return nil, err
	}

	// The health engine takes its initial state from the health results stored in the Proxies that
	// it finds when it starts, so it must start after all Proxies have been read.
	return synced, add(mgr, early{cloudInit}, early{auth}, &afterSecrets{cloudInit, feed},
		c.Ledger, c.Keeper, fenced(c.leadership, c.Collector),
		&after{synced, c.Health}, &after{synced, first}, &after{first.over, c.Observer}, &after{synced, c.Requeuer},
		&after{synced, c.Meter})
}

// Decorate wraps a provider in the metrics, tracing and circuit breaker that every configured
// provider gets.
func Decorate(
	name string,
	p provider.Provider,
	c clock.PassiveClock,
	r instrument.RequestRecorder,
	opts ...instrument.GuardOption,
) provider.Provider {
	// The circuit breaker is outermost, so a call that it rejects is neither counted nor traced.
	// The tracing wrapper encloses the metrics wrapper.
	return instrument.WithGuard(instrument.WithTracing(instrument.WithMetrics(p, name, c, r), name), name, c, opts...)
}
