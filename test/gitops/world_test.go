package gitops

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const root = "../.."

const providers = `providers:
- name: local
  type: local
  local:
    stateDir: $STATE
    allowDestinations: [127.0.0.0/8]
    pool: [{listen: 127.0.189.1}, {listen: 127.0.189.2}, {listen: 127.0.189.3}, {listen: 127.0.189.4}]
`

// binaries is the directory with the programs. go build does not rewrite them when a later test
// builds them again.
var binaries string

func TestMain(m *testing.M) {
	log.SetLogger(logr.Discard())
	var err error
	if binaries, err = os.MkdirTemp("", "gitops-test-"); err != nil {
		panic(err)
	}

	code := controlplane.Suite{M: m}.Run()
	_ = os.RemoveAll(binaries)
	os.Exit(code)
}

// world is a namespace and an installation that watches it.
type world struct {
	*testing.T
	c         client.Client
	ns, state string
	// variables fills in manifests. $PORT is a free port, and $SERVER is the port of a server that
	// passes probes both as a site and as a proxy.
	variables *strings.Replacer
}

func newWorld(t *testing.T) *world {
	tier.Full(t, "it builds and runs the operator")
	w := &world{T: t, state: filepath.Join(t.TempDir(), "state")}
	scheme := runtime.NewScheme()
	w.must(errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)))
	var err error
	w.c, err = client.New(controlplane.Config(t), client.Options{Scheme: scheme})
	w.must(err)

	ns := &corev1.Namespace{GenerateName: "gitops-"}
	w.must(w.c.Create(t.Context(), ns))
	w.ns = ns.Name

	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	t.Cleanup(server.Close)
	address, err := url.Parse(server.URL)
	w.must(err)
	w.variables = strings.NewReplacer("$STATE", w.state, "$PORT", strconv.Itoa(ports.Reserve(t)), "$SERVER", address.Port(),
		"$CHECK", `healthCheck: {interval: 5s, url: "`+server.URL+`"}`)
	t.Cleanup(w.killProxies)
	return w
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) startOperator() (stop func()) {
	if out, err := exec.Command("go", "build", "-o", binaries+"/", root+"/cmd/operator", root+"/cmd/egress-proxy").CombinedOutput(); err != nil {
		w.Fatalf("go build: %v\n%s", err, out)
	}

	file := filepath.Join(w.TempDir(), "providers.yaml")
	w.must(os.WriteFile(file, []byte(w.variables.Replace(providers)), 0o600))
	cmd := exec.Command(filepath.Join(binaries, "operator"), "--providers-config", file, "--namespace", w.ns, "--installation-id", w.ns,
		"--discovery-bind-address", ports.Address(w.T), "--health-probe-bind-address", ports.Address(w.T),
		"--metrics-bind-address", ports.Address(w.T), "--metrics-secure=false", "--deletion-poll=1s", "--external-allow-cidrs=127.0.0.0/8")
	cmd.Env = append(os.Environ(), "KUBECONFIG="+controlplane.Kubeconfig(w), "DISCOVERY_TOKEN=a-token-that-only-this-test-uses-0123")
	var output bytes.Buffer
	cmd.Stderr = &output
	w.must(cmd.Start())

	stop = func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
	w.Cleanup(func() {
		stop()
		if w.Failed() {
			w.Logf("the operator's log ends with:\n%s", output.Bytes()[max(0, output.Len()-4096):])
		}
	})
	return stop
}

// killProxies ends the local proxies of this world, which outlive their operator.
func (w *world) killProxies() {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		cmdline, _ := os.ReadFile(path)
		if pid, err := strconv.Atoi(filepath.Base(filepath.Dir(path))); err == nil && bytes.Contains(cmdline, []byte(w.state)) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

func (w *world) object(kind, name, spec string) *unstructured.Unstructured {
	w.Helper()
	o := &unstructured.Unstructured{}
	w.must(yaml.Unmarshal([]byte("spec: {"+w.variables.Replace(spec)+"}"), &o.Object))
	o.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(kind))
	o.SetNamespace(w.ns)
	o.SetName(name)
	return o
}

func (w *world) apply(o *unstructured.Unstructured) error {
	return w.c.Apply(w.Context(), client.ApplyConfigurationFromUnstructured(o.DeepCopy()), client.FieldOwner("git"), client.ForceOwnership)
}
