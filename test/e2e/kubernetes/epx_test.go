//go:build e2e

package kubernetes

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// TestEpx_ReachesTheClusterWithOnlyAKubeconfig covers the port-forwards and the token from the
// operator's Secret.
func TestEpx_ReachesTheClusterWithOnlyAKubeconfig(t *testing.T) {
	program, err := filepath.Abs("../../../dist/e2e-kubernetes/epx")
	must(t, err)
	f := newFleet(t)
	epx := func(args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), program, append([]string{"-n", f.namespace}, args...)...)
		cmd.Env = []string{"HOME=" + t.TempDir(), "PATH=" + os.Getenv("PATH"), "KUBECONFIG=" + os.Getenv("KUBECONFIG")}
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("epx %q: %v\n%s", args, err, out)
		}
		return string(out)
	}

	epx("create", "pool", "cli", "--probe-url", f.site(), "--probe-interval", "1s", "--timeout", "2m")
	exit := f.pods()[0].Status.PodIP
	wait(t, time.Minute, "the proxy being listed as Ready", func() string {
		if out := epx("get", "proxies"); !strings.Contains(out, "Ready") {
			return out
		}
		return ""
	})

	if out := epx("run", "--", "curl", "-sS", "--fail", f.site()); !strings.Contains(out, exit) {
		t.Errorf("the site saw %s, want the exit %s", out, exit)
	}
	if out := epx("doctor", f.site()); !strings.Contains(out, "port-forward") || !strings.Contains(out, "responded with 200 through cli-") {
		t.Errorf("epx doctor printed:\n%s", out)
	}

	epx("delete", "pool", "cli", "--timeout", "2m")
	proved(t, "with only a kubeconfig, epx creates and deletes a pool, and reaches the API and the gateway by port-forward")
}
