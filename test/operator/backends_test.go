package operator

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

const noProviders = "providers: []\n"

func providersOf(entries ...string) string {
	if len(entries) == 0 {
		return noProviders
	}
	return "providers:\n" + strings.Join(entries, "")
}

// named returns a provider's name that is unique to the world, because ProviderHealth objects have
// no namespace.
func (w *world) named(name string) string { return w.ns + "-" + name }

// file is the path of the providers file.
func (w *world) file() string { return filepath.Join(w.configDir, "providers.yaml") }

// publish replaces the providers file as the kubelet does for a ConfigMap: with another directory
// behind a symlink.
func (w *world) publish(text string) {
	w.Helper()
	before := fmt.Sprintf("..v%d", w.version)
	w.version++
	now := fmt.Sprintf("..v%d", w.version)
	fatal(w.T, errors.Join(
		os.Mkdir(filepath.Join(w.configDir, now), 0o700),
		os.WriteFile(filepath.Join(w.configDir, now, "providers.yaml"), []byte(text), 0o600),
		os.Symlink(now, filepath.Join(w.configDir, "..data_tmp")),
		os.Rename(filepath.Join(w.configDir, "..data_tmp"), filepath.Join(w.configDir, "..data")),
		os.RemoveAll(filepath.Join(w.configDir, before)),
	))
	if w.version == 1 {
		fatal(w.T, os.Symlink("..data/providers.yaml", w.file()))
	}
}

// local returns the configuration of a local provider with the given number of slots in
// 127.0.<subnet>.0/24. Each test has its own subnet.
func (w *world) local(subnet, slots int) string {
	text := fmt.Sprintf("- name: %s\n  type: local\n  local:\n    stateDir: %s\n    allowDestinations: [127.0.0.0/8]\n    pool:\n", w.ns, w.dir)
	for i := range slots {
		text += fmt.Sprintf("    - listen: 127.0.%d.%d\n", subnet, i+1)
	}
	return text
}

// processes returns the PIDs of the world's local proxies.
func (w *world) processes() (pids []int) {
	paths, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, path := range paths {
		cmdline, _ := os.ReadFile(path)
		if strings.Contains(string(cmdline), "egress-proxy") && strings.Contains(string(cmdline), w.dir+"/") {
			pid, _ := strconv.Atoi(strings.Split(path, "/")[2])
			pids = append(pids, pid)
		}
	}
	return pids
}

// noContent passes probes, as a proxy and as a target.
func noContent(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }

// withoutTraceHeaders wraps h, and fails the test if a request has a header that reveals the
// operator's traces.
func withoutTraceHeaders(t *testing.T, h http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		for _, name := range []string{"Traceparent", "Tracestate", "Baggage", "B3", "X-B3-Traceid", "Uber-Trace-Id"} {
			if r.Header.Get(name) != "" {
				t.Errorf("%s %s has the header %s", r.Method, r.URL.Path, name)
			}
		}
		h(w, r)
	}
}

func serve(t *testing.T, h http.HandlerFunc) *httptest.Server {
	s := httptest.NewServer(withoutTraceHeaders(t, h))
	t.Cleanup(s.Close)
	return s
}

// listen serves at an address until the test ends, and returns the address with its port.
func listen(t *testing.T, address string, serve func(net.Listener) error) string {
	t.Helper()
	l := servers.Listen(t, address)
	go serve(l)
	return l.Addr().String()
}

func handling(t *testing.T, h http.HandlerFunc) func(net.Listener) error {
	s := &http.Server{Handler: withoutTraceHeaders(t, h)}
	t.Cleanup(func() { s.Close() })
	return s.Serve
}

// machines serves the world's port at n addresses of 127.0.<subnet>.0/24, which an emulated cloud
// can give to its VMs.
func (w *world) machines(subnet, n int, serve func(net.Listener) error) (addresses []string) {
	w.Helper()
	for i := range n {
		addresses = append(addresses, fmt.Sprintf("127.0.%d.%d", subnet, i+1))
		listen(w.T, fmt.Sprint(addresses[i], ":", w.port), serve)
	}
	return addresses
}

// laggingClock runs behind the real time, so that new VMs are old enough for the garbage collector.
type laggingClock struct{ clock.RealClock }

const clockLag = 2 * time.Minute

func (laggingClock) Now() time.Time                  { return time.Now().Add(-clockLag) }
func (laggingClock) Since(t time.Time) time.Duration { return time.Since(t.Add(clockLag)) }

// cloudOnHost is a world with an emulated Compute Engine.
type cloudOnHost struct {
	*world
	emulator *gcpemulator.Server
}

func (w *world) withCloud(o gcpemulator.Options) *cloudOnHost {
	w.Helper()
	o.Clock = laggingClock{}
	emulator, err := gcpemulator.New(o).Listen(w.Context(), "127.0.0.1:0")
	fatal(w.T, err)
	w.Cleanup(func() { fatal(w.T, emulator.Close()) })
	return &cloudOnHost{w, emulator}
}

// newCloudOnHost returns a world with the provider "cloud", whose VMs pass probes.
func newCloudOnHost(t *testing.T, subnet int) *cloudOnHost {
	t.Helper()
	w := newWorld(t)
	x := w.withCloud(gcpemulator.Options{Addresses: w.machines(subnet, 4, handling(t, noContent))})
	x.publish(providersOf(x.entry("cloud", "project-a", "")))
	return x
}

// entry returns the configuration of a provider of the emulated cloud, with the lines in more appended.
func (x *cloudOnHost) entry(name, project, more string) string {
	return x.gcp(name, project, x.emulator.URL, "anonymous: true") + more
}

func (w *world) gcp(name, project, endpoint, access string) string {
	return fmt.Sprintf("- name: %s\n  type: gcp\n  gcp:\n    project: %s\n    endpoint: %s\n    %s\n    firewall: {existingSourceRanges: [10.0.0.0/8]}\n",
		w.named(name), project, endpoint, access)
}

// calls counts the requests that change something in the cloud.
func (x *cloudOnHost) calls() int {
	return x.emulator.Calls("instances.insert") + x.emulator.Calls("instances.delete") + x.emulator.Calls("disks.delete")
}

// interceptAPI returns the environment variable that makes an operator reach the control plane
// through a reverse proxy. The proxy calls before for each request. It calls after, if that is not
// nil, when the request has ended.
func interceptAPI(t *testing.T, before func(*http.Request) (after func())) (env []string) {
	t.Helper()
	behind, err := url.Parse(apiConfig.Host)
	fatal(t, err)
	transport, err := rest.TransportFor(apiConfig)
	fatal(t, err)

	next := &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(behind) }, Transport: transport, FlushInterval: -1}
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if after := before(r); after != nil {
			defer after() // The reverse proxy panics to end a response that was cut off.
		}
		next.ServeHTTP(w, r)
	})
	t.Cleanup(s.CloseClientConnections)
	return []string{"KUBECONFIG=" + kubeconfigOf(t, s, "")}
}

func kubeconfigOf(t *testing.T, s *httptest.Server, token string) (path string) {
	t.Helper()
	c := clientcmdapi.NewConfig()
	c.Clusters["c"] = &clientcmdapi.Cluster{Server: s.URL}
	if s.TLS != nil {
		c.Clusters["c"].CertificateAuthorityData = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})
	}
	c.AuthInfos["u"] = &clientcmdapi.AuthInfo{Token: token}
	c.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	c.CurrentContext = "x"

	path = filepath.Join(t.TempDir(), "kubeconfig")
	fatal(t, clientcmd.WriteToFile(*c, path))
	return path
}

func tempFile(t *testing.T, name, text string) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), name)
	fatal(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}
