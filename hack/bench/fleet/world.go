package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

const (
	// projects is the number of projects in the emulated Compute Engine. Each has a provider and a
	// pool, and the last never responds.
	projects = 20
	// creationTime is how long a VM takes from the request until it runs.
	creationTime = 2 * time.Second
	gatewayToken = "token-of-the-gateways"
)

// world is everything that the operator works with.
type world struct {
	options
	*harness.Sandbox
	programs *harness.Sandbox
	config   *rest.Config
	client   client.Client
	// probeURL is what probes fetch, and site is the address that clients of the gateways connect to.
	probeURL, site string
	// port is the port of the single egress-proxy, which serves at the loopback address of every Proxy.
	port        int
	valkey, api string
}

// gcInterval is short enough for a sweep to happen in every phase. It is a fifth of the default for
// 10,000 Proxies, and shrinks with the fleet down to the flag's minimum.
func (o options) gcInterval() time.Duration {
	return max(2*time.Minute*time.Duration(o.n)/10_000, 10*time.Second)
}

func newWorld(ctx context.Context, o options, s, programs *harness.Sandbox) (w *world, err error) {
	w = &world{options: o, Sandbox: s, programs: programs}
	if o.verbose {
		s.Output = os.Stderr
	}

	for _, step := range []func(context.Context) error{w.startControlPlane, w.createNamespaces, w.serveSites, w.startProxy, w.emulate} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}

	if w.valkey, err = w.Valkey(); err != nil {
		return nil, err
	}
	w.api, err = w.Address()
	return w, err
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
	w.OnClose(env.Stop)
	w.config.QPS, w.config.Burst = -1, -1 // The server's own priority and fairness is enough.

	scheme := runtime.NewScheme()
	if err := errors.Join(v1alpha1.AddToScheme(scheme), corev1.AddToScheme(scheme), eventsv1.AddToScheme(scheme)); err != nil {
		return err
	}
	w.client, err = client.New(w.config, client.Options{Scheme: scheme})
	return errors.Join(err, os.WriteFile(w.File("kubeconfig"), env.KubeConfig, 0o600))
}

// serveSites serves HTTPS to probes, and plain HTTP to the clients of the gateways, for which a
// tunnel's content makes no difference.
func (w *world) serveSites(ctx context.Context) error {
	cert, authority, err := harness.Issue("127.0.0.1")
	if err != nil {
		return err
	}

	var listeners [2]net.Listener
	for i := range listeners {
		if listeners[i], err = new(net.ListenConfig).Listen(ctx, "tcp4", "127.0.0.1:0"); err != nil {
			return err
		}
		w.OnClose(listeners[i].Close)
	}

	w.site, w.probeURL = listeners[0].Addr().String(), "https://"+listeners[1].Addr().String()+"/"
	go serveSite(listeners[0])
	go serveSite(tls.NewListener(listeners[1], &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true}))
	return os.WriteFile(w.File("ca.pem"), authority, 0o600)
}

// serveSite responds to requests without a body with 204, until l is closed. It costs less than
// net/http's server.
func serveSite(l net.Listener) {
	for {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		go func() {
			defer func() { _ = conn.Close() }()
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				if len(lines.Bytes()) == 0 {
					// If the write fails, so does the next read.
					_, _ = io.WriteString(conn, "HTTP/1.1 204 No Content\r\n\r\n")
				}
			}
		}()
	}
}

func (w *world) startProxy(ctx context.Context) error {
	address, err := w.Address()
	if err != nil {
		return err
	}
	w.port = int(netip.MustParseAddrPort(address).Port())
	_, err = w.Launch(ctx, w.programs.File("egress-proxy"), nil, "--listen", fmt.Sprint("0.0.0.0:", w.port), "--allow-clients", "127.0.0.0/8",
		"--allow-destinations", "127.0.0.0/8", "--max-connections", "65536")
	return err
}

// emulate starts the emulated cloud, and writes the configuration of its providers.
func (w *world) emulate(ctx context.Context) error {
	o := gcpemulator.Options{Delays: gcpemulator.Delays{Boot: creationTime}, DensePages: true}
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
	w.OnClose(emulator.Close)
	emulator.Inject(gcpemulator.Match{Project: project(projects - 1)}, gcpemulator.Fault{Hang: true})

	var b strings.Builder
	b.WriteString("providers:\n")
	for i := range projects {
		fmt.Fprintf(&b, "- name: %s\n  type: gcp\n  gcp: {project: %s, endpoint: %q, anonymous: true, firewall: {existingSourceRanges: [10.0.0.0/8]}}\n",
			project(i), project(i), emulator.URL)
	}
	return os.WriteFile(w.File("providers.yaml"), []byte(b.String()), 0o600)
}

func project(i int) string { return fmt.Sprintf("project-%02d", i) }

// These are the loopback networks of the managed and the imported Proxies.
const managedNet, externalNet = 20, 40

// address returns the i-th address of a network.
func address(network, i int) string {
	return fmt.Sprintf("127.%d.%d.%d", network+i>>16, i>>8&255, i&255)
}

// reachable is how many Proxies can become Ready.
func (w *world) reachable() int { return w.n - w.n/2/projects }
