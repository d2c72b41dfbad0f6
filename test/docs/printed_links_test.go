package docs

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

// printedLinks lists the links in the programs, alerts, dashboards, charts and samples. Installed
// copies keep showing them, so a line stays for as long as the previous release has that link.
const printedLinks = "test/docs/testdata/printed-links.txt"

var (
	shippedFile = regexp.MustCompile(`^(api|charts|clients|cmd|config|internal|pkg)/`)
	linkToDocs  = regexp.MustCompile(`docs/[\w/-]+\.md(#[\w-]+)?`)
)

func TestPrintedLinks_KeepWorking(t *testing.T) {
	anchors := map[string]map[string]bool{}
	for _, p := range pages(t) {
		anchors[p.path] = anchorsOf(p)
	}

	for target := range strings.FieldsSeq(read(t, printedLinks)) {
		if why := broken("README.md", target, anchors); why != "" {
			t.Errorf("a release links to %s, but %s", target, why)
		}
	}
}

func TestPrintedLinks_AreAllListed(t *testing.T) {
	listed := strings.Fields(read(t, printedLinks))
	walk(t, func(file string) {
		if !shippedFile.MatchString(file) || strings.HasSuffix(file, "_test.go") {
			return
		}
		for _, target := range linkToDocs.FindAllString(read(t, file), -1) {
			if !slices.Contains(listed, target) {
				t.Errorf("%s links to %s; add that to %s", file, target, printedLinks)
			}
		}
	})
}
