// Package admin lets a test work as an administrator does. It runs commands in a shell, and compares
// the fields that they print before and after an upgrade.
package admin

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

// Shell runs commands as an administrator does, with the tools on the PATH.
type Shell struct {
	T *testing.T
	// Dir is the working directory.
	Dir string
	env []string
}

// NewShell returns a shell in the repository's root, for a test whose package is directly below test.
func NewShell(t *testing.T) Shell {
	t.Helper()
	root, err := filepath.Abs("../..")
	must(t, err)
	return Shell{T: t, Dir: root, env: []string{"XDG_STATE_HOME=" + t.TempDir()}}
}

// In returns the shell with another working directory.
func (s Shell) In(dir string) Shell {
	s.Dir = dir
	return s
}

// WithKubectl adds a kubectl that uses this kubeconfig.
func (s Shell) WithKubectl(kubeconfig string) Shell {
	s.T.Helper()
	dir, err := assets.EnsureKubectl(s.T.Context(), os.Stderr)
	must(s.T, err)
	return s.With(dir, "KUBECONFIG="+kubeconfig, "KUBECACHEDIR="+s.T.TempDir())
}

// WithHelm adds a Helm with empty caches. Call it while the shell is in the repository's root.
func (s Shell) WithHelm() Shell {
	s.T.Helper()
	dir := s.T.TempDir()
	must(s.T, os.Symlink(s.Run("hack/tool -n helm"), filepath.Join(dir, "helm")))
	return s.With(dir, "HELM_CACHE_HOME="+dir, "HELM_CONFIG_HOME="+dir, "HELM_DATA_HOME="+dir)
}

// With puts a directory first on the PATH and sets variables.
func (s Shell) With(path string, env ...string) Shell {
	// The last value of a variable wins.
	s.env = slices.Concat(s.env, env, []string{"PATH=" + path + ":" + s.Run("printenv PATH")})
	return s
}

// Run returns the output of a script, which must succeed. The script finds args in $1, $2 and so on.
func (s Shell) Run(script string, args ...string) string {
	s.T.Helper()
	// The context outlives the test, so that Run also works during cleanup. The limit leaves time
	// to compile the release with an empty cache.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(s.T.Context()), 15*time.Minute)
	defer cancel()

	cmd := exec.CommandContext(ctx, "bash", append([]string{"-euo", "pipefail", "-c", script, "bash"}, args...)...)
	var stderr bytes.Buffer
	cmd.Dir, cmd.Env, cmd.Stderr, cmd.WaitDelay = s.Dir, append(os.Environ(), s.env...), &stderr, time.Second
	out, err := cmd.Output()
	if err != nil {
		s.T.Fatalf("$ %s\n%s%s%v", script, out, &stderr, err)
	}
	return strings.TrimSpace(string(out))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
