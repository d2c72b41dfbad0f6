package docs

import (
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"
)

const installGuide = "docs/getting-started/install.md"

func TestSamples_SquidHasMemoryForAllItsDescriptors(t *testing.T) {
	// A Pod has 16,384 descriptors. Each tunnel takes two of them, and about 92 KiB.
	const needed = 16384 / 2 * 92 << 10
	for _, file := range []string{
		installGuide, "config/samples/providers-config.yaml", "config/samples/proxy_kubernetes.yaml",
		"config/samples/overlay/providers.yaml", "config/samples/overlay-one-namespace/providers.yaml",
	} {
		found := regexp.MustCompile(`small: .*limits: \{memory: (\w+)\}`).FindStringSubmatch(read(t, file))
		if found == nil {
			t.Fatalf("%s has no memory limit for Squid", file)
		}
		if limit := resource.MustParse(found[1]); limit.Value() < needed {
			t.Errorf("%s limits Squid to %s, and its tunnels can take %d MiB", file, found[1], needed>>20)
		}
	}
}

func TestInstall_GoogleCloudHasAValidProviderAndTheDocumentedRole(t *testing.T) {
	_, text, _ := strings.Cut(read(t, installGuide), "$ cat >values.yaml <<END\n")
	text, _, _ = strings.Cut(text, "\nEND\n")
	text = strings.NewReplacer("$PROJECT", "project-a", "$CLUSTER_RANGE", "198.18.0.7/32").Replace(text)
	var values struct{ Providers struct{ Entries []any } }
	if err := yaml.Unmarshal([]byte(text), &values); err != nil || len(values.Providers.Entries) == 0 {
		t.Fatalf("the values have no provider (%v):\n%s", err, text)
	}

	file, err := yaml.Marshal(map[string]any{"providers": values.Providers.Entries})
	if err == nil {
		err = build(t, string(file))
	}
	if err != nil {
		t.Error(err)
	}

	_, role, _ := strings.Cut(read(t, "config/samples/gcp-role.yaml"), "\n")
	if !strings.Contains(read(t, "docs/providers/gcp.md"), "# role.yaml\n"+role+"```") {
		t.Error("config/samples/gcp-role.yaml differs from the role in docs/providers/gcp.md")
	}
}
