package docs

import (
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/gcp"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kubernetes"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/local"
)

func TestTheListsOfProviderTypesAgree(t *testing.T) {
	const chart = "charts/egress-proxies-operator/"
	var described []string
	for _, typ := range catalog.All() {
		described = append(described, typ.Name)
		var lists []string
		if typ.Instance != catalog.Process { // The chart cannot run processes.
			lists = append(lists, "values.schema.json", "templates/_checks.tpl")
		}
		if typ.Cloud != nil {
			lists = append(lists, "templates/_volumes.tpl")
		}
		for _, file := range lists {
			if !strings.Contains(read(t, chart+file), `"`+typ.Name+`"`) {
				t.Errorf("%s does not list the type %s", chart+file, typ.Name)
			}
		}
	}

	slices.Sort(described)
	if implemented := registry.Types(factories()); !slices.Equal(described, implemented) {
		t.Errorf("package catalog describes %q, but package providers implements %q", described, implemented)
	}
}

// TestTheFeatureMatrix checks the table of features in docs/providers/README.md against the
// providers' Go types, for the features that an interface shows.
func TestTheFeatureMatrix(t *testing.T) {
	types := []reflect.Type{
		reflect.TypeFor[*local.Provider](), reflect.TypeFor[*kubernetes.Provider](), reflect.TypeFor[*gcp.Provider](), reflect.TypeFor[*kvm.Provider](),
		reflect.TypeFor[*cloudvm.Provider](), // aws, digitalocean and hetzner
	}

	page := read(t, "docs/providers/README.md")
	for row, able := range map[string]reflect.Type{
		"Updates credentials in place":           reflect.TypeFor[provider.CredentialUpdater](),
		"Detects a stopped instance immediately": reflect.TypeFor[provider.Watcher](),
	} {
		line := regexp.MustCompile(`(?m)^\| ` + row + `.*$`).FindString(page)
		cells := strings.Split(strings.Trim(line, "| "), " | ")
		if len(cells) != len(types)+1 {
			t.Errorf("docs/providers/README.md has no row %q with a cell for each provider: %q", row, line)
			continue
		}
		for i, typ := range types {
			if says := strings.HasPrefix(cells[i+1], "yes"); says != typ.Implements(able) {
				t.Errorf("docs/providers/README.md: %s: %s: it says %q, the type says %t", row, typ, cells[i+1], !says)
			}
		}
	}
}

// TestTheReasons checks that docs/operations/troubleshooting.md has a row for each reason that a
// condition of a Proxy can have.
func TestTheReasons(t *testing.T) {
	page := read(t, "docs/operations/troubleshooting.md")
	found := 0
	for _, m := range regexp.MustCompile(`(?m)^\tReason\w+ += "(\w+)"`).FindAllStringSubmatch(read(t, "api/v1alpha1/names.go"), -1) {
		found++
		if !regexp.MustCompile("(?m)^\\| .*`" + m[1] + "`").MatchString(page) {
			t.Errorf("docs/operations/troubleshooting.md has no row for the reason %s", m[1])
		}
	}

	if found < 20 {
		t.Fatalf("only %d reasons were found in api/v1alpha1/names.go", found)
	}
}
