package walk

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const demoPage = "docs/getting-started/demo.md"

// demoSteps returns the steps of a section of the demo's page.
func demoSteps(t *testing.T, root, heading string) []step {
	t.Helper()
	steps := sectionsOf(t, filepath.Join(root, demoPage))[heading]
	if len(steps) == 0 {
		t.Fatalf("%s has no section %q", demoPage, heading)
	}
	for i := range steps {
		steps[i].page = demoPage
	}
	return steps
}

// withDemo adds the sections of the demo's page to the steps of a guide, each where the guide first
// links to it. A guide that links to any of them ends with the clean-up.
func withDemo(t *testing.T, root, guide string, steps []step) []step {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, guide))
	if err != nil {
		t.Fatal(err)
	}

	var earlier []step
	for _, heading := range []string{"Start the demo", "Add a vendor"} {
		before, _, linked := strings.Cut(string(text), "demo.md#"+strings.ToLower(strings.ReplaceAll(heading, " ", "-")))
		if !linked {
			continue
		}
		for len(steps) > 0 && steps[0].line <= strings.Count(before, "\n") {
			earlier, steps = append(earlier, steps[0]), steps[1:]
		}
		earlier = append(earlier, demoSteps(t, root, heading)...)
	}

	if len(earlier) == 0 && !strings.Contains(string(text), "demo.md#clean-up") {
		return steps
	}
	return slices.Concat(earlier, steps, demoSteps(t, root, "Clean up"))
}
