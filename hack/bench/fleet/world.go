package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9/logging"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/ca"
	"github.com/egress-proxies/egress-proxies-operator/hack/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/freeport"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

const (
	// projects is the number of projects in the emulated Compute Engine. Each has a provider and a pool, and the last never responds.
	projects = 20
	// creation is how long a VM takes from the request until it runs.
	creation     = 2 * time.Second
	token        = "token-of-the-bench"
	gatewayToken = "token-of-the-gateways"
)

// world is everything that the operator works with.
type world struct {
	options
	dir    string
	config *rest.Config
	client client.Client
	// probeURL is what probes fetch, and site is the address that clients of the gateways connect to.
	probeURL, site string
	// port is that of the one egress-proxy, which serves at the loopback address of every Proxy.
	port        int
	valkey, api string
	closers     []func() error
}

// gcInterval lets sweeps fall into every phase: a fifth of the default for the full fleet, and down to the flag's least for a small one.
func (o options) gcInterval() time.Duration {
	return max(2*time.Minute*time.Duration(o.n)/fullFleet, 10*time.Second)
}

// build puts the programs into dir, as they are shipped.
func build(ctx context.Context, dir string) error {
	root, err := assets.Repository(ctx)
	if err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags=grpcnotrace", "-ldflags", "-s -w", "-o", dir+"/", "./cmd/...")
	cmd.Dir, cmd.Env, cmd.Stderr = root, append(os.Environ(), "CGO_ENABLED=0"), os.Stderr
	if err := cmd.Run(); err != nil {
		return fmt.Errorf("building: %w", err)
	}
	return nil
}

// inWorld calls use with a new world, and removes the world afterwards.
func inWorld(ctx context.Context, o options, use func(*world) error) (err error) {
	w := &world{options: o}
	if w.dir, err = os.MkdirTemp(o.programs, "world-"); err != nil {
		return err
	}
	defer func() {
		for _, closer := range slices.Backward(w.closers) {
			err = errors.Join(err, closer())
		}
		err = errors.Join(err, os.RemoveAll(w.dir))
	}()
	for _, step := range []func(context.Context) error{w.startControlPlane, w.createNamespaces, w.serveSites, w.startProxy, w.startValkey, w.emulate} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if w.api, err = w.reserve(); err != nil {
		return err
	}
	return use(w)
}

func (w *world) onClose(closer func() error) { w.closers = append(w.closers, closer) }

func (w *world) file(name string) string { return filepath.Join(w.dir, name) }

func (w *world) program(name string) string { return filepath.Join(w.programs, name) }

func (w *world) reservePort() (int, error) {
	port, release, err := freeport.Reserve()
	if err == nil {
		w.onClose(func() error { release(); return nil })
	}
	return port, err
}

// reserve returns a loopback address for a child process.
func (w *world) reserve() (string, error) {
	port, err := w.reservePort()
	return fmt.Sprint("127.0.0.1:", port), err
}

func (w *world) startControlPlane(ctx context.Context) error {
	env, err := controlplane.New(ctx)
	if err != nil {
		return err
	}
	if err := w.audit(env.ControlPlane.GetAPIServer()); err != nil {
		return err
	}
	if w.config, err = env.Start(); err != nil {
		return err
	}
	w.onClose(env.Stop)
	w.config.QPS, w.config.Burst = -1, -1 // the server's own fairness is enough
	scheme := runtime.NewScheme()
	if err := errors.Join(v1alpha1.AddToScheme(scheme), corev1.AddToScheme(scheme), eventsv1.AddToScheme(scheme)); err != nil {
		return err
	}
	w.client, err = client.New(w.config, client.Options{Scheme: scheme})
	return errors.Join(err, os.WriteFile(w.file("kubeconfig"), env.KubeConfig, 0o600))
}

// serveSites serves HTTPS to probes, and plain HTTP to the clients of the gateways, for which a tunnel's content makes no difference.
func (w *world) serveSites(ctx context.Context) error {
	cert, authority, err := ca.Issue("127.0.0.1")
	if err != nil {
		return err
	}
	var listeners [2]net.Listener
	for i := range listeners {
		if listeners[i], err = new(net.ListenConfig).Listen(ctx, "tcp4", "127.0.0.1:0"); err != nil {
			return err
		}
		w.onClose(listeners[i].Close)
	}
	w.site, w.probeURL = listeners[0].Addr().String(), "https://"+listeners[1].Addr().String()+"/"
	go serveSite(listeners[0])
	go serveSite(tls.NewListener(listeners[1], &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}))
	return os.WriteFile(w.file("ca.pem"), authority, 0o600)
}

func (w *world) startProxy(ctx context.Context) (err error) {
	if w.port, err = w.reservePort(); err != nil {
		return err
	}
	_, err = w.launch(ctx, "egress-proxy", nil, "--listen", fmt.Sprint("0.0.0.0:", w.port), "--allow-clients", "127.0.0.0/8",
		"--allow-destinations", "127.0.0.0/8", "--max-connections", "65536")
	return err
}

func (w *world) startValkey(context.Context) (err error) {
	if w.valkey, err = w.reserve(); err != nil {
		return err
	}
	logging.Disable()                                    // the client logs its attempts to connect while the server starts
	server, err := valkeytest.Start(w.dir, w.valkey, "") //nolint:contextcheck // it has a time limit of its own
	if err != nil {
		return err
	}
	w.onClose(func() error { server.Kill(); return server.Client.Close() })
	return nil
}

// emulate starts the cloud and writes the entries for it.
func (w *world) emulate(ctx context.Context) error {
	o := gcpemulator.Options{Delays: gcpemulator.Delays{Boot: creation}, DensePages: true}
	for i := range w.n / 2 {
		o.Addresses = append(o.Addresses, address(managedNet, i))
	}
	for i := range projects {
		o.Projects = append(o.Projects, project(i))
	}
	emulator, err := gcpemulator.New(o).Listen(ctx, "127.0.0.1:0")
	if err != nil {
		return err
	}
	w.onClose(emulator.Close)
	emulator.Inject(gcpemulator.Match{Project: project(projects - 1)}, gcpemulator.Fault{Hang: true})
	var b strings.Builder
	b.WriteString("providers:\n")
	for i := range projects {
		fmt.Fprintf(&b, "- name: %s\n  type: gcp\n  gcp: {project: %s, endpoint: %q, anonymous: true, firewall: {existingSourceRanges: [10.0.0.0/8]}}\n",
			project(i), project(i), emulator.URL)
	}
	return os.WriteFile(w.file("providers.yaml"), []byte(b.String()), 0o600)
}

func project(i int) string { return fmt.Sprintf("project-%02d", i) }

// Loopback networks of the two halves.
const managedNet, externalNet = 20, 40

// address is the i-th one of a network.
func address(network, i int) string {
	return fmt.Sprintf("127.%d.%d.%d", network+i>>16, i>>8&255, i&255)
}

// reachable is how many Proxies can become Ready.
func (w *world) reachable() int { return w.n - w.n/2/projects }
