package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/programs"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestTry_GetsEveryPageAndLeavesNothingBehind(t *testing.T) {
	tier.Full(t, "it crawls a limited site for half a minute")

	bin := t.TempDir()
	if err := programs.Install(t.Context(), bin, "epx"); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", bin, ".").CombinedOutput(); err != nil {
		t.Fatalf("go build: %v\n%s", err, out)
	}

	home := t.TempDir()
	cmd := exec.CommandContext(t.Context(), filepath.Join(bin, "try"), "-epx", filepath.Join(bin, "epx"))
	cmd.Dir = home
	// There is no PATH, and the run fails if it obeys any of the user's settings.
	cmd.Env = []string{
		"HOME=" + home, "TMPDIR=" + home, "EPX_DATA_DIR=" + home, "XDG_CACHE_HOME=" + home,
		"HTTPS_PROXY=http://127.0.0.1:0", "EGRESS_API=http://127.0.0.1:0", "DISCOVERY_TOKEN=wrong",
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	for _, want := range []string{
		`Failing .* connection refused`,
		`list-\w+ .* shop\.example +banned`,
		`epx: 250 pages, 0 blocked, 0 failed`,
		`behind the gateway +250 of 250`,
	} {
		if !regexp.MustCompile(want).Match(out) {
			t.Errorf("nothing matches %q in:\n%s", want, out)
		}
	}

	if left, err := os.ReadDir(home); err != nil || len(left) > 0 {
		t.Errorf("the run has left %v behind (%v)", left, err)
	}
}
