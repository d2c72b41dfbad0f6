package rules

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// promtool runs promtool in dir.
func promtool(t *testing.T, dir string, args ...string) {
	t.Helper()
	tier.Standard(t)
	if _, ok := installed.Find(t, "promtool"); !ok && os.Getenv("REQUIRE_PROMTOOL") == "1" {
		t.Fatal("REQUIRE_PROMTOOL is 1, and there is no promtool")
	}

	cmd := exec.CommandContext(t.Context(), installed.Need(t, "promtool"), args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %v: %v\n%s", args, err, out)
	}
}

func TestPrometheusAcceptsTheRules(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	args := []string{"check", "rules"}
	for _, f := range load(t) {
		f.write(t, dir)
		args = append(args, f.name)
	}
	promtool(t, dir, args...)
}

// TestAlertsFireOnTheirSymptomAlone runs the unit tests in testdata. It removes the alerts'
// annotations, because promtool would compare them word for word, and they do not affect when an
// alert fires.
func TestAlertsFireOnTheirSymptomAlone(t *testing.T) {
	t.Parallel()
	for _, path := range glob(t, "testdata", "*.yaml") {
		name := filepath.Base(path)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			must(t, os.Mkdir(filepath.Join(dir, "rules"), 0o700))
			for _, f := range load(t) {
				for _, g := range f.groups {
					for i := range g.Rules {
						g.Rules[i].Annotations = nil
					}
				}
				f.write(t, filepath.Join(dir, "rules"))
			}

			must(t, os.WriteFile(filepath.Join(dir, name), read(t, path), 0o600))
			promtool(t, dir, "test", "rules", name)
		})
	}
}
