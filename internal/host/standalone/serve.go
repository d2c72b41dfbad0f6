package standalone

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"time"

	"github.com/go-logr/logr/funcr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/tokenfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/certfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

// ReadInputs reads the user's list and files. demo describes the demo's site, and has no Site
// without one.
type ReadInputs func(demo *Running) (embedded.Inputs, error)

// Serve runs the engine and the gateway in this process until ctx ends. It ignores the arguments
// for programs in o. The caller must then exit. Errors: ErrRunning, ErrDropsBudget,
// *change.NoPriceError, those of read, and those of a failed start.
func Serve(ctx context.Context, dir Dir, o Options, read ReadInputs) error {
	s := &supervisor{Options: o, dir: dir, command: ServeCommand}
	defer s.stop()

	if err := dir.create(); err != nil {
		return dir.withOwnerAdvice(err)
	}
	if err := s.open(); err != nil {
		return errors.Join(dir.withOwnerAdvice(err), dir.CheckSpaceToServe())
	}

	var recorder *loadRecorder
	instance, err := s.startEmbedded(ctx, func(demo *Running) (inputs embedded.Inputs, err error) {
		if inputs, err = s.readInputs(ctx, demo, read); err == nil {
			recorder = newLoadRecorder(dir, &inputs, s.notify, s.Alert)
		}
		return inputs, err
	})
	if err != nil {
		return err
	}
	if err := s.startConsole(ctx, nil, instance.Client); err != nil {
		return err
	}

	// This comes after the steps that can fail, because the next start compares itself with the record.
	instance.Follow(ctx, embedded.Observer{Report: s.problems.report, Loaded: recorder.record})
	if o.Detached {
		s.awaitProxies(ctx, instance)
	}
	if err := s.announce(); err != nil {
		return err
	}

	if !o.Detached {
		s.awaitProxies(ctx, instance)
	}
	select {
	case <-ctx.Done():
		s.Stopping()
		return nil
	case err := <-instance.Failure():
		return err
	}
}

// awaitProxies blocks until a crawl can begin, or warns that no proxy works.
func (s *supervisor) awaitProxies(ctx context.Context, instance *embedded.Instance) {
	err := instance.AwaitProxies(ctx, nil)
	isReported := errors.As(err, new(*upstream.ViaError)) // Follow has warned of it.
	if err != nil && ctx.Err() == nil && !isReported {
		s.notify(fmt.Sprintf("Warning: %v.\nThe gateway runs anyway, but delivers no page until a proxy is healthy. epx doctor names the cause.", err))
	}
}

func (s *supervisor) startEmbedded(ctx context.Context, read ReadInputs) (instance *embedded.Instance, err error) {
	o := embedded.Options{
		Token: s.state.DiscoveryToken, GatewayToken: s.state.GatewayToken, Notify: s.notify, NewStores: !s.dir.Used(),
		LeaseStore: file.New(s.dir.path(leasesFile)),
		UsageStore: file.New(s.dir.path(usageFile)), StoreSecret: s.state.KubeToken,
	}
	if o.Listen, err = s.ownAddress(ctx, "--listen", s.Listen, &s.state.GatewayPort, firstGatewayPort); err != nil {
		return nil, err
	}
	if o.APIListen, err = s.ownAddress(ctx, "--api-listen", s.APIListen, &s.state.APIPort, firstAPIPort); err != nil {
		return nil, err
	}

	s.running = Running{
		PID:         os.Getpid(),
		Command:     ServeCommand,
		Token:       s.state.DiscoveryToken,
		ReadsTokens: true,
	}

	if err := s.configureOptional(ctx); err != nil {
		return nil, err
	}

	o.EngineMetrics = s.metrics.operator
	o.GatewayMetrics = s.metrics.gateway
	if p := s.Public; p.Host != "" {
		o.Public = &embedded.Public{
			Listen:     p.Listen,
			APIListen:  p.APIListen,
			CertFile:   p.CertFile,
			KeyFile:    p.KeyFile,
			GatewayURL: s.running.GatewayURL(),
		}
	}

	// The state is written afterwards, so that a start with an invalid file does not claim the
	// directory.
	if o.Inputs, err = read(&s.running); err != nil {
		return nil, err
	}

	for _, source := range o.Sources {
		s.running.Files = append(s.running.Files, absolute(source.Path))
	}
	if err := writeJSON(s.dir.path(stateFile), s.state); err != nil {
		return nil, err
	}
	if err := atomicfile.WriteExclusive(s.dir.SiteCA(), o.SiteCA); err != nil {
		return nil, err
	}
	if err := s.openKeys(ctx, &o); err != nil {
		return nil, err
	}

	if instance, err = embedded.Start(ctx, o); err != nil {
		return nil, err
	}

	s.onStop(instance.Stop)
	s.running.API = instance.API
	s.running.Gateway = instance.Gateway
	return instance, nil
}

// readInputs returns all objects of this start, unless it would drop a Budget of the last one.
func (s *supervisor) readInputs(ctx context.Context, demo *Running, read ReadInputs) (embedded.Inputs, error) {
	inputs, err := read(demo)
	if err != nil {
		return inputs, err
	}
	if err := s.addStoredObjects(ctx, &inputs); err != nil || s.Force {
		return inputs, err
	}
	return inputs, s.dir.checkRestart(&inputs)
}

// addStoredObjects adds the objects that commands have stored to those of the user's files. If they
// cannot be read, the start fails, because it would lack their Budgets.
func (s *supervisor) addStoredObjects(ctx context.Context, inputs *embedded.Inputs) (err error) {
	if err := os.MkdirAll(s.dir.path(manifestsDir), 0o700); err != nil {
		return err
	}

	inputs.Stored = embedded.ReadStored(s.dir.StoredObjects())
	if inputs.Stored.Err != nil || len(inputs.Stored.Data) == 0 {
		return inputs.Stored.Err
	}

	inputs.Objects, err = embedded.Decode(ctx,
		append(embedded.FilesOf(inputs.Sources), inputs.Stored), inputs.Namespace)
	return err
}

// ownAddress is listenAddress for a listener of this process, which needs no reserved port.
func (s *supervisor) ownAddress(
	ctx context.Context, flag string, given netip.AddrPort, kept *int, first int,
) (netip.AddrPort, error) {
	if given.IsValid() && given.Port() == 0 {
		return given, nil
	}
	return s.listenAddress(ctx, flag, given, kept, first)
}

// openKeys gives o its logs, and the principals and the CA, which are reloaded until ctx ends.
func (s *supervisor) openKeys(ctx context.Context, o *embedded.Options) (err error) {
	// The logs have the names of those of epx up, so that epx logs finds them.
	engineLog, err := s.openOwnLog("operator")
	if err != nil {
		return err
	}

	o.Log = funcr.NewJSON(func(line string) {
		fmt.Fprintln(engineLog, line)
	}, funcr.Options{LogTimestamp: true, TimestampFormat: time.RFC3339})
	if o.GatewayLog, err = s.openOwnLog("egress-gateway"); err != nil {
		return err
	}
	if err := s.dir.ensureTokens(ctx); err != nil {
		return err
	}

	tokens, err := tokenfile.Load(s.dir.tokens(), o.Token, clock.RealClock{}, o.Log.WithName("tokens"))
	if err != nil {
		return err
	}

	ca, err := certfile.LoadFiles(s.dir.caCertificate(), s.dir.caKey(),
		authority.Parse, clock.RealClock{}, o.Log.WithName("certificates"))
	if err != nil {
		return fmt.Errorf("the CA in %s: %w", s.dir.path(keysDir), err)
	}

	go tokens.Start(ctx) //nolint:errcheck // it ends only with ctx
	go ca.Start(ctx)     //nolint:errcheck // as above
	o.Tokens = tokens
	o.Authority = ca.Current
	return nil
}

// openOwnLog opens the log of a part of this process until the supervisor stops.
func (s *supervisor) openOwnLog(name string) (io.Writer, error) {
	out, err := openLog(s.dir.Logs(), name)
	if err != nil {
		return nil, err
	}
	s.onStop(out.close)
	return out, nil
}
