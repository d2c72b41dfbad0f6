package operator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

var (
	kubeconfig string
	binaries   string
	apiConfig  *rest.Config
)

func TestMain(m *testing.M) {
	if tier.Quick() {
		return // every test here runs the built program
	}
	ctrl.SetLogger(logr.Discard())
	code, err := withBinaries(m)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// withBinaries builds the shipped programs, starts a control plane for them, and runs the tests.
func withBinaries(m *testing.M) (code int, err error) {
	dir, err := os.MkdirTemp("", "operator-test-")
	if err != nil {
		return 1, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()

	binaries, kubeconfig = dir, filepath.Join(dir, "kubeconfig")
	if err := programs.Install(context.Background(), dir, "operator", "egress-proxy", "egress-gateway"); err != nil {
		return 1, err
	}

	env, err := controlplane.New(context.Background())
	if err != nil {
		return 1, err
	}
	var stop func() error
	apiConfig, stop, err = controlplane.Start(env)
	defer func() { err = errors.Join(err, stop()) }()
	if err != nil {
		return 1, err
	}
	if err := os.WriteFile(kubeconfig, env.KubeConfig, 0o600); err != nil {
		return 1, err
	}

	return m.Run(), nil
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (l *lockedBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.Write(p)
}

func (l *lockedBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.b.String()
}

// process is a running program. It is killed when the test ends.
type process struct {
	*exec.Cmd
	log   *lockedBuffer
	ended chan error
}

// launch starts a program with additional environment variables. It does not pass on the
// OpenTelemetry variables of the test's own environment.
func launch(t *testing.T, program string, env []string, args ...string) *process {
	t.Helper()
	p := &process{Cmd: exec.Command(program, args...), log: &lockedBuffer{}, ended: make(chan error, 1)}
	p.Env = append(slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "OTEL_") }), env...)
	p.Stdout, p.Stderr = p.log, p.log

	fatal(t, p.Start())
	go func() { p.ended <- p.Wait() }()
	t.Cleanup(func() {
		p.Process.Kill()
		if text := p.log.String(); t.Failed() {
			t.Logf("the end of the log of %s:\n%s", filepath.Base(program), text[max(0, len(text)-100_000):])
		}
	})
	return p
}

// stop sends SIGTERM and returns how the process ended.
func (p *process) stop(t *testing.T) error {
	t.Helper()
	fatal(t, p.Process.Signal(syscall.SIGTERM))
	return p.wait(t)
}

// kill sends SIGKILL and waits for the end.
func (p *process) kill(t *testing.T) {
	t.Helper()
	fatal(t, p.Process.Kill())
	p.wait(t)
}

func (p *process) wait(t *testing.T) error {
	t.Helper()
	return eventually.Receive(t, "the end of "+filepath.Base(p.Path), p.ended)
}

const (
	testToken    = "t0ken-of-the-test"
	gatewayToken = "GATEWAY_TOKEN=token-of-the-gateways"
	// gatewayURL also gives the operator gatewayToken.
	gatewayURL = "--gateway-url=http://gateway.test:3128"
	// loopbackAllowed lets an operator probe the External proxies of tests.
	loopbackAllowed = "--external-allow-cidrs=127.0.0.0/8"
	// shortElection shortens the wait for a takeover. A leader stops acting if the machine stalls
	// for four fifths of this duration.
	shortElection = "--leader-election-lease-duration=10s"
)

// operatorProcess is a running operator. Each line of its log is checked when the test ends.
type operatorProcess struct {
	*process
	api, probes, metrics string
	// https is set if the API uses TLS.
	https *http.Client
}

// startOperator runs an operator with these providers on free ports. Unless args say otherwise, it
// watches all namespaces.
func startOperator(t *testing.T, providers string, args ...string) *operatorProcess {
	t.Helper()
	return startOperatorWith(t, nil, providers, args...)
}

func startOperatorWith(t *testing.T, env []string, providers string, args ...string) *operatorProcess {
	t.Helper()
	p := &operatorProcess{api: ports.Address(t), probes: ports.Address(t), metrics: ports.Address(t)}
	// GOGC is set because a test measures the operator's memory.
	env = append([]string{"KUBECONFIG=" + kubeconfig, "DISCOVERY_TOKEN=" + testToken, "GOGC=100"}, env...)
	if slices.Contains(args, gatewayURL) {
		env = append(env, gatewayToken)
	}

	p.process = launch(t, filepath.Join(binaries, "operator"), env, append([]string{
		"--providers-config", tempFile(t, "providers.yaml", providers), "--discovery-bind-address", p.api, "--health-probe-bind-address", p.probes,
		"--metrics-bind-address", p.metrics, "--metrics-secure=false",
	}, args...)...)
	t.Cleanup(func() { p.checkLog(t) })
	return p
}
