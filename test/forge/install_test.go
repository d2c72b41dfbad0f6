package forge

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
)

const module = "github.com/egress-proxies/egress-proxies-operator"

// firstSteps is what a new user types. It prints the exits that the site sees.
const firstSteps = `set -e
trap 'epx down --destroy --timeout 2m >&2' EXIT
epx up --demo --detach --listen 127.0.0.1:0 --api-listen 127.0.0.1:0 >&2
site=$(epx env | sed -n 's/^export ORIGIN=//p')
epx create pool first --replicas 2 --timeout 2m >&2
curl -sS "$site/vendor.txt" >vendor.txt
epx import vendor.txt --source acme >&2
url=$(epx url)
for _ in $(seq 1000); do
  curl -sS --fail -w '\n' -x "$url" "$site" >>exits
  [ "$(sort -u exits | wc -l)" != 5 ] || break
done
sort -u exits
`

// home returns a directory outside the repository that any user can enter.
func home(t *testing.T) string {
	if os.Getenv("SNAPSHOT") != "1" {
		t.Skip("SNAPSHOT is not 1: make test-release makes one and runs this")
	}
	dir := t.TempDir()
	must(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o777)))
	return dir
}

// takeFirstSteps runs them as a user other than root, who has nothing but the programs in bin.
func takeFirstSteps(t *testing.T, home, bin string, env ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", firstSteps)
	var said strings.Builder
	cmd.Dir, cmd.Stderr, cmd.Env = home, &said, append(env, "HOME="+home, "PATH="+bin+":/usr/bin:/bin")
	if os.Geteuid() == 0 {
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 65534, Gid: 65534}}
	}
	out, err := cmd.Output()
	if want := "127.0.81.1\n127.0.81.100\n127.0.81.101\n127.0.81.102\n127.0.81.2\n"; err != nil || string(out) != want {
		t.Errorf("the site saw %q (%v), want %q\n%s", out, err, want, &said)
	}
}

func TestInstall_FromTheAllInOneArchive(t *testing.T) {
	dir := home(t)
	const name = "egress-proxies-operator_v0.0.0-snapshot"
	run(t, root, "tar", "-C", dir, "-xzf", "dist/release/"+name+"_all-in-one_linux_"+runtime.GOARCH+".tar.gz")
	takeFirstSteps(t, dir, filepath.Join(dir, name))
}

// The go command gets the module from a git repository on this machine, and everything else from its cache.
func TestInstall_WithGoInstall(t *testing.T) {
	dir := home(t)
	repository, err := filepath.Abs(root)
	must(t, err)
	bin, plane := filepath.Join(dir, "bin"), filepath.Join(dir, "plane")
	cache := run(t, root, "go", "env", "GOMODCACHE")
	revision := run(t, root, "git", "rev-parse", "HEAD")
	run(t, dir, "env", "GOBIN="+bin, "GOFLAGS="+os.Getenv("GOFLAGS")+" -modcacherw", "GOMODCACHE="+filepath.Join(dir, "modules"),
		"GOPROXY=file://"+cache+"/cache/download", "GOPRIVATE="+module, "GOSUMDB=off",
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://"+repository+".insteadOf", "GIT_CONFIG_VALUE_0=https://"+module,
		"go", "install", module+"/cmd/...@"+revision)
	// Tests download nothing, and the user cannot read our cache.
	cached, err := assets.Ensure(t.Context(), os.Stderr)
	must(t, err)
	run(t, dir, "cp", "-R", cached, plane)
	takeFirstSteps(t, dir, bin, "KUBEBUILDER_ASSETS="+plane)
}
