package upgrade

import (
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/go-logr/logr"
	ctrllog "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/test/admin"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

func TestMain(m *testing.M) {
	ctrllog.SetLogger(logr.Discard())
	m.Run()
}

// The files are in the formats of the release. The local provider finds egress-proxy in the
// operator's directory.
const (
	providersFile = `providers:
- name: host
  type: local
  local:
    stateDir: %s
    allowDestinations: [127.0.0.0/8]
    pool:
    - listen: 127.0.141.0/29
- name: cloud
  type: gcp
  gcp:
    project: project-a
    endpoint: %s
    anonymous: true
    firewall: {existingSourceRanges: [10.0.0.0/8]}
`
	crawlerToken = "token-of-the-crawler"
	tokenFile    = "tokens:\n- {name: crawler, token: " + crawlerToken + ", namespaces: [default]}\n"
)

// host is a machine with the release installed in dir/bin and the working tree's programs in
// dir/new. It has an API server without CRDs and an emulated Compute Engine.
type host struct {
	t               *testing.T
	sh              admin.Shell
	dir, kubeconfig string
	api, metrics    string
	// port is the port of every proxy. Each proxy has its own loopback address.
	port  int
	cloud *gcpemulator.Server
}

func newHost(t *testing.T) *host {
	t.Helper()
	h := &host{t: t, dir: t.TempDir(), api: ports.Address(t), metrics: ports.Address(t), port: ports.Reserve(t)}
	h.kubeconfig = filepath.Join(h.dir, "kubeconfig")
	h.sh = admin.NewShell(t).WithKubectl(h.kubeconfig)
	h.sh.Run(`test/upgrade/build "$1" manifests programs crawler`, h.dir)
	must(t, programs.Install(t.Context(), filepath.Join(h.dir, "new"), "operator", "egress-proxy", "egress-gateway"))

	env, err := controlplane.New(t.Context())
	must(t, err)
	env.CRDDirectoryPaths = nil
	_, stop, err := controlplane.Start(env)
	t.Cleanup(func() { must(t, stop()) })
	must(t, err)
	write(t, h.kubeconfig, string(env.KubeConfig))

	vms := []string{h.forwardProxy("127.0.142.1", false), h.forwardProxy("127.0.142.2", false)}
	h.cloud, err = gcpemulator.New(gcpemulator.Options{Addresses: vms}).Listen(t.Context(), "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { must(t, h.cloud.Close()) })

	write(t, filepath.Join(h.dir, "providers.yaml"), fmt.Sprintf(providersFile, filepath.Join(h.dir, "state"), h.cloud.URL))
	write(t, filepath.Join(h.dir, "tokens.yaml"), tokenFile)
	certificate, key, err := authority.Generate(time.Now())
	must(t, err)
	write(t, filepath.Join(h.dir, "ca.crt"), string(certificate))
	write(t, filepath.Join(h.dir, "ca.key"), string(key))

	t.Cleanup(func() {
		for _, pid := range h.proxyPIDs() {
			_ = syscall.Kill(pid, syscall.SIGKILL) // it may have ended
		}
	})
	return h
}

// forwardProxy emulates the proxy on a VM or at a vendor, and returns its address. It rejects a
// wrong password, and a missing one if needsLogin is set.
func (h *host) forwardProxy(ip string, needsLogin bool) string {
	isLogin := forwardproxy.StaticCredentials("crawler", "first-password")
	servers.Proxy(h.t, servers.Listen(h.t, net.JoinHostPort(ip, strconv.Itoa(h.port))), forwardproxy.Config{
		Dial: new(net.Dialer).DialContext,
		Authorize: func(username, password string, given bool) bool {
			return isLogin(username, password, given) || !given && !needsLogin
		},
	})
	return ip
}

func (h *host) startOperator(log string) *process {
	h.t.Helper()
	return h.start("operator", log,
		"--providers-config=providers.yaml", "--require-auth", "--token-file=tokens.yaml", "--external-allow-cidrs=127.0.0.0/8",
		"--lease-store=file://"+filepath.Join(h.dir, "leases.db"), "--inspect-ca-cert-file=ca.crt", "--inspect-ca-key-file=ca.key",
		"--discovery-bind-address="+h.api, "--metrics-bind-address="+h.metrics, "--metrics-secure=false", "--health-probe-bind-address=0",
		"--drift-poll=1s", "--provisioning-poll=1s", "--deletion-poll=1s", "--gc-interval=10s", "--gc-min-age=1m")
}

// process is a running program of the host.
type process struct {
	t     *testing.T
	cmd   *exec.Cmd
	ended chan error
}

func (p *process) terminate() { must(p.t, p.cmd.Process.Signal(syscall.SIGTERM)) }

// awaitEnd fails the test unless the program exits with 0.
func (p *process) awaitEnd() { must(p.t, eventually.Receive(p.t, "the end of "+p.cmd.Path, p.ended)) }

// start runs a program in bin.
func (h *host) start(program, log string, flags ...string) *process {
	h.t.Helper()
	out, err := os.Create(filepath.Join(h.dir, log))
	must(h.t, err)
	defer out.Close()

	cmd := exec.Command(filepath.Join(h.dir, "bin", program), flags...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = h.dir, out, out
	cmd.Env = []string{"KUBECONFIG=" + h.kubeconfig, "GATEWAY_TOKEN=token-of-the-gateways"}
	must(h.t, cmd.Start())

	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait(); close(ended) }()
	h.t.Cleanup(func() {
		_ = cmd.Process.Kill() // it may have ended
		<-ended
		if h.t.Failed() {
			h.t.Logf("%s:\n%s", log, h.log(log))
		}
	})

	return &process{t: h.t, cmd: cmd, ended: ended}
}

func (h *host) log(name string) string {
	text, err := os.ReadFile(filepath.Join(h.dir, name))
	must(h.t, err)
	return string(text)
}

// proxyPIDs returns the processes of egress-proxy that were started from this host's directory.
func (h *host) proxyPIDs() (pids []int) {
	entries, err := os.ReadDir("/proc")
	must(h.t, err)
	for _, entry := range entries {
		// Not every entry is a running process.
		cmdline, _ := os.ReadFile(filepath.Join("/proc", entry.Name(), "cmdline"))
		if pid, err := strconv.Atoi(entry.Name()); err == nil && strings.HasPrefix(string(cmdline), filepath.Join(h.dir, "bin", "egress-proxy")) {
			pids = append(pids, pid)
		}
	}
	return pids
}

// stateFiles returns the names and checksums of the local provider's records and credential files.
func (h *host) stateFiles() string { return h.sh.In(h.dir).Run("sha256sum state/*.json state/*.auth") }

// cloudChanges counts the calls to the cloud that are not reads, by method.
func (h *host) cloudChanges() map[string]int {
	calls := h.cloud.AllCalls()
	maps.DeleteFunc(calls, func(method string, _ int) bool {
		return strings.Contains(method, ".get") || strings.HasSuffix(strings.ToLower(method), "list") || strings.HasSuffix(method, ".wait")
	})
	return calls
}

func write(t *testing.T, file, text string) {
	t.Helper()
	must(t, os.WriteFile(file, []byte(text), 0o600))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
