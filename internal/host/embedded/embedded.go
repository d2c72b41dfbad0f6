// Package embedded runs the engine, the HTTP API and the gateway inside epx, for epx run --proxies
// and epx serve. The proxies come from a list, and further objects from files (files.go). epx serve
// reloads both (reload.go).
package embedded

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/importer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/certfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// startTimeout bounds the loading of the stores and the first contact of the gateway, which are
	// polled at startPoll.
	startTimeout, startPoll = time.Minute, 2 * time.Millisecond
	// startTimePerProxy is added to startTimeout. It is about 100 times what an idle machine needs.
	startTimePerProxy = 5 * time.Millisecond
	// gcPercent is the default of GOGC. With a long list, Go's 100 would leave as much room for
	// garbage as the fleet takes.
	gcPercent = 60
	// The origins of Proxies.
	fromList, fromFiles = "list", "files"
)

// Inputs are what the user has given.
type Inputs struct {
	// List is nil without one. It has been read once.
	List *importer.List
	// Objects are the contents of Sources and of Stored, which only epx serve has. Those without a
	// namespace are in Namespace.
	Sources   []Source
	Stored    File
	Objects   *Objects
	Namespace string
	// Destinations are the internal addresses that clients may ask for.
	Destinations []netip.Prefix
	// SiteCA has PEM certificates that verify inspected sites and probe URLs, in addition to the
	// system's.
	SiteCA []byte
	// Via is nil unless the proxies are reached through another one.
	Via *upstream.Via
	// Gateway has the arguments of --gateway-arg.
	Gateway egressgateway.Tuning
	// NoLearning turns learning off for every host, whatever the Sites say.
	NoLearning bool
	// Began is when the reading of the inputs began, which counts as part of the start.
	Began time.Time
}

// Options configure an Instance. Tokens, the stores and the logs are optional.
type Options struct {
	Inputs
	// Listen and APIListen are the addresses of the gateway and the API. Port 0 picks a free port.
	Listen, APIListen netip.AddrPort
	// Public is nil unless other machines are served.
	Public *Public
	// EngineMetrics and GatewayMetrics are the addresses of those metrics, or empty.
	EngineMetrics, GatewayMetrics string
	// Token is the administrator's, and Tokens has the other principals.
	Token, GatewayToken string
	Tokens              server.Tokens
	Authority           func() *authority.Authority
	// StoreSecret is as in lease.Options.
	LeaseStore, UsageStore store.Store
	StoreSecret            string
	// SharesSpending keeps the spending of the files' Budgets in the user's state directory, together
	// with that of other runs. It is for a single run, which has no stores.
	SharesSpending bool
	// Memory, unless it is nil, has what earlier runs have learned about sites. The caller saves it.
	Memory *sitememory.Memory
	// NewStores says that the stores are rightly empty.
	NewStores  bool
	Log        logr.Logger
	GatewayLog io.Writer
	// Hooks are for a single run.
	Hooks egressgateway.Hooks
	// KeepFailures keeps the failures of probes for Failures. It is for a single run, because
	// nothing drops those of removed proxies.
	KeepFailures bool
	// Notify tells the user something, in a sentence. Several goroutines may call it.
	Notify func(string)
}

// Public describes the second listeners of the gateway and the API, which have TLS.
type Public struct {
	Listen, APIListen netip.AddrPort
	CertFile, KeyFile string
	// GatewayURL is what the API tells its clients.
	GatewayURL string
}

// Instance is a running engine with its gateway.
type Instance struct {
	// API and Gateway are URLs without credentials. Client is the administrator's.
	API, Gateway string
	Client       *client.Client

	o        Options
	fleet    *fleet.Store
	engine   *engine.Engine
	loader   *engine.Loader
	probes   *probeLog
	recorder recorder
	// listed has the current Proxies of the list, against which a reload checks its Budgets.
	listed atomic.Pointer[[]*v1alpha1.Proxy]
	// delivered follows the gateway.
	delivered delivery
	// reportRequests leads to the gateway, for AwaitReport.
	reportRequests chan chan struct{}
	// stops end the parts, in the order of their starts. stopGateway and stopProgress are among them.
	stops        []func()
	stopGateway  func()
	stopProgress func()
	// failure has the error of the first part that has ended by itself.
	failure chan error
}

// Start returns when the gateway accepts clients. The parts run until Stop, whatever becomes of ctx.
func Start(ctx context.Context, o Options) (*Instance, error) {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	in := &Instance{o: o, fleet: fleet.NewStore(), failure: make(chan error, 1)}
	in.stopProgress = in.run(ctx, func(ctx context.Context) error {
		reportProgress(ctx, in.fleet, o.Began, o.Notify)
		return nil
	})

	if err := in.start(ctx); err != nil {
		in.Stop()
		return nil, err
	}
	return in, nil
}

// loopback may hold proxies, because the only tenant is this host's user, whose proxies may well be
// tunnels.
var loopback = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8"), netip.MustParsePrefix("::1/128")}

func (in *Instance) start(ctx context.Context) (err error) {
	// The idle timeout finds dead peers. Keep-alive probes would cost four system calls per connection.
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	clients, err := config.Listen(ctx, "tcp", in.o.Listen.String())
	if err != nil {
		return fmt.Errorf("--listen: %w", err)
	}

	in.stops = append(in.stops, func() { _ = clients.Close() })
	in.Gateway = urlOf(in.o.Listen, clients.Addr())
	if err := in.refuseLoop(ctx, clients.Addr()); err != nil {
		return err
	}
	if err := in.startEngine(ctx); err != nil {
		return err
	}
	if err := in.startAPI(ctx); err != nil {
		return err
	}
	if err := in.serveMetrics(ctx); err != nil {
		return err
	}
	return in.startGateway(ctx, clients)
}

func (in *Instance) startEngine(ctx context.Context) (err error) {
	o := &in.o
	in.probes = newProbeLog(health.NewProber(health.ProberOptions{
		DialPolicy:     upstream.RefuseInternal(loopback),
		Via:            o.Via,
		QuotesRefusals: true,
	}))
	if in.recorder, err = in.newRecorder(in.fleet); err != nil {
		return err
	}
	in.engine, err = engine.New(engine.Options{
		Fleet: in.fleet, Clock: clock.RealClock{}, Log: o.Log, UsageStore: o.UsageStore, Memory: o.Memory,
		Lease:  lease.Options{Store: o.LeaseStore, StoreSecret: o.StoreSecret},
		Health: health.Options{Prober: in.probes, Metrics: in.recorder},
	})
	if err != nil {
		return err
	}
	in.loader = engine.NewLoader(in.engine, o.SiteCA)
	// The ledger takes an empty store for a lost one if there are proxies, and needs them all to
	// load any other.
	if o.NewStores {
		defer in.loadInputs()
	} else {
		in.loadInputs()
	}
	if o.SharesSpending {
		if err := in.shareSpending(ctx); err != nil {
			return err
		}
	}

	e := in.engine
	for _, part := range []func(context.Context) error{e.Keeper.Start, e.Ledger.Start, e.Meter.Start} {
		in.run(ctx, part)
	}

	// An earlier probe would be paid for even if its Budget is spent. A failing store must not keep
	// the gateway from starting.
	knowsSpending := func(context.Context) bool {
		return e.Budgets.IsLoaded() || e.Keeper.State() == keeper.Unavailable
	}
	if err := in.await(ctx, "loading the spending of Budgets", knowsSpending); err != nil {
		return err
	}
	in.run(ctx, e.Health.Start)
	return in.await(ctx, "loading the data directory", func(context.Context) bool { return e.Ready() })
}

func (in *Instance) loadInputs() {
	in.load(in.o.Objects)
	if in.o.List != nil {
		in.o.List.Deliver(func(proxies []*v1alpha1.Proxy, secrets []*corev1.Secret) {
			in.loader.SetProxies(fromList, proxies, secrets)
			if in.o.Stored.Path != "" { // Only epx serve reloads, and a run frees the memory.
				in.listed.Store(&proxies)
			}
		})
	}
}

// load replaces the objects of the files. Proxies come last, so that none is used without its Sites
// and Budgets.
func (in *Instance) load(objects *Objects) {
	sites := objects.Sites
	if in.o.NoLearning {
		sites = sitesWithoutLearning(objects, in.o.Namespace)
	}

	for _, warning := range in.loader.SetSites(sites) {
		in.o.Notify("Warning: " + warning + ".")
	}
	for _, o := range objects.Replacing {
		in.o.Notify(fmt.Sprintf("Warning: the %s %s in %s is used in place of the one that a command has stored.",
			o.Kind, o.Name, o.File))
	}
	in.loader.SetBudgets(objects.Budgets)
	in.loader.SetProxies(fromFiles, objects.Proxies, objects.Secrets)
}

func (in *Instance) startAPI(ctx context.Context) error {
	o := &in.o
	gatewayURL := in.Gateway
	if o.Public != nil {
		gatewayURL = o.Public.GatewayURL
	}

	api, err := in.engine.API(server.Options{
		Token: o.Token, Tokens: o.Tokens, RequireAuth: true, Metrics: in.recorder, Log: o.Log.WithName("discovery"),
		Gateway:    server.GatewayOptions{Token: o.GatewayToken, URL: gatewayURL, ExternalAllow: loopback},
		Inspection: server.InspectionOptions{Authority: o.Authority},

		WithoutPools: true,
	})
	if err != nil {
		return err
	}

	listener := api.Listener(o.APIListen.String(), nil)
	in.run(ctx, listener.Start)
	address, err := listener.Addr(ctx)
	if err != nil {
		return fmt.Errorf("--api-listen: %w", err)
	}

	in.API = urlOf(o.APIListen, address)
	if in.Client, err = client.New(client.Options{BaseURL: in.API, Token: o.Token}); err != nil {
		return err
	}
	in.stops = append(in.stops, func() { _ = in.Client.Close(context.WithoutCancel(ctx)) })
	return in.startPublicAPI(ctx, api)
}

func (in *Instance) startPublicAPI(ctx context.Context, api *server.API) error {
	p := in.o.Public
	if p == nil {
		return nil
	}

	pair, err := certfile.Load(p.CertFile, p.KeyFile, clock.RealClock{}, in.o.Log.WithName("certificates"))
	if err != nil {
		return fmt.Errorf("--tls-cert-file: %w", err)
	}

	listener := api.Listener(p.APIListen.String(), &tls.Config{
		GetCertificate: pair.GetCertificate,
		MinVersion:     tls.VersionTLS12,
	})

	in.run(ctx, pair.Start)
	in.run(ctx, listener.Start)
	if _, err := listener.Addr(ctx); err != nil {
		return fmt.Errorf("--api-tls-listen: %w", err)
	}
	return nil
}

func (in *Instance) startGateway(ctx context.Context, clients net.Listener) (err error) {
	o := &in.o
	var roots *x509.CertPool
	if len(o.SiteCA) > 0 {
		if roots, err = new(upstream.Roots).Pool(o.SiteCA); err != nil {
			return fmt.Errorf("--site-ca-file: %w", err)
		}
	}

	wiring := egressgateway.Wiring{
		API:               in.API,
		Listen:            clients.Addr().String(),
		MetricsListen:     o.GatewayMetrics,
		AllowDestinations: o.Destinations,
	}
	if p := o.Public; p != nil {
		wiring.TLSListen = p.Listen.String()
		wiring.TLSCertFile = p.CertFile
		wiring.TLSKeyFile = p.KeyFile
	}

	gateway := egressgateway.Embedded{
		Args: append(wiring.Args(), o.Gateway.Args...), Token: o.GatewayToken,
		Listener: clients, SiteRoots: roots, Log: o.GatewayLog, Hooks: o.Hooks,
		Via: o.Via,
	}
	gateway.Hooks.Applied = in.delivered.record
	in.reportRequests = make(chan chan struct{})
	gateway.Hooks.ReportRequests = in.reportRequests
	in.stopGateway = in.run(ctx, gateway.Run)

	access, err := in.Client.Access(ctx)
	if err != nil {
		return err
	}

	dial := func(ctx context.Context) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "tcp", in.Gateway[len("http://"):])
	}
	return in.await(ctx, "starting the gateway", func(ctx context.Context) bool {
		return through.Check(ctx, dial, access.Credentials) == nil
	})
}

// run runs a part in the background. The function that it returns ends the part, waits for that,
// and can be called again.
func (in *Instance) run(ctx context.Context, part func(context.Context) error) (stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := part(ctx); err != nil && ctx.Err() == nil {
			select {
			case in.failure <- err:
			default:
			}
		}
	}()

	stop = func() {
		cancel()
		<-done
	}
	in.stops = append(in.stops, stop)
	return stop
}

// await polls until ready is true, or a part has failed.
func (in *Instance) await(ctx context.Context, what string, ready func(context.Context) bool) error {
	timeout := startTimeout + (time.Duration(in.fleet.Len()) * startTimePerProxy).Truncate(time.Second)
	err := wait.PollUntilContextTimeout(ctx, startPoll, timeout, true, func(ctx context.Context) (bool, error) {
		select {
		case err := <-in.failure:
			return false, err
		default:
			return ready(ctx), nil
		}
	})
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s has taken more than %s", what, timeout)
	}
	return err
}

// Namespace returns that of the list, and of the objects that name none.
func (in *Instance) Namespace() string { return in.o.Namespace }

// Failure delivers the error of a part that has ended by itself.
func (in *Instance) Failure() <-chan error { return in.failure }

// StopGateway closes the clients' connections, and returns when the API has all of their usage.
func (in *Instance) StopGateway() { in.stopGateway() }

// Stop ends all parts, and returns when the stores are saved.
func (in *Instance) Stop() {
	for _, stop := range slices.Backward(in.stops) {
		stop()
	}
	in.stops = nil
}

// urlOf returns the URL at which this host reaches a listener that was asked for at wanted.
func urlOf(wanted netip.AddrPort, bound net.Addr) string {
	host := wanted.Addr()
	if host.IsUnspecified() {
		host = netip.MustParseAddr("127.0.0.1")
	}
	actual, _ := netip.ParseAddrPort(bound.String())
	return "http://" + netip.AddrPortFrom(host, actual.Port()).String()
}
