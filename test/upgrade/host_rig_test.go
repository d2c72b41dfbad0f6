package upgrade

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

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
	sh              shell
	dir, kubeconfig string
	api, metrics    string
	// port is the port of every proxy. Each proxy has its own loopback address.
	port  int
	cloud *gcpemulator.Server
}

// releases lists the commits that count as released, oldest first.
var releases = []string{
	"c9625f6", "95653cd", "d928ec2", "3900f45b", "dc8f7f57", "a33de8e8", "f1c54f7e", "b67b3b75", "056d6092",
}

// eachRelease runs test for each release.
func eachRelease(t *testing.T, test func(t *testing.T, release string)) {
	eachReleaseSince(t, "c9625f6", test)
}

// eachReleaseSince leaves out the releases before first.
func eachReleaseSince(t *testing.T, first string, test func(t *testing.T, release string)) {
	for _, release := range releases[slices.Index(releases, first):] {
		t.Run(release, func(t *testing.T) { test(t, release) })
	}
}

func newHost(t *testing.T, release string) *host {
	t.Helper()
	h := &host{t: t, dir: t.TempDir(), api: ports.Address(t), metrics: ports.Address(t), port: ports.Reserve(t)}
	h.kubeconfig = filepath.Join(h.dir, "kubeconfig")
	h.sh = newShell(t).withKubectl(h.kubeconfig)
	h.sh.run(`test/upgrade/build "$2" "$1" manifests programs crawler; go build -o "$1/new/" ./cmd/operator ./cmd/egress-proxy`, h.dir, release)

	env, err := controlplane.New(t.Context())
	must(t, err)
	env.CRDDirectoryPaths = nil
	_, stop, err := controlplane.Start(env)
	t.Cleanup(func() { must(t, stop()) })
	must(t, err)
	write(t, h.kubeconfig, string(env.KubeConfig))

	vms := []string{h.forwardProxy("127.0.142.1", false), h.forwardProxy("127.0.142.2", false)}
	// Releases up to 0.9.0 send returnPartialSuccess, which the API no longer defines.
	h.cloud, err = gcpemulator.New(gcpemulator.Options{Addresses: vms, AcceptUndefined: true}).Listen(t.Context(), "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { must(t, h.cloud.Close()) })

	write(t, filepath.Join(h.dir, "providers.yaml"), fmt.Sprintf(providersFile, filepath.Join(h.dir, "state"), h.cloud.URL))
	write(t, filepath.Join(h.dir, "tokens.yaml"), tokenFile)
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
	login := "Basic " + base64.StdEncoding.EncodeToString([]byte("crawler:first-password"))
	forward := &httputil.ReverseProxy{Rewrite: func(*httputil.ProxyRequest) {}, Transport: &http.Transport{}}
	servers.Site(h.t, net.JoinHostPort(ip, strconv.Itoa(h.port)), func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Proxy-Authorization"); got != login && (needsLogin || got != "") {
			w.WriteHeader(http.StatusProxyAuthRequired)
			return
		}
		forward.ServeHTTP(w, r)
	})
	return ip
}

// startOperator runs bin/operator with flags that every release has, and with the given ones.
func (h *host) startOperator(log string, flags ...string) (stop func()) {
	h.t.Helper()
	return h.start("operator", log, append(flags,
		"--providers-config=providers.yaml", "--require-auth", "--token-file=tokens.yaml", "--external-allow-cidrs=127.0.0.0/8",
		"--discovery-bind-address="+h.api, "--metrics-bind-address="+h.metrics, "--metrics-secure=false", "--health-probe-bind-address=0",
		"--drift-poll=1s", "--provisioning-poll=1s", "--deletion-poll=1s", "--gc-interval=10s", "--gc-min-age=1m")...)
}

// start runs a program in bin. stop returns when it has shut down.
func (h *host) start(program, log string, flags ...string) (stop func()) {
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

	return func() {
		must(h.t, cmd.Process.Signal(syscall.SIGTERM))
		must(h.t, eventually.Receive(h.t, "the end of "+program, ended))
	}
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
func (h *host) stateFiles() string { return h.sh.in(h.dir).run("sha256sum state/*.json state/*.auth") }

// cloudChanges counts the calls to the cloud that are not reads, by method.
func (h *host) cloudChanges() map[string]int {
	calls := h.cloud.AllCalls()
	maps.DeleteFunc(calls, func(method string, _ int) bool {
		return strings.Contains(method, ".get") || strings.HasSuffix(strings.ToLower(method), "list") || strings.HasSuffix(method, ".wait")
	})
	return calls
}
