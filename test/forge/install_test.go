package forge

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

const module = "github.com/egress-proxies/egress-proxies-operator"

// firstSteps is what a new user types, with placeholders for the quickstart's commands that create a
// pool and crawl. It prints the result of the crawl, and then the vendor's exits as the site sees them.
const firstSteps = `set -e
trap 'epx down --destroy --timeout 2m >&2' EXIT
epx up --demo --detach --listen 127.0.0.1:0 --api-listen 127.0.0.1:0 >&2
eval "$(epx env)"
%s >&2
%s
curl -sS "$ORIGIN/vendor.txt" >vendor.txt
epx import vendor.txt --source acme --attr country=us >&2
url=$(epx url --attr country=us)
for _ in $(seq 1000); do
  curl -sS --fail -w '\n' -x "$url" "$ORIGIN" >>exits
  [ "$(sort -u exits | wc -l)" != 3 ] || break
done
sort -u exits
`

// quickstartCrawl matches the quickstart's pool, its crawl with inspection, and the number of pages
// that the crawl asks for.
var quickstartCrawl = regexp.MustCompile(`(?ms)^\$ (epx create pool [^\n]*).*?^\$ (epx run --inspect [^\n]*/shop/\[1-(\d+)\][^\n]*)`)

// home returns a directory outside the repository that any user can enter.
func home(t *testing.T) string {
	if os.Getenv("SNAPSHOT") != "1" {
		t.Skip("SNAPSHOT is not 1: make test-release makes one and runs this")
	}

	dir := t.TempDir()
	must(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o777)))
	return dir
}

// takeFirstSteps runs firstSteps as a user other than root, who has only the programs in bin.
func takeFirstSteps(t *testing.T, home, bin string, env ...string) {
	t.Helper()
	found := quickstartCrawl.FindStringSubmatch(read(t, "docs/getting-started/quickstart.md"))
	if found == nil {
		t.Fatalf("the quickstart does not match %s", quickstartCrawl)
	}
	pool, crawl, pages := found[1], found[2], found[3]

	cmd := exec.CommandContext(t.Context(), "sh", "-c", fmt.Sprintf(firstSteps, pool, crawl))
	var stderr strings.Builder
	cmd.Dir, cmd.Stderr, cmd.Env = home, &stderr, append(env, "HOME="+home, "PATH="+bin+":/usr/bin:/bin")
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}

	out, err := cmd.Output()
	if want := pages + "\n127.0.81.100\n127.0.81.101\n127.0.81.102\n"; err != nil || string(out) != want {
		t.Errorf("the pages and exits are %q (%v), want %q\n%s", out, err, want, &stderr)
	}
}

func TestInstall_FromTheAllInOneArchive(t *testing.T) {
	dir := home(t)
	const name = "egress-proxies-operator_v0.0.0-snapshot"
	run(t, root, "tar", "-C", dir, "-xzf", "dist/release/"+name+"_all-in-one_linux_"+runtime.GOARCH+".tar.gz")
	takeFirstSteps(t, dir, filepath.Join(dir, name))
}

// The go command gets the module from a git repository on this machine, and everything else from
// its cache.
func TestInstall_WithGoInstall(t *testing.T) {
	dir := home(t)
	repository, err := filepath.Abs(root)
	must(t, err)
	bin, controlPlane := filepath.Join(dir, "bin"), filepath.Join(dir, "plane")
	cache := run(t, root, "go", "env", "GOMODCACHE")
	revision := run(t, root, "git", "rev-parse", "HEAD")

	run(t, dir, "env", "GOBIN="+bin, "GOFLAGS="+os.Getenv("GOFLAGS")+" -modcacherw", "GOMODCACHE="+filepath.Join(dir, "modules"),
		"GOPROXY=file://"+cache+"/cache/download", "GOPRIVATE="+module, "GOSUMDB=off",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+repository+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module,
		"go", "install", module+"/cmd/...@"+revision)

	// Copy the control plane, because tests download nothing, and the other user cannot read our cache.
	cached, err := assets.Ensure(t.Context(), os.Stderr)
	must(t, err)
	run(t, dir, "cp", "-R", cached, controlPlane)
	takeFirstSteps(t, dir, bin, "KUBEBUILDER_ASSETS="+controlPlane)
}
