package diagnosis

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"strconv"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// declaredConclusions reads the constants of the type gatewayapi.Conclusion from their source.
func declaredConclusions(t *testing.T) (conclusions []string) {
	t.Helper()
	paths, _ := filepath.Glob("../../crawl/gatewayapi/*.go")
	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for node := range ast.Preorder(file) {
			if spec, ok := node.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
				if name, ok := spec.Type.(*ast.Ident); ok && name.Name == "Conclusion" {
					value, _ := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
					conclusions = append(conclusions, value)
				}
			}
		}
	}
	return conclusions
}

func TestMeanings_HaveOneRowForEveryConclusion(t *testing.T) {
	var rows []string
	for _, m := range meanings {
		rows = append(rows, string(m.conclusion))
	}
	slices.Sort(rows)

	if want := slices.Sorted(slices.Values(declaredConclusions(t))); !slices.Equal(rows, want) {
		t.Errorf("the table has\n%q, and the gateways conclude\n%q", rows, want)
	}
}

func TestMeanings_AreComplete(t *testing.T) {
	var causes []int
	for _, m := range meanings {
		c := m.conclusion
		if m.words(describer{row: &client.ActivityRow{}}, client.SiteFinding{}).claim == "" {
			t.Errorf("%s has no words", c)
		}
		if (m.gravity == Note) != (m.subject == "") {
			t.Errorf("%s has the gravity %d and the subject %q", c, m.gravity, m.subject)
		}
		if c.IsWarning() != (m.remedy != nil) {
			t.Errorf("%s must have a remedy exactly if it is a warning", c)
		}
		if m.cause != 0 && slices.Contains(causes, m.cause) {
			t.Errorf("%s shares the rank %d with another cause", c, m.cause)
		}
		causes = append(causes, m.cause)
	}
}
