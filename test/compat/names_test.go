package compat

import (
	"bytes"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/egressproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator"
)

const root = "../.."

var record = flag.Bool("record", false, "replace the files in testdata/names with the names that the user docs show")

// kind is a kind of name. Its file in testdata/names has one line for each fact about such a name.
type kind struct {
	// current returns the lines that are true of the repository.
	current func(*testing.T) []string
	// names is a pattern whose groups match the names in a line. A line is recorded only if the user
	// docs show all of them. It is empty if the docs cover the whole kind, as a generated page does.
	names string
}

const (
	fieldNames = `\.(\w+)`
	lastName   = `(\w+)$`
)

func kinds() map[string]kind {
	return map[string]kind{
		"operator-flags":       {current: operatorFlags},
		"egress-gateway-flags": {current: gatewayFlags},
		"epx-commands":         {current: epxCommands},
		"gateway":              {current: gatewayNames},
		"metrics":              {current: metrics},
		"chart-values":         {current: chartValues},
		// The docs refer their readers to the OpenAPI document and to go doc.
		"http-api": {current: httpAPI},
		"go-api":   {current: goAPI},

		"egress-proxy-flags": {proxyFlags, `^--([\w-]+)`},
		"crds":               {crds, fieldNames},
		"reasons":            {reasons, lastName},
		"labels":             {labels, `/(.+)`},
		"alerts":             {alerts, `^\w+ (.+)`},
		"epx-output":         {epxOutput, fieldNames + `|value (\w+)$`},
		"python-api":         {pythonAPI, `^([A-Z]\w+)|\.([a-z]\w+) (?:requires|parameter|keyword)|\.([a-z]\w+)$| (\w+)=|(?:exports|scrapy) (\w+)`},
	}
}

func TestNames_EveryDocumentedNameStillExists(t *testing.T) {
	for name, k := range kinds() {
		t.Run(name, func(t *testing.T) {
			file, now := filepath.Join("testdata", "names", name+".txt"), k.current(t)
			if *record {
				must(t, os.WriteFile(file, []byte(strings.Join(documented(t, now, k.names), "\n")+"\n"), 0o644))
			}
			checkNames(t, file, now)
		})
	}
}

// checkNames checks that each line of file is among the current ones.
func checkNames(t *testing.T, file string, current []string) {
	released := lines(read(t, file))
	if len(released) == 0 {
		t.Fatalf("%s is empty", file)
	}
	for _, line := range released {
		if !slices.Contains(current, line) && !requiresLess(current, line) {
			t.Errorf("released, and now missing or changed: %s", line)
		}
	}
}

// documented returns the sorted lines in which the pattern names finds only names that the user docs
// show.
func documented(t *testing.T, all []string, names string) []string {
	shown, pattern := wordsOfUserDocs(t), regexp.MustCompile(names)
	isHidden := func(name string) bool { return name != "" && !shown[name] }
	return slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(all))), func(line string) bool {
		return slices.ContainsFunc(pattern.FindAllStringSubmatch(line, -1), func(m []string) bool { return slices.ContainsFunc(m[1:], isHidden) })
	})
}

// wordsOfUserDocs returns the words in the code and the headings of the pages for users, and those
// with a capital letter inside a sentence, which is how generated pages name reasons. Words that are
// joined by hyphens or colons count both alone and together.
func wordsOfUserDocs(t *testing.T) map[string]bool {
	pages := slices.Concat(glob(t, "README.md"), glob(t, "clients/python/README.md"), glob(t, "docs/*.md"), glob(t, "docs/*/*.md"), glob(t, "docs/*/*/*.md"))
	naming := regexp.MustCompile("(?s:```.*?```)|`[^`\n]+`|(?m:^#.*)|[a-z,] [A-Z]\\w+")
	alone, joined := regexp.MustCompile(`\w+`), regexp.MustCompile(`\w+(?:[-:]\w+)+`)

	words := map[string]bool{}
	for _, page := range pages {
		if strings.Contains(page, "docs/development/") {
			continue
		}
		text := strings.Join(naming.FindAllString(read(t, page), -1), " ")
		for _, word := range slices.Concat(alone.FindAllString(text, -1), joined.FindAllString(text, -1)) {
			words[word] = true
		}
	}
	return words
}

// requiresLess reports whether the line released lists the required fields of an input, and that
// input now requires only some of them, or none.
func requiresLess(now []string, released string) bool {
	const mark = " requires=["
	path, before, isList := strings.Cut(released, mark)
	fields := func(list string) []string { return strings.Fields(strings.TrimSuffix(list, "]")) }
	isNew := func(field string) bool { return !slices.Contains(fields(before), field) }
	return isList && slices.ContainsFunc(now, func(line string) bool {
		after, found := strings.CutPrefix(line, path+mark)
		return found && !slices.ContainsFunc(fields(after), isNew)
	})
}

// operatorFlags reads the reference page of flags. That page is generated from the operator, and
// its own test keeps it current. The same is true of the page that metrics reads.
func operatorFlags(t *testing.T) (out []string) {
	for _, m := range matches(t, "docs/reference/flags.md", "(?m)^\\| `(--[a-z-]+)` \\| `(\\w+)` \\| (?:`([^`]*)`|–) \\|") {
		if _, err := operator.ParseFlags(m[1] + "=" + m[3]); err != nil {
			t.Errorf("%s rejects its own default: %v", m[1], err)
		}
		out = append(out, fmt.Sprintf("%s %s default=%s", m[1], m[2], m[3]))
	}

	for _, m := range matches(t, "docs/reference/flags.md", "(?m)^\\| `([A-Z_]+)` \\|") {
		out = append(out, "secret variable "+m[1])
	}
	return out
}

func proxyFlags(*testing.T) []string {
	var help bytes.Buffer
	egressproxy.Run([]string{"--help"}, io.Discard, &help)
	return flagsIn(help.String())
}

// flagsIn lists the flags and their defaults in a help text of Go's flag package.
func flagsIn(help string) (out []string) {
	for _, m := range regexp.MustCompile(`(?m)^  -([a-z-]+).*\n.*?(?:\(default (.*)\))?$`).FindAllStringSubmatch(help, -1) {
		out = append(out, fmt.Sprintf("--%s default=%s", m[1], m[2]))
	}
	return out
}

func metrics(t *testing.T) (out []string) {
	for _, m := range matches(t, "docs/reference/metrics.md", "(?m)^\\| `(proxy_operator_\\w+)` \\| (\\w+) \\|([^|]*)\\|") {
		out = append(out, m[1]+" "+m[2])
		for _, label := range regexp.MustCompile(`\w+`).FindAllString(m[3], -1) {
			out = append(out, m[1]+" label "+label)
		}
	}
	return out
}

func alerts(t *testing.T) (out []string) {
	for _, m := range matches(t, "config/components/monitoring/*.yaml", `(?m)^ *- (alert|record): (\S+)`) {
		out = append(out, m[1]+" "+m[2])
	}
	return out
}

// reasons lists the types of conditions, and the reasons of conditions, Events and provider checks,
// wherever they are declared.
func reasons(t *testing.T) (out []string) {
	declared := regexp.MustCompile(`(?m)(?:^(?:\t|const )(?:reason|[Ee]vent|Check|\w*Reason|\w*Condition)[A-Z]\w* += |EventType\w+, )"([A-Z]\w+)"`)
	for _, m := range declared.FindAllStringSubmatch(source(t, "api")+source(t, "internal"), -1) {
		out = append(out, m[1])
	}
	return out
}

// labels lists the keys of labels, annotations and finalizers.
func labels(t *testing.T) (out []string) {
	for _, m := range regexp.MustCompile(`(?:Group \+ "|"crawl\.example\.com)/([a-z-]+)"`).FindAllStringSubmatch(source(t, "api")+source(t, "internal"), -1) {
		out = append(out, "crawl.example.com/"+m[1])
	}
	return out
}

// source returns the Go code below a directory of the repository, without tests.
func source(t *testing.T, dir string) string {
	var all strings.Builder
	must(t, filepath.WalkDir(filepath.Join(root, dir), func(path string, _ fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go") {
			all.WriteString(read(t, path))
		}
		return err
	}))
	return all.String()
}

func chartValues(t *testing.T) (out []string) {
	var walk func(path string, value any)
	walk = func(path string, value any) {
		out = append(out, path)
		fields, nested := value.(object)
		if !nested {
			out = append(out, fmt.Sprintf("%s default=%v", path, value))
		}
		for name, v := range fields {
			walk(path+"."+name, v)
		}
	}

	for _, file := range glob(t, "charts/*/values.yaml") {
		chart := filepath.Base(filepath.Dir(file))
		walk(chart, decode[object](t, file))
		values := decode[object](t, strings.TrimSuffix(file, ".yaml")+".schema.json")
		out = append(out, schema{document: values, input: true}.lines(chart+" schema ", values)...)
	}
	return out
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	data, err := os.ReadFile(path)
	must(t, err)
	return string(data)
}

// decode reads a YAML or JSON file. It fails the test on a field that T does not have.
func decode[T any](t *testing.T, path string) (v T) {
	t.Helper()
	must(t, yaml.UnmarshalStrict([]byte(read(t, path)), &v))
	return v
}

func lines(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
}

// glob returns the files that match a pattern, which is relative to the root of the repository.
func glob(t *testing.T, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, pattern))
	if err != nil || len(files) == 0 {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	return files
}

func matches(t *testing.T, files, pattern string) (out [][]string) {
	t.Helper()
	for _, file := range glob(t, files) {
		out = append(out, regexp.MustCompile(pattern).FindAllStringSubmatch(read(t, file), -1)...)
	}
	return out
}
