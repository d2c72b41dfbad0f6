package gitops

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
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

	// Faults that the release does not cure still fail it, and the release that corrects them passes.
	shadowed := w.object("Site", "shadowed", hosts)
	if err := w.release(unpriced, budget, site, shadowed); err == nil || !strings.Contains(err.Error(), "shadowed not ready. status: Failed") {
		t.Fatalf("helm returned %v", err)
	}
	w.await(budget, status.FailedStatus, "has no price")
	w.must(w.release(priced, budget, shadowed))
}
