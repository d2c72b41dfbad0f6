package scale

import (
	"context"
	"math/rand/v2"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// The defaults of the operator's flags.
const (
	workers             = 10
	callTimeout         = 30 * time.Second
	skew                = 5 * time.Second
	driftPoll           = time.Minute
	quotaRetry          = 5 * time.Minute
	provisioningTimeout = 15 * time.Minute
	maxReplacing        = "10%"
)

// fleetSize is how many Proxies the fleet has. make test and the race detector, which is ten times
// slower, get a small fleet.
var fleetSize = func() int {
	if tier.All() && !tier.Race {
		return 1000
	}
	return 60
}()

// entry is the name of the one provider.
const entry = "cloud"

var owner = provider.Owner{Installation: "mine", Cluster: "here"}

func TestMain(m *testing.M) {
	if tier.Quick() {
		return // even a small fleet takes too long
	}
	ctrl.SetLogger(logr.Discard())
	os.Exit(m.Run())
}

// setting configures a simulation. The zero value is a cloud that responds within 100 ms, and whose
// instances serve traffic about half a minute after they are requested.
type setting struct {
	backend providertest.BackendOptions
	// latency is the duration of each call to the cloud.
	latency time.Duration
	// rotates means that the provider changes credentials in place.
	rotates bool
	// judge means that the operator has a control URL (--judge-url).
	judge bool
	// absent means that the provider is not configured at first.
	absent bool
	// syncDelay starts the controller and its caches this long before all other parts, which
	// include the feed that fills the fleet.
	syncDelay time.Duration
	// targetOf divides the cloud into backends that can fail separately, such as zones.
	targetOf func(provider.Ref) string
	// provider replaces the simulated cloud with a real provider. serves must then report whether a
	// proxy runs at an address.
	provider func(*world) provider.Provider
	serves   func(host string) bool
}

// world is an operator and everything around it.
type world struct {
	t       *testing.T
	setting setting
	server  *server
	link    *link
	backend *providertest.Backend
	cloud   *cloud
	prober  *prober
	store   *fleet.Store
	events  *eventCounter

	providers *entries
	core      *operator.Core

	parts   []manager.Runnable
	up      context.Context // cancelled when the operator stops
	halt    func()          // stops the operator
	running sync.WaitGroup

	checks []func() // run every simulated second

	lookedAt time.Time
	seen     []providertest.Leftover // the instances at the time lookedAt
}

// simulate runs scenario in a synctest bubble, with a running operator.
func simulate(t *testing.T, s setting, scenario func(*testing.T, *world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, s)
		w.start()
		defer func() { w.halt() }()
		scenario(t, w)
	})
}

// start starts an operator that knows only the persisted state.
func (w *world) start() {
	w.t.Helper()
	w.store = fleet.NewStore()
	w.prober.store = w.store
	w.must(w.assemble())

	ctx, cancel := context.WithCancel(w.t.Context())
	w.up, w.halt = ctx, func() {
		cancel()
		w.running.Wait()
	}

	syncDelay := w.setting.syncDelay
	for _, p := range w.parts {
		w.running.Go(func() {
			switch p.(type) {
			case controller.Controller, cache.Cache:
			default:
				<-time.After(syncDelay)
			}

			if err := p.Start(ctx); err != nil {
				w.t.Errorf("%T: %v", p, err)
			}
		})
	}
}

// restart stops the operator, and starts another one after the time down.
func (w *world) restart(down time.Duration) {
	w.t.Helper()
	w.halt()
	<-time.After(down)
	w.start()
}

func newWorld(t *testing.T, s setting) *world {
	t.Helper()
	if s.latency == 0 {
		s.latency = 100 * time.Millisecond
	}
	if s.backend.BootDelay == 0 {
		s.backend.CreateDelay, s.backend.BootDelay, s.backend.DeleteDelay = 2*time.Second, 20*time.Second, 5*time.Second
	}
	s.backend.Visibility = 20 * time.Second

	backend := providertest.NewBackend(providertest.KindGCP, clock.RealClock{}, s.backend)
	window := provider.Window{Clock: clock.RealClock{}, CallTimeout: callTimeout, Skew: skew}
	direct := backend.Provider(entry, owner, window)

	w := &world{
		t: t, setting: s, server: newServer(), backend: backend, events: &eventCounter{},
		cloud: &cloud{
			name: entry, direct: direct, latency: s.latency, targetOf: s.targetOf,
			inFlight: map[string]int{}, peak: map[string]int{},
		},
	}
	w.link = &link{server: w.server}
	w.prober = &prober{backend: backend, direct: direct, serves: s.serves}
	return w
}

// assemble wires the operator with its default flags to the simulated surroundings.
func (w *world) assemble() error {
	scheme, clk := newScheme(), clock.RealClock{}
	var caches [3]cache.Cache
	for i, label := range []string{"", v1alpha1.LabelCloudInit, v1alpha1.LabelProxyAuth} {
		var err error
		if caches[i], err = newCache(w.server, scheme, label); err != nil {
			return err
		}
	}
	proxies, cloudInit, auth := caches[0], caches[1], caches[2]

	w.providers = &entries{}
	if !w.setting.absent {
		w.configure()
	}

	var flags []string
	if w.setting.judge {
		flags = append(flags, "--judge-url="+v1alpha1.DefaultProbeURL)
	}
	o, err := operator.ParseFlags(flags...)
	if err != nil {
		return err
	}

	m := &stubManager{scheme: scheme, client: &operatorClient{cached: proxies, link: w.link}, cache: proxies}
	w.core, err = operator.NewCore(o, operator.Environment{
		Client: m.client, Live: live{w.link}, CloudInit: cloudInit, Auth: auth,
		Store: w.store, Providers: w.providers, Owner: owner, Clock: clk, Events: w.events, Prober: w.prober, Fetch: w.prober.fetch,
		Random: (&random{r: rand.New(rand.NewPCG(seed(), 2))}).float64, ProbeRand: rand.New(rand.NewPCG(seed(), 1)),
	})
	if err != nil {
		return err
	}

	_, err = w.core.AddTo(w.t.Context(), m, cloudInit, auth)
	w.parts = append(m.running, proxies)
	return err
}

// decorated returns the cloud wrapped in the decorators that the operator uses for every provider.
func (w *world) decorated() provider.Provider {
	var p provider.Provider = w.cloud
	switch {
	case w.setting.provider != nil:
		p = w.setting.provider(w)
	case w.setting.rotates:
		p = updatingCloud{w.cloud}
	case w.setting.targetOf != nil:
		p = zonedCloud{w.cloud}
	}
	return operator.Decorate(entry, p, clock.RealClock{}, noMetrics{}, instrument.OnOpen(func(name, _ string) { w.core.Requeuer.Requeue(name) }))
}

// configure adds the provider to the configuration.
func (w *world) configure() {
	w.providers.set(registry.Handle{Name: entry, Type: entry, Revision: "1", Provider: w.decorated()})
}
