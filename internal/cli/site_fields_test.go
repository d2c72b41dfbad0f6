package cli

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"testing"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitestatus"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
)

// siteField says what the tests cannot derive from the type of a field of SiteSpec.
type siteField struct {
	// flag sets the field in epx create site.
	flag string
	// needsInspection says that passthrough takes the field's effect away.
	needsInspection bool
	// isNotCopied says that --from leaves the field out.
	isNotCopied bool
}

var siteFields = map[string]siteField{
	"hosts":              {flag: "--host=b.example", isNotCopied: true},
	"hostsWithHeader":    {flag: "--hosts-with-header=X-Shop", isNotCopied: true},
	"rules":              {flag: "--banned-text=captcha", needsInspection: true},
	"expect":             {flag: "--expect=price", needsInspection: true},
	"cooldown":           {flag: "--cooldown=5m"},
	"maxTries":           {flag: "--max-tries=2"},
	"controlPath":        {flag: "--control-path=/about", needsInspection: true},
	"repeatablePosts":    {flag: "--repeat-posts=/graphql", needsInspection: true},
	"mirror":             {flag: "--mirror"},
	"streaming":          {flag: "--streaming"},
	"passthrough":        {flag: "--passthrough"},
	"insecureSkipVerify": {flag: "--insecure-skip-verify", needsInspection: true, isNotCopied: true},
	"refuse":             {flag: "--refuse=font", needsInspection: true},
	"robots":             {flag: "--robots=examplebot", needsInspection: true},
	"rateLimit":          {flag: "--rate=2/s"},
	"learning":           {flag: "--no-learning"},
	"maxTier":            {flag: "--max-tier=1"},
}

// Several packages name the fields of a Site one by one. A new field fails this test until each of
// them knows it.
func TestSiteSpec_EveryListOfFieldsIsComplete(t *testing.T) {
	for declared := range reflect.TypeFor[v1alpha1.SiteSpec]().Fields() {
		name, _, _ := strings.Cut(declared.Tag.Get("json"), ",")
		t.Run(name, func(t *testing.T) {
			field, ok := siteFields[name]
			if !ok {
				t.Fatal("add the field to siteFields, and give it a flag in epx create site")
			}

			c := siteFieldCheck{T: t, siteField: field, name: name, index: declared.Index, cluster: fakeCluster(t)}
			c.site = c.create("a.example", field.flag, "--no-wait")
			if c.valueIn(c.site).IsZero() {
				t.Fatalf("%s does not set the field", field.flag)
			}

			c.reachesGateways()
			c.isRejectedBesideHostsWithHeader()
			c.warnsUnderPassthrough()
			c.isCopied()
		})
	}
}

// siteFieldCheck has a Site that sets one field.
type siteFieldCheck struct {
	*testing.T
	siteField
	name    string
	index   []int
	cluster kube.Client
	site    *v1alpha1.Site
}

func (c *siteFieldCheck) valueIn(s *v1alpha1.Site) reflect.Value {
	return reflect.ValueOf(s.Spec).FieldByIndex(c.index)
}

func (c *siteFieldCheck) create(args ...string) *v1alpha1.Site {
	c.Helper()
	var out, notes bytes.Buffer
	code := execute(c.Context(), &factory.Factory{
		Program: factory.NewProgram("linux", strings.Fields("epx create site -o json "+strings.Join(args, " "))),
		Out:     &out, Notes: &notes,
		FakeKube: c.cluster,
	})

	var created v1alpha1.Site
	if err := json.Unmarshal(out.Bytes(), &created); code != 0 || err != nil {
		c.Fatalf("epx create site %s exits with %d: %s%s", args, code, &out, &notes)
	}
	return &created
}

func (c *siteFieldCheck) reachesGateways() {
	sent, _ := sitestatus.TrustedSpec(c.site)
	encoded, _ := json.Marshal(sent)
	var received site.Spec
	if err := json.Unmarshal(encoded, &received); err != nil {
		c.Fatal(err)
	}

	if back := siteobject.Object(&received); !sameJSON(back.Spec, c.site.Spec) {
		c.Errorf("siteobject.Spec, site.Spec or siteobject.Object loses the field; gateways get %s", encoded)
	}
}

func (c *siteFieldCheck) isRejectedBesideHostsWithHeader() {
	if c.name == "hostsWithHeader" {
		return
	}

	platform := c.site.DeepCopy()
	platform.Spec.HostsWithHeader = &v1alpha1.HeaderMatch{Name: "X-Shop"}
	if c.name != "hosts" {
		platform.Spec.Hosts = nil
	}
	manifest, _ := json.Marshal(platform)

	_, err := embedded.Decode(c.Context(), []embedded.File{{Data: manifest}}, "default")
	if err == nil || !strings.Contains(err.Error(), "cannot be combined with "+c.name+";") {
		c.Errorf("beside hostsWithHeader, the error is %v; correct the rule above SiteSpec", err)
	}
}

func (c *siteFieldCheck) warnsUnderPassthrough() {
	relayed := c.site.DeepCopy()
	relayed.Spec.Passthrough = true
	if warnings := advice.SiteWarnings(relayed); len(warnings) > 0 != c.needsInspection {
		c.Errorf("under passthrough, the warnings are %q; correct advice/sites.go", warnings)
	}
}

func (c *siteFieldCheck) isCopied() {
	copied := c.valueIn(c.create("copy.example --from a.example --dry-run"))
	if sameJSON(copied.Interface(), c.valueIn(c.site).Interface()) == c.isNotCopied {
		c.Errorf("--from gives %v; correct overlay in cmd/site/from.go", copied)
	}
	if c.isNotCopied {
		return
	}

	switch isSwitch := !strings.Contains(c.flag, "="); {
	case isSwitch:
		if !c.valueIn(c.create("copy.example --from a.example --dry-run", c.flag+"=false")).IsZero() {
			c.Errorf("%s=false does not override --from; correct overlay in cmd/site/from.go", c.flag)
		}
	case copied.Kind() == reflect.Slice:
		if c.valueIn(c.create("copy.example --from a.example --dry-run", c.flag)).Len() != 2*copied.Len() {
			c.Errorf("%s does not add to the list of --from; correct overlay in cmd/site/from.go", c.flag)
		}
	}
}

func sameJSON(a, b any) bool {
	first, _ := json.Marshal(a)
	second, _ := json.Marshal(b)
	return slices.Equal(first, second)
}
