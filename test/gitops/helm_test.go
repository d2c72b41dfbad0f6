package gitops

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// chart writes a chart that has these objects, and returns its directory.
func (w *world) chart(objects ...*unstructured.Unstructured) string {
	chart := w.TempDir()
	w.must(os.Mkdir(filepath.Join(chart, "templates"), 0o700))
	w.must(os.WriteFile(filepath.Join(chart, "Chart.yaml"), []byte("{apiVersion: v2, name: crawl, version: 1.0.0}"), 0o600))
	for i, o := range objects {
		manifest, err := o.MarshalJSON()
		w.must(err)
		w.must(os.WriteFile(filepath.Join(chart, "templates", fmt.Sprintf("%d.yaml", i)), manifest, 0o600))
	}
	return chart
}

// helm runs a command with --wait. The error includes its output.
func (w *world) helm(args ...string) error {
	path, err := exec.Command(root+"/hack/tool", "-n", "helm").Output()
	w.must(err)
	home := w.TempDir()
	cmd := exec.Command(strings.TrimSpace(string(path)), append(args, "--namespace", w.ns, "--wait")...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+controlplane.Kubeconfig(w), "HELM_CACHE_HOME="+home, "HELM_CONFIG_HOME="+home, "HELM_DATA_HOME="+home)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// release installs or upgrades the release crawl, so that it has these objects.
func (w *world) release(objects ...*unstructured.Unstructured) error {
	return w.helm("upgrade", "--install", "crawl", w.chart(objects...), "--timeout", "1m")
}

func TestHelm_PassesAReleaseThatCuresItsOwnFaults(t *testing.T) {
	w := newWorld(t)
	w.startOperator()
	const hosts, cost = `hosts: [shop.example]`, `period: Day, maxCost: "1"`
	unpriced, priced := w.object("Proxy", "proxy", external), w.object("Proxy", "proxy", external+`, price: {perGB: "1"}`)
	budget, site := w.object("Budget", "budget", cost), w.object("Site", "new", hosts)

	w.must(w.release(unpriced, w.object("Site", "earlier", hosts)))
	w.must(w.release(priced, budget, site))

	// Faults that the release does not fix still fail it, and the release that corrects them passes.
	shadowed := w.object("Site", "shadowed", hosts)
	if err := w.release(unpriced, budget, site, shadowed); err == nil || !strings.Contains(err.Error(), "shadowed not ready. status: Failed") {
		t.Fatalf("helm returned %v", err)
	}
	w.await(budget, status.FailedStatus, "has no price")
	w.must(w.release(priced, budget, shadowed))
}

func (w *world) awaitPhase(name string, want v1alpha1.Phase) {
	w.Helper()
	eventually.True(w, name+" is "+string(want), func() bool {
		var p v1alpha1.Proxy
		w.must(w.c.Get(w.Context(), client.ObjectKey{Namespace: w.ns, Name: name}, &p))
		return p.Status.Phase == want
	})
}

func TestHelm_ToleratesTheOutageOfAProxyThatHasWorkedOrIsCordoned(t *testing.T) {
	w := newWorld(t)
	stop := w.startOperator()

	var isDown atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) {
		if isDown.Load() {
			panic(http.ErrAbortHandler)
		}
		rw.WriteHeader(http.StatusNoContent)
	}))
	t.Cleanup(server.Close)

	switchable := strings.Replace(external, "$SERVER", strings.TrimPrefix(server.URL, "http://127.0.0.1:"), 1)
	const mistyped = `mode: External, endpoint: {host: 127.0.189.9, port: $PORT}, $CHECK`
	proxy := func(spec string) *unstructured.Unstructured {
		o := w.object("Proxy", "proxy", spec)
		o.SetAnnotations(map[string]string{v1alpha1.AnnotationTolerateOutage: "true"})
		return o
	}

	w.must(w.release(proxy(switchable)))
	isDown.Store(true)
	w.awaitPhase("proxy", v1alpha1.PhaseUnhealthy)
	w.await(proxy(switchable), status.CurrentStatus, "")

	stop()
	w.startOperator()
	w.must(w.release(proxy(switchable+`, tier: 1`), w.object("Site", "shop", `hosts: [shop.example]`)))
	w.must(w.helm("rollback", "crawl", "--timeout", "1m"))

	// An endpoint that has never worked still fails its release, until the Proxy is cordoned.
	if err := w.release(proxy(mistyped)); err == nil || !strings.Contains(err.Error(), "status: Failed") {
		t.Fatalf("helm returned %v", err)
	}
	w.must(w.release(proxy(mistyped + `, cordoned: true`)))

	isDown.Store(false)
	w.must(w.release(proxy(switchable)))
	w.await(proxy(switchable), status.CurrentStatus, "Resource is Ready")
}
