package compat

import (
	"bytes"
	"errors"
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

var record = flag.Bool("record", false, "add the current names to testdata/names")

func TestNames_EveryReleasedNameStillExists(t *testing.T) {
	for kind, current := range map[string]func(*testing.T) []string{
		"operator-flags": operatorFlags, "egress-proxy-flags": proxyFlags, "http-api": httpAPI, "crds": crds, "reasons": reasons,
		"metrics": metrics, "alerts": alerts, "chart-values": chartValues, "go-api": goAPI, "python-api": pythonAPI,
		"egress-gateway-flags": gatewayFlags, "gateway": gatewayNames, "gateway-protocol": gatewayProtocol,
		"epx-commands": epxCommands, "epx-output": epxOutput, "lease-store": storedNames,
	} {
		t.Run(kind, func(t *testing.T) {
			file, now := filepath.Join("testdata", "names", kind+".txt"), current(t)

			if *record {
				before, err := os.ReadFile(file)
				if !errors.Is(err, fs.ErrNotExist) {
					must(t, err)
				}
				all := slices.Concat(lines(string(before)), now)
				slices.Sort(all)
				must(t, os.WriteFile(file, []byte(strings.Join(slices.Compact(all), "\n")+"\n"), 0o644))
			}

			released := lines(read(t, file))
			if len(released) == 0 {
				t.Fatalf("%s is empty", file)
			}
			for _, name := range released {
				if !slices.Contains(now, name) && !requiresLess(now, name) {
					t.Errorf("released, and now missing or changed: %s", name)
				}
			}
		})
	}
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

// reasons lists the reasons of conditions, Events and provider checks, wherever they are declared.
func reasons(t *testing.T) (out []string) {
	declared := regexp.MustCompile(`(?m)(?:^(?:\t|const )(?:[Rr]eason|[Ee]vent|Check)[A-Z]\w* += |EventType\w+, )"([A-Z]\w+)"`)
	for _, m := range declared.FindAllStringSubmatch(source(t, "api")+source(t, "internal"), -1) {
		out = append(out, m[1])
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
