package operator

import (
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func TestPodNamespaceComesFromTheFlagThenTheServiceAccountThenTheElection(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	file := func(name, content string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	own, empty, none := file("namespace", "egress\n"), file("empty", "\n"), filepath.Join(dir, "none")

	for name, c := range map[string]struct {
		o    Options
		file string
		want string
	}{
		"the flag comes first":                        {Options{podNS: "named", leaderNS: "elections"}, own, "named"},
		"then the service account":                    {Options{leaderNS: "elections"}, own, "egress"},
		"then the election namespace":                 {Options{leaderNS: "elections"}, none, "elections"},
		"an empty file is ignored":                    {Options{leaderNS: "elections"}, empty, "elections"},
		"the flag, although there is no other source": {Options{podNS: "named"}, none, "named"},
	} {
		if got := podNamespace(&c.o, c.file); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}

	// The installation ID is derived from the operator's namespace, so setting the Pod's namespace
	// must not change the ID and disown the instances.
	if a, b := ownNamespace(&Options{}), ownNamespace(&Options{podNS: "named"}); a != b {
		t.Errorf("--pod-namespace changes the operator's namespace from %q to %q", a, b)
	}
}

// If the derived IDs changed, an upgraded operator would take all of its instances for another
// installation's.
func TestOwner_IsDerivedAsReleased(t *testing.T) {
	var stored struct {
		KubeSystemUID types.UID
		Owner         provider.Owner
	}

	data, err := os.ReadFile("../../test/compat/testdata/stored/c9625f6/installation.yaml")
	fatal(t, err)
	fatal(t, yaml.UnmarshalStrict(data, &stored))
	o, err := ParseFlags("--leader-election-namespace=default")
	fatal(t, err)
	system := &corev1.Namespace{Name: "kube-system", UID: stored.KubeSystemUID}
	if got, err := owner(system, o); err != nil || got != stored.Owner {
		t.Errorf("got %+v, %v, want %+v", got, err, stored.Owner)
	}
}

func fatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
