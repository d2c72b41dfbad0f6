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

	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/gc"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/observe"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/pool"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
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

// Environment is what the core depends on. The operator passes a cluster and real backends; test suites pass simulations.
type Environment struct {
	// Client may read from a cache. Live reads from the API server. CloudInit and Auth read the Secrets with those labels.
	Client                client.Client
	Live, CloudInit, Auth client.Reader

	Store     *fleet.Store
	Providers Providers
	Owner     provider.Owner
	Clock     clock.WithTicker
	Events    events.EventRecorder

	// The remaining fields are optional.

	Metrics Metrics
	Log     logr.Logger
	// Leading reports whether this process may act now. Nil means always.
	Leading func() bool
	// WatchesBudgets says that the caller sets Core.Budgets. Otherwise there are none.
	WatchesBudgets bool
	// Prober and Fetch replace the probes through proxies and the request to --judge-url.
	Prober health.Prober
	Fetch  func(ctx context.Context, url string) error
	// Random replaces the source of jitter. It returns a number in [0, 1) and is called concurrently.
	Random func() float64
	// ProbeRand replaces the source that spreads probes over their interval.
	ProbeRand *rand.Rand
}

// Core is the part of the operator that manages the fleet: everything except servers, the election and configuration reloads.
type Core struct {
	Reconciler *proxy.Reconciler
	Observer   *observe.Observer
	Collector  *gc.Collector
	Engine     *health.Engine
	Ledger     *lease.Ledger
	Requeuer   *proxy.Requeuer
	Triggers   *proxy.Triggers
	Usage      *usage.Store
	Archive    *usage.Archive
	Activity   *usage.Activity
	// Pools asks for the reconcile of a ProxyPool.
	Pools pool.Waker
	// Sites holds the current Sites.
	Sites site.Holder
	// SiteSupport knows which fields of Sites the connected gateways ignore.
	SiteSupport site.Support
	// Pace gives out the turns for paced sites.
	Pace pace.Scheduler
	// Budgets has the Budgets and what they have spent.
	Budgets budget.Book
	// Keeper saves the accounts of Budgets and the usage.
	Keeper *keeper.Keeper

	store   *fleet.Store
	workers int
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
	c = &Core{Triggers: proxy.NewTriggers(), Usage: usage.New(env.Clock), store: env.Store, workers: o.workers}
	if !env.WatchesBudgets {
		c.Budgets.SetBudgets(nil)
	}
	c.Requeuer = proxy.NewRequeuer(proxy.RequeuerOptions{Store: env.Store, Clock: env.Clock, Wake: c.Triggers.Wake, Random: env.Random})
	newStores, err := o.leaseStore.build()
	if err != nil {
		return nil, err
	}
	stores := newStores(env.Owner.Installation)
	c.Activity = usage.NewActivity(env.Clock)
	c.Archive = usage.NewArchive(env.Clock, env.Log.WithName("usage"))
	c.Keeper = keeper.New(keeper.Options{
		Store: stores.usage, Leading: env.Leading, Clock: env.Clock, Log: env.Log.WithName("usage"),
		Parts: []keeper.Part{{Content: &c.Budgets, Every: 2 * time.Second}, {Content: c.Archive, Every: 10 * time.Second}},
	})
	mayGrant := env.Leading
	if o.leaseStore.url != memoryStore {
		// The store is loaded after the fleet, and the engine starts after the fleet too.
		mayGrant = func() bool { return (env.Leading == nil || env.Leading()) && c.Engine.Synced() }
	}
	bans := &banCounter{usage: c.Usage, archive: c.Archive, activity: c.Activity, fleet: env.Store, wakePool: c.Pools.Wake, log: env.Log.WithName("lease")}
	c.Ledger, err = lease.New(lease.Options{
		Store: stores.leases, StoreSecret: env.Owner.Cluster, Log: env.Log.WithName("lease"), MaxLive: o.maxLeases, MaxCooldowns: o.maxCooldowns,
		Fleet: env.Store, Clock: env.Clock, CooldownWindow: o.cooldownWindow, MaxLifetime: o.maxLeaseLife, MayGrant: mayGrant,
		MaxCooldown: o.maxCooldown, StartupHold: o.startupHold, GatewayGrace: o.gatewayGrace(), OnCooldown: bans.observe, OnDemand: c.Pools.Wake,
		Sites: c.Sites.Index,
		// Each waiting request holds a connection, and the other requests need some too.
		MaxWaiting: max(1, o.maxConnections/2),
	})
	if err != nil {
		return nil, err
	}
	c.Engine, err = health.New(health.Options{
		Store: env.Store, Prober: env.Prober, Clock: env.Clock, Rand: env.ProbeRand,
		Workers: o.healthWorkers, Tick: o.healthTick, MinReportInterval: o.minReportInterval, Metrics: env.Metrics,
		Logger: env.Log.WithName("health"), OnTransition: c.Triggers.Wake, OnLatency: c.Triggers.WakeLast,
		JudgeURL: o.judgeURL, Fetch: env.Fetch, Meter: probeMeter{c, env.Clock},
	})
	if err != nil {
		return nil, err
	}
	c.Observer = observe.New(observe.Options{
		Providers: env.Providers, Store: env.Store, Clock: env.Clock, Interval: o.driftPoll, CallTimeout: o.callTimeout,
		Wake: c.Triggers.Wake, Metrics: env.Metrics,
	})
	c.Collector, err = gc.New(gc.Options{
		Providers: env.Providers, Live: env.Live, Clock: env.Clock, Owner: env.Owner,
		Interval: o.gcInterval, MinAge: o.gcMinAge, CallTimeout: o.callTimeout, DryRun: o.gcDryRun,
		Namespace: o.namespace, AllowNamespaced: o.gcAllowNamespaced, Approve: o.gcApprove,
		Metrics: env.Metrics, Events: env.Events,
	})
	if err != nil {
		return nil, err
	}
	c.Reconciler = &proxy.Reconciler{
		Client: env.Client, Live: env.Live, CloudInit: env.CloudInit, Auth: env.Auth,
		Providers: env.Providers, Health: c.Engine, Observations: c.Observer, Fleet: env.Store, Leases: c.Ledger, MaxReplacing: share,
		Events: env.Events, Metrics: env.Metrics, Clock: env.Clock, CallTimeout: o.callTimeout, Random: env.Random,
		AllowTenantTrust: o.inspection.allowTenantTrust,
		Intervals: proxy.Intervals{
			ProvisioningPoll: o.provisioningPoll, DeletionPoll: o.deletionPoll, DriftPoll: o.driftPoll, QuotaRetry: o.quotaRetry,
			Provisioning: o.provisioningTimeout, Drain: o.drainTimeout,
		},
	}
	if o.leaderElect {
		c.Reconciler.Leading = env.Leading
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

// gatewayGrace is how long gateways get to reconnect to a new leader. They try at least once a second.
func (o *Options) gatewayGrace() time.Duration {
	if o.gatewayToken == "" {
		return 0
	}
	return 5 * time.Second
}

// AddTo registers the components and the two Secret caches with mgr. The channel is closed once the fleet has been read.
func (c *Core) AddTo(ctx context.Context, mgr manager.Manager, cloudInit, auth cache.Cache) (synced <-chan struct{}, err error) {
	if err := proxy.AddIndices(ctx, mgr.GetFieldIndexer()); err != nil {
		return nil, err
	}
	feed := fleet.NewFeed(c.store, mgr.GetCache(), auth, proxy.IndexAuthSecret)
	feed.AllowTenantTrust = c.Reconciler.AllowTenantTrust
	synced = feed.Synced()
	first := &headStart{loaded: c.Ledger.Loaded(), over: make(chan struct{})}
	if err := c.Reconciler.SetupWithManager(mgr, proxy.Wakers{CloudInit: cloudInit, Auth: auth, Triggers: c.Triggers, Fleet: c.store, Synced: first.over}, c.workers); err != nil {
		return nil, err
	}
	// The engine adopts the stored verdicts of the Proxies that it finds at its start, so the fleet must be read first.
	return synced, add(mgr, early{cloudInit}, early{auth}, feed, c.Ledger, c.Keeper, c.Collector,
		&after{synced, c.Engine}, &after{synced, first}, &after{first.over, c.Observer}, &after{synced, c.Requeuer},
		&after{synced, &usage.Meter{Archive: c.Archive, Fleet: c.store}})
}

// Decorate wraps a provider in the metrics, tracing and circuit breaker that every configured provider gets.
func Decorate(name string, p provider.Provider, c clock.PassiveClock, r instrument.RequestRecorder, opts ...instrument.GuardOption) provider.Provider {
	// The breaker is outermost, so a call that it rejects is neither counted nor traced. The span encloses the metrics.
	return instrument.WithGuard(instrument.WithTracing(instrument.WithMetrics(p, name, c, r), name), name, c, opts...)
}
