package cli

import (
	"net/http"
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestRun_RemovesTheTemporaryFilesOfAKilledRun(t *testing.T) {
	tier.Standard(t)
	t.Parallel()
	r, temporary := newRunRig(t, map[string]http.HandlerFunc{"shop.test": nil}), t.TempDir()
	r.env = append(r.env, "TMPDIR="+temporary)
	run := func(script string) *exec.Cmd {
		return r.epx(t.Context(), slices.Concat([]string{"run", "--inspect"}, r.inputs, []string{"--", "sh", "-c", script})...)
	}

	run("kill -KILL " + epxPID).Run()
	if left, _ := os.ReadDir(temporary); len(left) != 1 {
		t.Fatalf("the killed run has left %v", left)
	}
	if out, err := run("true").CombinedOutput(); err != nil {
		t.Fatalf("%v:\n%s", err, out)
	}
	if left, _ := os.ReadDir(temporary); len(left) > 0 {
		t.Errorf("the next run has left %v", left)
	}
}
