package walk

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/publicsite"
)

// publicRig runs real clients against a site that looks public, in a network that has only loopback.
type publicRig struct {
	*publicsite.Site
	root string
}

// newPublicRig returns false in the process that has run the test again in its own namespaces. Only
// that process has a network, so it first calls prepare, which may be nil. The rig's scripts get the
// result as $PREPARED.
func newPublicRig(t *testing.T, prepare func(t *testing.T, root string) string, needs ...string) (r publicRig, isInside bool) {
	t.Helper()
	r.root = repositoryRoot(t)
	require(t, needs...)
	if !isolated.Inside() {
		if prepare != nil {
			t.Setenv("PREPARED", prepare(t, r.root))
		}
		isolated.Rerun(t)
		return r, false
	}

	r.Site = publicsite.Start(t)
	return r, true
}

// env returns an environment with a new home directory, in which $LIST are the flags for the rig's proxy.
func (r publicRig) env(t *testing.T) (env []string, home string) {
	t.Helper()
	// t.TempDir is too long a name for the socket that Chromium creates below it.
	home, err := os.MkdirTemp("", "home") //nolint:usetesting // see above
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(home) })

	return []string{
		"PATH=" + filepath.Join(r.root, "bin") + ":" + os.Getenv("PATH"), "HOME=" + home, "TMPDIR=" + home,
		"LIST=" + strings.Join(r.Flags, " "), "PREPARED=" + os.Getenv("PREPARED"),
	}, home
}

// shell starts a shell in a new home directory that has the files.
func (r publicRig) shell(t *testing.T, files map[string]string) *shell {
	t.Helper()
	env, home := r.env(t)
	writeFiles(t, home, files)
	return newShell(t, home, env)
}

// wantNoDirectRequest checks that the site has never seen this host's address.
func (r publicRig) wantNoDirectRequest(t *testing.T) {
	t.Helper()
	if direct := r.Paths("direct"); len(direct) > 0 {
		t.Errorf("these requests have come directly: %q", direct)
	}
}

// expect runs a command, and compares its output as that of a guide.
func (s *shell) expect(t *testing.T, command string, want ...string) {
	t.Helper()
	step{command: command, want: want, limit: 5 * time.Minute}.check(t, s, t.Name())
}

func writeFiles(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// nodeModules installs the npm packages of the guides, and returns their directory.
func nodeModules(t *testing.T, _ string) string {
	t.Helper()
	return filepath.Join(installClients(t).dir, "node_modules")
}

// currentPython returns the directory of a Python environment with a newer Scrapy than Debian's.
func currentPython(t *testing.T, root string) string {
	t.Helper()
	install := exec.CommandContext(t.Context(), filepath.Join(root, "hack/python-env"))
	install.Stderr = os.Stderr
	prefix, err := install.Output()
	if err != nil {
		t.Fatal(err)
	}

	if len(prefix) == 0 {
		t.Skip("a current Scrapy cannot be installed without micromamba")
	}
	return strings.TrimSpace(string(prefix))
}
