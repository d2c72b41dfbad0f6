package standalone

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressgateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demosite"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Options apply to one run of the supervisor.
type Options struct {
	// Demo makes a new data directory a demo. One that is a demo stays so.
	Demo bool
	// Listen and APIListen are the addresses of the gateway and the API. The default is loopback,
	// with the ports of earlier runs. Port 0 picks a free port.
	Listen, APIListen netip.AddrPort
	// ConsoleListen is the address of the console. The default is a loopback port that stays the same.
	ConsoleListen netip.AddrPort
	// MetricsListen is the address of the metrics. The default is not to serve them.
	MetricsListen netip.AddrPort
	Public        PublicOptions
	// OperatorArgs and GatewayArgs follow the supervisor's own arguments, and so override them.
	OperatorArgs, GatewayArgs []string
	// Force lets Serve drop a Budget of the last start, or the price that it counts by.
	Force bool
	// Flags is for Running.Flags.
	Flags map[string]string
	// Attention is as in console.Options.
	Attention func(context.Context) ([]attention.Item, error)
	// Notes gets progress and restarts.
	Notes io.Writer
	// Alert also gets those notes that must reach an owner who is not looking. It can be called
	// before Ready, and must not block.
	Alert func(sentence string)
	// Detached says that the user sees Notes only until Ready. Serve then waits for its proxies
	// first, so that its warning is seen.
	Detached bool
	// Ready is called once, when everything serves. An error stops the supervisor.
	Ready func(*Running) error
	// Stopping is called before an orderly stop, while everything still serves.
	Stopping func()
}

type supervisor struct {
	Options
	dir Dir
	// command is the one that this process runs.
	command  string
	problems *problems
	state    state
	running  Running
	metrics  metricsSources
	operator *child
	stops    []func()
}

// Up runs the system until ctx ends, and returns when every child has exited. The caller must then
// exit. Errors: ErrRunning, and those of a failed start.
func Up(ctx context.Context, dir Dir, o Options) error {
	skipDrains := make(chan os.Signal, 1)
	signal.Notify(skipDrains, skipDrainsSignal)
	defer signal.Stop(skipDrains)

	s := &supervisor{Options: o, dir: dir, command: UpCommand}
	defer s.stop()

	if err := dir.create(); err != nil {
		return dir.withOwnerAdvice(err)
	}

	// A directory with objects is started even on a full disk, because deleting its instances needs
	// that.
	space := dir.CheckSpace()
	if space != nil && !dir.hasObjects() {
		return space
	}
	if err := s.open(); err != nil {
		return errors.Join(dir.withOwnerAdvice(err), space)
	}
	if err := s.start(ctx); err != nil {
		return errors.Join(err, dir.CheckSpace())
	}

	for {
		select {
		case <-ctx.Done():
			s.Stopping()
			return nil
		case <-skipDrains:
			if err := s.restartOperator(ctx, "--drain-timeout=0s"); err != nil {
				return err
			}
		}
	}
}

// onStop adds a step to the shutdown, which runs them in reverse order.
func (s *supervisor) onStop(stop func()) { s.stops = append(s.stops, stop) }

func (s *supervisor) stop() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
}

func (s *supervisor) notify(sentence string) { fmt.Fprintln(s.Notes, sentence) }

// open locks the data directory and loads its state, or makes a new one.
func (s *supervisor) open() error {
	unlock, err := s.dir.lock()
	if err != nil {
		return err
	}

	// The lock is not released before the process ends, so that a free lock means that nothing is
	// left of it.
	s.onStop(func() { runtime.KeepAlive(unlock) })
	_ = os.Remove(s.dir.path(runningFile)) // After a reboot, its process ID could be ours.
	if s.state, err = s.dir.load(); err != nil {
		return err
	}

	switch {
	case s.state.Version != 0 && s.state.command() != s.command, s.command == ServeCommand && s.dir.hasObjects():
		return fmt.Errorf("%s belongs to %s; give %s another directory with --data-dir or EPX_DATA_DIR",
			s.dir, s.state.command(), s.command)
	case s.state.DiscoveryToken == "":
		s.state = newState(s.command, s.Demo)
	case s.Demo && !s.state.Demo:
		return fmt.Errorf("%s is in use and is not a demo; pass another --data-dir with --demo, or give the container another volume", s.dir)
	}

	s.problems = newProblems(s.dir, s.notify)
	for _, name := range []string{socketDir, keysDir, logsDir} {
		if err := os.MkdirAll(s.dir.path(name), 0o700); err != nil {
			return err
		}
	}

	if err := s.dir.ensureCA(s.notify); err != nil {
		return fmt.Errorf("generating the CA for inspection: %w", err)
	}
	return s.dir.recordLoggedInstallations()
}

func (s *supervisor) start(ctx context.Context) error {
	if slices.ContainsFunc(s.OperatorArgs, func(arg string) bool {
		return strings.Contains(arg, "-discovery-tls-cert-file")
	}) {
		return errors.New("--operator-arg: the gateway and epx call the operator's own port without TLS; to serve other machines, use --public-host with --tls-cert-file")
	}

	paths, err := findPrograms(ctx, s.Notes)
	if err != nil {
		return err
	}

	gateway, api, err := s.configure(ctx)
	if err != nil {
		return err
	}
	if err := s.startControlPlane(ctx, paths); err != nil {
		return err
	}

	c, err := client.New(client.Options{BaseURL: s.running.API, Token: s.running.Token})
	if err != nil {
		return err
	}

	s.onStop(func() { _ = c.Close(context.WithoutCancel(ctx)) })
	if err := s.startOperator(ctx, s.operatorProgram(paths["operator"], api)); err != nil {
		return err
	}

	s.onStop(func() { s.operator.stop() })
	if err := s.run(ctx, s.gatewayProgram(paths["egress-gateway"], gateway, c)); err != nil {
		return err
	}

	objects, err := s.kubeClient()
	if err != nil {
		return err
	}
	if err := s.startConsole(ctx, objects, c); err != nil {
		return err
	}
	s.repeatImports(ctx, objects, c)
	return s.announce()
}

// announce lets other commands find this process, and tells the user.
func (s *supervisor) announce() error {
	if err := writeJSON(s.dir.path(runningFile), runningRecord{s.running, s.Flags}); err != nil {
		return err
	}
	s.onStop(func() { _ = os.Remove(s.dir.path(runningFile)) })
	checkSpace := s.dir.CheckSpace
	if s.command == ServeCommand {
		checkSpace = s.dir.CheckSpaceToServe
	}
	if err := checkSpace(); err != nil {
		fmt.Fprintf(s.Notes, "Warning: %v.\n", err)
	}
	return s.Ready(&s.running)
}

// configure chooses the addresses, starts the demo's site, and stores what later starts must find again.
func (s *supervisor) configure(ctx context.Context) (gateway, api netip.AddrPort, err error) {
	if gateway, err = s.listenAddress(ctx, "--listen", s.Listen, &s.state.GatewayPort, firstGatewayPort); err != nil {
		return gateway, api, err
	}
	if api, err = s.listenAddress(ctx, "--api-listen", s.APIListen, &s.state.APIPort, firstAPIPort); err != nil {
		return gateway, api, err
	}

	s.running = Running{PID: os.Getpid(), API: urlOf(api), Gateway: urlOf(gateway), Token: s.state.DiscoveryToken}
	if err := s.configureOptional(ctx); err != nil {
		return gateway, api, err
	}
	if err := s.dir.ensureTokens(ctx); err != nil {
		return gateway, api, err
	}

	s.running.ReadsTokens = !slices.ContainsFunc(s.OperatorArgs, isTokenFileFlag)
	if err := s.writeProviders(ctx); err != nil {
		return gateway, api, err
	}
	return gateway, api, writeJSON(s.dir.path(stateFile), s.state)
}

// configureOptional prepares the parts that both commands have only on request.
func (s *supervisor) configureOptional(ctx context.Context) error {
	for _, step := range []func(context.Context) error{s.configurePublic, s.serveMetrics, s.startDemo} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// startDemo starts the demo's site if the data directory is a demo.
func (s *supervisor) startDemo(ctx context.Context) error {
	if !s.state.Demo {
		return nil
	}

	site, err := demosite.Start(ctx, s.state.SitePort)
	if err != nil {
		return fmt.Errorf("starting the demo's site: %w", err)
	}

	s.onStop(site.Close)
	s.state.SitePort = site.Port
	s.running.Site = "http://" + loopback(site.Port)
	s.running.HTTPSSite = site.HTTPS.URL
	s.running.RotatingVendor = site.Rotating.Address.String()
	return atomicfile.WriteExclusive(s.dir.DemoCertificate(), site.HTTPS.Certificate)
}

func (s *supervisor) startControlPlane(ctx context.Context, paths map[string]string) error {
	port, err := s.reservePort()
	if err != nil {
		return err
	}

	api, err := s.writeCredentials(port)
	if err != nil {
		return err
	}
	if err := s.run(ctx, s.etcd(paths["etcd"])); err != nil {
		return err
	}
	if err := s.run(ctx, s.apiServer(paths["kube-apiserver"], port, api)); err != nil {
		return err
	}
	return applyCRDs(ctx, api)
}

func (s *supervisor) run(ctx context.Context, p program) error {
	fmt.Fprintf(s.Notes, "Starting %s.\n", p.name)
	c, err := startChild(ctx, p, s.dir.Logs(), s.Notes)
	if err == nil {
		s.onStop(c.stop)
	}
	return err
}

func (s *supervisor) startOperator(ctx context.Context, p program) error {
	fmt.Fprintf(s.Notes, "Starting %s.\n", p.name)
	c, err := startChild(ctx, p, s.dir.Logs(), s.Notes)
	if err == nil {
		s.operator = c
	}
	return err
}

func (s *supervisor) restartOperator(ctx context.Context, arg string) error {
	p := s.operator.program
	if slices.Contains(p.args, arg) {
		return nil
	}
	s.operator.stop()
	p.args = append(p.args, arg)
	return s.startOperator(ctx, p)
}

func (s *supervisor) operatorProgram(path string, listen netip.AddrPort) program {
	args := []string{
		"--providers-config=" + s.dir.Providers(), "--lease-store=file://" + s.dir.path(leasesFile),
		"--discovery-bind-address=" + listen.String(), "--gateway-url=" + s.running.GatewayURL(),
		"--require-auth", "--token-file=" + s.dir.tokens(),
		"--inspect-ca-cert-file=" + s.dir.caCertificate(),
		"--inspect-ca-key-file=" + s.dir.caKey(), "--inspect-allow-tenant-trust",
		"--metrics-bind-address=" + cmp.Or(s.metrics.operator, "0"),
		"--health-probe-bind-address=0", "--log-format=console",
		// The installation's ID must not depend on a service account's file, which exists if epx up
		// runs in a Pod.
		"--leader-election-namespace=default",
		// The only tenant is this host's user, whose External proxies may well be tunnels on loopback.
		"--external-allow-cidrs=127.0.0.0/8,::1/128",
	}

	if s.state.Demo {
		args = append(args, "--drift-poll=1s", "--drain-timeout=5s")
	}
	if s.metrics.operator != "" {
		args = append(args, "--metrics-secure=false")
	}

	if s.running.Public != nil {
		args = append(args, "--gateway-api-bind-address="+s.Public.APIListen.String(),
			"--gateway-api-cert-dir="+s.dir.publicFiles())
	}

	return program{
		name: "operator", path: path, dir: string(s.dir),
		args: append(args, s.OperatorArgs...), grace: 30 * time.Second,
		env: append(s.dir.operatorEnvironment(), "DISCOVERY_TOKEN="+s.state.DiscoveryToken,
			"GATEWAY_TOKEN="+s.state.GatewayToken),
		ready: func(ctx context.Context) error {
			conn, err := dialer(s.running.API)(ctx)
			if err != nil {
				return err
			}
			return conn.Close()
		},
	}
}

func (s *supervisor) gatewayProgram(path string, listen netip.AddrPort, api *client.Client) program {
	wiring := egressgateway.Wiring{API: s.running.API, Listen: listen.String(), MetricsListen: s.metrics.gateway}
	if s.running.Public != nil {
		wiring.TLSListen = s.Public.Listen.String()
		wiring.TLSCertFile = s.dir.publicCertificate()
		wiring.TLSKeyFile = s.dir.publicKey()
	}

	if s.state.Demo {
		wiring.AllowDestinations = []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}
		wiring.SiteCAFile = s.dir.DemoCertificate()
	}

	return program{
		name: "egress-gateway", path: path, dir: string(s.dir),
		args: append(wiring.Args(), s.GatewayArgs...), grace: 30 * time.Second,
		env: append(os.Environ(), "GATEWAY_TOKEN="+s.state.GatewayToken),
		ready: func(ctx context.Context) error {
			access, err := api.Access(ctx)
			if err != nil {
				return err
			}
			return through.Check(ctx, dialer(s.running.Gateway), access.Credentials)
		},
	}
}
