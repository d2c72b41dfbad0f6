package operator

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/budgets"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/eviction"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/expiry"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/pool"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/providerhealth"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/sites"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/freshness"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/leaderlabel"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/preflight"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/eventlimit"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing/export"
)

// stopTimeout bounds a graceful shutdown. Running reconciles, probes and requests end within it.
const stopTimeout = 25 * time.Second

// operate wires everything together and runs until ctx ends.
func operate(ctx context.Context, o *Options, spans *export.Counts) error {
	// The configuration is read before any connection is made, so that its errors are reported
	// first.
	file, err := readProviders(o.providersConfig, registry.Types(o.factories()))
	if err != nil {
		return err
	}

	cfg, err := ctrl.GetConfig()
	if err != nil {
		// client-go's error for a missing kubeconfig recommends an environment variable that the
		// operator does not read, so replace it.
		if clientcmd.IsEmptyConfig(err) {
			err = errors.New("no kubeconfig was found")
		}
		return fmt.Errorf("finding the cluster: %w; set KUBECONFIG or run the operator in a Pod, or use `epx up` to run without a cluster", err)
	}

	// Trace each request to the API server as a child of the reconcile or other operation that
	// makes it. Watches and the election have no spans.
	cfg.Wrap(tracing.Transport)
	cfg.Wrap(freshness.Transport)
	a := &app{
		o: o, leadership: soleReplica{}, clock: clock.RealClock{}, store: fleet.NewStore(),
		certificates: map[string]metrics.Certificate{}, spans: spans,
	}
	a.serverClock = serverclock.New(a.clock, a.clock)
	cfg.Wrap(a.serverClock.Transport)
	if a.mgr, err = newManager(cfg, o, &a.caches); err != nil {
		return err
	}
	if a.files, err = a.loadFiles(); err != nil {
		return err
	}

	first, err := awaitAPIServer(ctx, a.mgr, o)
	if err != nil {
		if ctx.Err() != nil {
			return nil //nolint:nilerr // the operator was told to stop while it waited
		}
		return err
	}

	// The manager runs no election of its own, so it closes this channel once it has started.
	started := a.mgr.Elected()
	if err := a.join(first); err != nil {
		return err
	}
	if err := a.assemble(ctx, file); err != nil {
		return err
	}

	ctrl.LoggerFrom(ctx).Info("starting", "version", version.Text(), "installation",
		a.owner.Installation, "cluster", a.owner.Cluster, "providers", a.providers.Names())
	return errors.Join(a.run(ctx, started), a.providers.Close())
}

// join sets the identity with which this installation labels its instances, and prepares the leader
// election if that is enabled.
func (a *app) join(first firstContact) (err error) {
	if a.owner, err = owner(first.system, a.o); err != nil {
		return err
	}

	if a.o.leaderElect {
		elector, err := newElector(a.mgr, a.o, &a.caches, first.afterOutage)
		if err != nil {
			return fmt.Errorf("preparing the election: %w", err)
		}
		a.leadership = elector
		a.mgr = electedManager{Manager: a.mgr, elector: elector, synced: func() <-chan struct{} { return a.synced }}
	}
	return recordInstallation(a.o, a.owner)
}

func newManager(cfg *rest.Config, o *Options, informers *caches) (ctrl.Manager, error) {
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return nil, err
	}

	opts := ctrl.Options{
		Scheme: scheme,
		// The operator serves metrics and probes with its own servers, so that unauthenticated
		// clients cannot use up the connection limits and lock other clients out.
		Metrics:                 metricsserver.Options{BindAddress: "0"},
		HealthProbeBindAddress:  "0",
		PprofBindAddress:        o.pprofAddress,
		GracefulShutdownTimeout: new(stopTimeout),
		// The manager's client never caches Secrets: those with the operator's labels have caches
		// of their own.
		Client: client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{&corev1.Secret{}}}},
	}

	// The controllers wait for their caches without a timeout, because exiting would only add the
	// kubelet's restart backoff to the wait.
	opts.Controller.CacheSyncTimeout = math.MaxInt64
	opts.Cache.DefaultTransform = fleet.Compact()
	opts.Cache.NewInformer = informers.NewInformer
	if o.namespace != "" {
		opts.Cache.DefaultNamespaces = map[string]cache.Config{o.namespace: {}}
	}
	return ctrl.NewManager(cfg, opts)
}

// app holds the state that the operator's components share.
type app struct {
	o          *Options
	mgr        ctrl.Manager
	leadership Leadership
	caches     caches
	files      files
	owner      provider.Owner
	clock      clock.RealClock
	store      *fleet.Store
	core       *Core
	pools      *pool.Reconciler
	providers  *registry.Registry
	// serverClock follows the API server's clock.
	serverClock *serverclock.Clock
	// events records the Events of all components, which therefore share its limits.
	events *rejection.Recorder
	// certificates holds the certificates that are reloaded from files, keyed by their use, such as
	// "metrics".
	certificates map[string]metrics.Certificate
	spans        *export.Counts
	// synced is closed once the Proxies and their Secrets have been read. assemble sets it.
	synced <-chan struct{}
	// paced notifies the Site controller that a gateway has asked for turns, which are permissions
	// to send requests to a rate-limited site.
	paced sites.Signal
}

func (a *app) assemble(ctx context.Context, file providersFile) error {
	// The Core, which manages the fleet, can be built only after the metrics and the providers.
	// Their callbacks refer to a.core, but are not called before the Core runs.
	m, err := metrics.New(ctrlmetrics.Registry, a.store, func() lease.Stats { return a.core.Ledger.Stats() })
	if err != nil {
		return err
	}

	a.events = rejection.NewRecorder(eventlimit.New(a.mgr.GetEventRecorder("egress-proxies-operator"),
		eventlimit.Options{Clock: a.clock, Metrics: m}), a.clock)
	var refresh func()
	if err := a.buildProviders(ctx, &file, m, &refresh); err != nil {
		return err
	}
	if a.synced, err = a.addCore(ctx, m); err != nil {
		return err
	}

	reloading, err := a.reloader(file, m)
	if err != nil {
		return err
	}

	monitor, err := a.monitor(reloading.Reloader)
	if err != nil {
		return err
	}

	reloading.refresh, refresh = monitor.Refresh, monitor.Refresh
	if err := a.serveAPI(m, monitor); err != nil {
		return err
	}
	if err := errors.Join(a.serveMetrics(ctx, m.Handler(ctrlmetrics.Registry)),
		a.serveProbes(ctx, a.synced)); err != nil {
		return err
	}

	runnables := []manager.Runnable{fenced(a.leadership, monitor), reloading, a.clockMonitor()}
	if o := a.o; o.podName != "" {
		runnables = append(runnables, &leaderlabel.Labeler{
			Reader: a.mgr.GetAPIReader(), Writer: a.mgr.GetClient(),
			Namespace: podNamespace(o, namespaceFile), Pod: o.podName, ID: o.leaderID, Clock: a.clock,
			Leading: a.leadership.InTerm,
		})
	}
	return add(a.mgr, runnables...)
}

// addCore builds the Core, the components that manage the fleet, with the cluster's clients, and
// registers it with the manager. The returned channel is closed once the Proxies and their Secrets
// have been read.
func (a *app) addCore(ctx context.Context, m *metrics.Metrics) (synced <-chan struct{}, err error) {
	cloudInit, err := a.secrets(v1alpha1.LabelCloudInit)
	if err != nil {
		return nil, err
	}

	auth, err := a.secrets(v1alpha1.LabelProxyAuth)
	if err != nil {
		return nil, err
	}

	guard := overlap.NewGuard(a.clock, a.mgr.GetLogger().WithName("overlap"), a.o.namespace != "")
	a.core, err = NewCore(a.o, Environment{
		Client: a.mgr.GetClient(), Live: a.mgr.GetAPIReader(), CloudInit: cloudInit, Auth: auth,
		Store: a.store, Providers: a.providers, Owner: a.owner, Clock: a.clock, Events: a.events,
		Metrics: m, Log: a.mgr.GetLogger(), Leadership: a.leadership, WatchesBudgets: true,
		ServerClock:  a.serverClock,
		FleetIsStale: a.caches.fleetIsStale, SecretsAreStale: a.caches.secretsAreStale, Overlap: guard,
	})
	if err != nil {
		return nil, err
	}
	if synced, err = a.core.AddTo(ctx, a.mgr, cloudInit, auth); err != nil {
		return nil, err
	}

	sweeper := &expiry.Sweeper{
		Client: a.mgr.GetClient(), Events: a.events, Clock: a.clock, ServerClock: a.serverClock,
		Log: a.mgr.GetLogger().WithName("expiry"),
	}
	evictions := &eviction.Limiter{
		Fleet: a.store, Providers: a.providers.All, Leading: a.managesInstances, Clock: a.clock,
		Log: a.mgr.GetLogger().WithName("eviction"),
	}
	if err := add(a.mgr, fenced(a.leadership, sweeper), fenced(a.leadership, evictions)); err != nil {
		return nil, err
	}

	spending := &budgets.Controller{
		Manager: a.mgr, Namespace: a.o.namespace, Book: &a.core.Budgets,
		Keeper: a.core.Keeper, Fleet: a.store, Synced: synced,
		Events: a.events, Clock: a.clock, Leading: a.leadership.MayAct, Informers: &a.caches, Overlap: guard,
	}
	a.paced = sites.NewSignal()
	err = add(a.mgr, &sites.Controller{
		Manager: a.mgr, Namespace: a.o.namespace, Holder: &a.core.Sites,
		Pace: &a.core.Pace, Paced: a.paced, Events: a.events, Clock: a.clock,
		Leading: a.leadership.MayAct, Informers: &a.caches, Overlap: guard,
		AllowTenantTrust: a.o.inspection.allowTenantTrust,
	}, spending, spending.ExitWriter())
	if err != nil {
		return nil, err
	}

	a.pools = &pool.Reconciler{
		ProvisioningTimeout: a.o.provisioningTimeout,
		CooldownWindow:      a.o.cooldownWindow,
		Installation:        a.owner.Installation,
		Ledger:              a.core.Ledger, Events: a.events, Metrics: m, Clock: a.clock, HasProvider: a.managed, Overlap: guard,
		Leading:    func() bool { return a.managesInstances() && a.core.Ledger.Ready() },
		WithinTerm: a.leadership.WithinTerm, ServerClock: a.serverClock,
	}

	return synced, a.pools.SetupWithManager(ctx, a.mgr, pool.Watch{
		Namespace: a.o.namespace, Waker: &a.core.Pools, Synced: synced, Informers: &a.caches,
	})
}

// managesInstances reports whether this replica may change instances now. It does not block.
func (a *app) managesInstances() bool {
	return isClosed(a.mgr.Elected()) && isClosed(a.synced) && a.leadership.MayAct() && !a.caches.fleetIsStale()
}

// serveAPI registers the HTTP API, the reloaders of its principals, and the gauges that read from
// both.
func (a *app) serveAPI(m *metrics.Metrics, monitor *providerhealth.Monitor) error {
	o, principals := a.o, a.files.principals
	external, err := o.externalNetworks()
	if err != nil {
		return err
	}

	api, err := a.core.API(server.Options{
		Inspection: a.files.inspection,
		Gateway: server.GatewayOptions{
			Token:         o.gatewayToken,
			PreviousToken: o.previousToken,
			URL:           o.gatewayURL,
			ExternalAllow: external,
		},
		OnPace:     a.paced.Notify,
		Unreadable: a.caches.unreadable,
		Cluster:    &server.Cluster{Pools: a.pools.Pools, Providers: monitor.Health, RejectedWrites: a.events.Current},
		ClockLead:  a.serverClock.ExcessiveLead,
		Providers:  &preflight.Runner{Lookup: a.providers.Lookup},
		Token:      o.discoveryToken, Tokens: principals.tokens(), RequireAuth: o.requireAuth,
		Metrics: m, Log: a.mgr.GetLogger().WithName("discovery"),
		TTL: o.defaultLeaseTTL, MaxTTL: o.maxLeaseTTL, Prefer: lease.Prefer(o.leasePrefer),
		MaxConnections: o.maxConnections,
	})
	if err != nil {
		return err
	}

	if secure := a.files.gatewayTLS; secure != nil {
		if err := a.mgr.Add(api.Listener(o.inspection.apiAddress, secure)); err != nil {
			return err
		}
	}

	if err := a.addPrincipals(principals); err != nil {
		return err
	}
	discovery := api.Listener(o.discoveryAddress, a.files.discoveryTLS)
	return errors.Join(a.gauges(a.core.Health, api, discovery, principals), a.mgr.Add(discovery))
}

// secrets returns a cache of the Secrets that carry the label, and of nothing else.
func (a *app) secrets(label string) (cache.Cache, error) {
	opts := cache.Options{
		HTTPClient: a.mgr.GetHTTPClient(), Scheme: a.mgr.GetScheme(), Mapper: a.mgr.GetRESTMapper(),
		DefaultTransform: fleet.Compact(), NewInformer: a.caches.NewInformer,
		ByObject: map[client.Object]cache.ByObject{
			&corev1.Secret{}: {Label: labels.SelectorFromSet(labels.Set{label: v1alpha1.LabelValueTrue})},
		},
	}
	if a.o.namespace != "" {
		opts.DefaultNamespaces = map[string]cache.Config{a.o.namespace: {}}
	}
	return cache.New(a.mgr.GetConfig(), opts)
}
