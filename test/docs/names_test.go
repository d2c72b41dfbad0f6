package docs

import (
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"sigs.k8s.io/yaml"
)

var (
	word = regexp.MustCompile(`[A-Za-z_][A-Za-z0-9_]*`)

	// These patterns decide which kind of name a code span is.
	envName     = regexp.MustCompile(`^\$?\{?([A-Z][A-Z0-9]*(?:_[A-Z0-9]+)+)\}?(?:=.*)?$`)
	camelName   = regexp.MustCompile(`^[A-Z]+[a-z0-9]+(?:[A-Z][A-Za-z0-9]*)*$`)
	memberName  = regexp.MustCompile(`^[a-z]+[a-zA-Z0-9]*(?:[.\[][A-Za-z0-9.\[\]]+)?$`)
	flagName    = regexp.MustCompile(`^(--[a-z][a-z0-9-]*)(?:[= ].*)?$`)
	pathName    = regexp.MustCompile(`^(?:api|cmd|config|docs|hack|internal|pkg|test|\.ci)/[A-Za-z0-9_./*-]+$`)
	makeCommand = regexp.MustCompile(`(?:^|[;&|$(] *)make ([a-z][a-z0-9-]*)`)
	metricName  = regexp.MustCompile(`proxy_operator_[a-z0-9_]+`)
	fieldName   = regexp.MustCompile(`^(?:spec|status)(?:\.[A-Za-z]+(?:\[\])?)+$`)
	ownKey      = regexp.MustCompile(`(?:^|[^.a-z])crawl\.example\.com/([a-z][a-z-]*)`)
	// In code, a key is either written out or built from the constant Group.
	ownKeyInCode = regexp.MustCompile(`crawl\.example\.com/([a-z][a-z-]*)|Group \+ "/([a-z-]+)"`)
	upper        = regexp.MustCompile(`[A-Z]`)
)

// vocabulary returns every word of the repository's files, and the text of each file. It leaves out
// the pages, pictures, checksums and these tests.
func vocabulary(t *testing.T) (words map[string]bool, text map[string]string) {
	t.Helper()
	words, text = map[string]bool{}, map[string]string{}
	walk(t, func(p string) {
		switch ext := path.Ext(p); {
		case ext == ".md", ext == ".png", ext == ".sum", strings.HasPrefix(p, "test/docs/"):
			return
		}
		text[p] = read(t, p)
		for _, w := range word.FindAllString(text[p], -1) {
			words[w] = true
		}
	})
	return words, text
}

// TestNames checks each code span that looks like one of our names, such as a condition, a reason,
// a variable, or a field of an object or a configuration. The name must appear somewhere in the
// code with the same spelling.
func TestNames(t *testing.T) {
	words, _ := vocabulary(t)
	// The names of these variables are derived from the flags, so the code does not contain them.
	for _, name := range regexp.MustCompile("EPX_[A-Z_]+").FindAllString(read(t, "docs/reference/flags.md"), -1) {
		words[name] = true
	}

	checked := 0
	for _, p := range pages(t) {
		for _, s := range p.spans() {
			for _, name := range namesIn(s.text) {
				checked++
				if !words[name] && !slices.Contains(foreign, name) {
					t.Errorf("%s: `%s`: there is no %s anywhere", p.at(s.line), s.text, name)
				}
			}
		}
	}

	if checked < 500 {
		t.Fatalf("only %d names were found", checked)
	}
}

// namesIn returns the names in a code span that must exist. It returns nil if the span is not a name.
func namesIn(s string) []string {
	if m := envName.FindStringSubmatch(s); m != nil {
		return m[1:2]
	}
	if camelName.MatchString(s) {
		return []string{s}
	}
	if memberName.MatchString(s) && upper.MatchString(s) {
		return word.FindAllString(s, -1)
	}
	return nil
}

// TestFields checks that each code span which begins with spec or status is a field in one of the CRDs.
func TestFields(t *testing.T) {
	known := map[string]bool{}
	for _, plural := range []string{"proxies", "proxypools", "sites", "budgets", "providerhealths"} {
		var crd apiextensionsv1.CustomResourceDefinition
		if err := yaml.Unmarshal([]byte(read(t, "config/crd/crawl.example.com_"+plural+".yaml")), &crd); err != nil {
			t.Fatal(err)
		}
		addFields(known, "", crd.Spec.Versions[0].Schema.OpenAPIV3Schema)
	}

	checked := 0
	for _, p := range pages(t) {
		for _, s := range p.spans() {
			if !fieldName.MatchString(s.text) || slices.Contains(foreign, s.text) {
				continue
			}
			checked++
			if !known[strings.TrimSuffix(s.text, "[]")] {
				t.Errorf("%s: no object has %s", p.at(s.line), s.text)
			}
		}
	}

	if checked < 100 {
		t.Fatalf("only %d members were found", checked)
	}
}

// addFields adds the path of each field below a schema.
func addFields(known map[string]bool, prefix string, schema *apiextensionsv1.JSONSchemaProps) {
	for name, field := range schema.Properties {
		known[prefix+name] = true
		addFields(known, prefix+name+".", &field)
		if field.Items != nil {
			addFields(known, prefix+name+"[].", field.Items.Schema)
		}
	}
}

// TestFlags checks that each code span which begins with -- is a flag of one of our programs, or is
// listed in foreignFlags.
func TestFlags(t *testing.T) {
	flags := ownFlags(t)
	check := func(p page, line int, text string) {
		if m := flagName.FindStringSubmatch(text); m != nil && !flags[m[1]] && !slices.Contains(foreignFlags, m[1]) {
			t.Errorf("%s: none of our programs has a flag %s", p.at(line), m[1])
		}
	}

	for _, p := range pages(t) {
		for _, s := range p.spans() {
			check(p, s.line, s.text)
		}
		for _, b := range p.blocks {
			for i, l := range strings.Split(b.text, "\n") {
				if !strings.Contains(l, "bin/operator ") && !strings.Contains(l, "bin/egress-proxy ") {
					continue
				}
				for f := range strings.FieldsSeq(l) {
					check(p, b.line+i, f)
				}
			}
		}
	}
}

// ownFlags returns the flags in the generated tables of the operator, the gateway and epx, and
// those in the source of egress-proxy.
func ownFlags(t *testing.T) map[string]bool {
	t.Helper()
	flags := map[string]bool{}
	generated := read(t, "docs/reference/flags.md") + read(t, "docs/reference/gateway/running.md") + read(t, "docs/reference/epx.md")
	for _, m := range regexp.MustCompile("(?m)^\\| `(--[a-z0-9-]+)`").FindAllStringSubmatch(generated, -1) {
		flags[m[1]] = true
	}
	if len(flags) < 30 {
		t.Fatalf("docs/reference/flags.md has only %d flags", len(flags))
	}

	const proxy = "internal/dataplane/egressproxy"
	own := len(flags)
	walk(t, func(p string) {
		if path.Dir(p) == proxy && !strings.HasSuffix(p, "_test.go") {
			for _, m := range regexp.MustCompile(`(?:Var|Func|String|Bool|Duration|Int)\((?:&[\w.]+, )?"([a-z-]+)"`).FindAllStringSubmatch(read(t, p), -1) {
				flags["--"+m[1]] = true
			}
		}
	})

	if len(flags) == own {
		t.Fatalf("no flag was found in %s", proxy)
	}
	return flags
}

// TestMetrics checks that each metric which a page names is in the generated
// docs/reference/metrics.md, or is derived from one of those by a histogram or a recording rule.
func TestMetrics(t *testing.T) {
	known := map[string]bool{}
	for _, m := range metricName.FindAllString(read(t, "docs/reference/metrics.md"), -1) {
		for _, suffix := range []string{"", "_bucket", "_sum", "_count"} {
			known[m+suffix] = true
		}
	}

	for _, p := range pages(t) {
		text := read(t, p.path)
		for _, m := range metricName.FindAllStringIndex(text, -1) {
			name := text[m[0]:m[1]]
			if !known[name] && !strings.HasSuffix(name, "_") && !strings.HasPrefix(text[m[1]:], "*") {
				t.Errorf("%s: there is no metric %s", p.at(lineAt(text, m[0])), name)
			}
		}
	}
}

// TestKeys checks that each of our labels, annotations and finalizers which a page names is in the
// code, or in a manifest if only manifests use it.
func TestKeys(t *testing.T) {
	_, text := vocabulary(t)
	known := map[string]bool{}
	for p, s := range text {
		if ext := path.Ext(p); ext == ".go" || ext == ".yaml" || ext == ".tpl" {
			for _, m := range ownKeyInCode.FindAllStringSubmatch(s, -1) {
				known[m[1]+m[2]] = true
			}
		}
	}

	for _, p := range pages(t) {
		text := read(t, p.path)
		for _, m := range ownKey.FindAllStringSubmatchIndex(text, -1) {
			if !known[text[m[2]:m[3]]] {
				t.Errorf("%s: there is no key crawl.example.com/%s", p.at(lineAt(text, m[0])), text[m[2]:m[3]])
			}
		}
	}
}

// TestMakeTargets checks that each target which a page passes to make is in the Makefile.
func TestMakeTargets(t *testing.T) {
	targets := map[string]bool{}
	for _, m := range regexp.MustCompile(`(?m)^([a-z0-9-]+):`).FindAllStringSubmatch(read(t, "Makefile"), -1) {
		targets[m[1]] = true
	}
	check := func(p page, line int, text string) {
		for _, m := range makeCommand.FindAllStringSubmatch(text, -1) {
			if !targets[m[1]] {
				t.Errorf("%s: the Makefile has no target %s", p.at(line), m[1])
			}
		}
	}

	for _, p := range pages(t) {
		for _, s := range p.spans() {
			check(p, s.line, s.text)
		}
		for _, b := range p.blocks {
			if b.language != "sh" && b.language != "bash" && b.language != "console" {
				continue
			}
			for i, l := range strings.Split(b.text, "\n") {
				check(p, b.line+i, strings.TrimPrefix(l, "$ "))
			}
		}
	}
}

// TestPaths checks that each file and directory of the repository which a page names exists.
func TestPaths(t *testing.T) {
	checked := 0
	for _, p := range pages(t) {
		for _, s := range p.spans() {
			if !pathName.MatchString(s.text) || strings.HasPrefix(s.text, madeByReaders) {
				continue
			}
			checked++
			if found, err := filepath.Glob(filepath.Join(root, s.text)); err != nil || len(found) == 0 {
				t.Errorf("%s: there is no %s", p.at(s.line), s.text)
			}
		}
	}

	if checked < 15 {
		t.Fatalf("only %d paths were found", checked)
	}
}
