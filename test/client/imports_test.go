package client_test

import (
	"go/build"
	"slices"
	"strings"
	"testing"
)

func TestImports_AddOnlyIDNAToACrawlersModule(t *testing.T) {
	all := build.Default
	all.UseAllFiles = true // go mod tidy ignores build constraints
	p, err := all.ImportDir("../../pkg/client", 0)
	must(t, err)

	allowed := []string{"golang.org/x/net/idna", "github.com/egress-proxies/egress-proxies-operator/pkg/client"}
	for _, path := range slices.Concat(p.Imports, p.TestImports, p.XTestImports) {
		if first, _, _ := strings.Cut(path, "/"); strings.Contains(first, ".") && !slices.Contains(allowed, path) {
			t.Errorf("pkg/client or one of its tests imports %s; a test that needs it belongs in test/client", path)
		}
	}
}
