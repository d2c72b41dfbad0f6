package controlplane

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// ControllerManager runs Kubernetes' garbage collector and namespace controller against the package's
// control plane until the test ends. It skips the test outside of make test-full, and does not wait for
// the controllers to start. They act on the whole cluster, so the test must not be parallel.
func ControllerManager(t testing.TB) {
	t.Helper()
	tier.Full(t, "needs kube-controller-manager")
	Controllers(t, Kubeconfig(t), "garbage-collector-controller", "namespace-controller")
}

// Controllers is like ControllerManager, but runs the named controllers against any control plane, in
// any tier.
func Controllers(t testing.TB, kubeconfig string, names ...string) {
	t.Helper()
	dir, err := assets.EnsureControllerManager(t.Context(), os.Stderr)
	if err != nil {
		t.Fatalf("preparing kube-controller-manager: %v", err)
	}

	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, "kube-controller-manager"),
		"--kubeconfig="+kubeconfig,
		"--controllers="+strings.Join(names, ","),
		"--leader-elect=false",
		"--secure-port=0",
		"--kube-api-qps=200",
		"--kube-api-burst=400",
	)
	var log bytes.Buffer
	cmd.Stderr = &log
	if err := cmd.Start(); err != nil {
		t.Fatalf("starting kube-controller-manager: %v", err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait() // the end of the test's context has killed the process
		if t.Failed() {
			t.Logf("the log of kube-controller-manager ends with:\n%s", log.Bytes()[max(0, log.Len()-4096):])
		}
	})
}
