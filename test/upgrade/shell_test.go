package upgrade

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

// shell runs commands as an administrator does, with the tools on the PATH.
type shell struct {
	t   *testing.T
	dir string
	env []string
}

// newShell returns a shell in the repository's root.
func newShell(t *testing.T) shell {
	t.Helper()
	root, err := filepath.Abs("../..")
	must(t, err)
	return shell{t: t, dir: root, env: []string{"XDG_STATE_HOME=" + t.TempDir()}}
}

func (s shell) in(dir string) shell {
	s.dir = dir
	return s
}

func (s shell) withKubectl(kubeconfig string) shell {
	s.t.Helper()
	dir, err := assets.EnsureKubectl(s.t.Context(), os.Stderr)
	must(s.t, err)
	return s.with(dir, "KUBECONFIG="+kubeconfig, "KUBECACHEDIR="+s.t.TempDir())
}

func (s shell) withHelm() shell {
	s.t.Helper()
	dir := s.t.TempDir()
	must(s.t, os.Symlink(s.run("hack/tool -n helm"), filepath.Join(dir, "helm")))
	return s.with(dir, "HELM_CACHE_HOME="+dir, "HELM_CONFIG_HOME="+dir, "HELM_DATA_HOME="+dir)
}

// with puts a directory first on the PATH and sets variables.
func (s shell) with(path string, env ...string) shell {
	// The last value of a variable wins.
	s.env = slices.Concat(s.env, env, []string{"PATH=" + path + ":" + s.run("printenv PATH")})
	return s
}

// run returns the output of a script, which must succeed. The script finds args in $1, $2 and so on.
func (s shell) run(script string, args ...string) string {
	s.t.Helper()
	// The context outlives the test, so that run also works during cleanup. The limit leaves time
	// to compile the release with an empty cache.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.t.Context()), 15*time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, "bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = s.dir, append(os.Environ(), s.env...), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		s.t.Fatalf("$ %s\n%s%s%v", script, out, &stderr, err)
	}
	return strings.TrimSpace(string(out))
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
