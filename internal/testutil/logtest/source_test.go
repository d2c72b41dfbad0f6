package logtest_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const root = "../../.."

// sources parses the files that are in the operator's binary or may come to be, by package.
func sources(t *testing.T) map[string][]*ast.File {
	t.Helper()
	out := map[string][]*ast.File{}
	for _, top := range []string{"cmd/operator", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, top), func(path string, e fs.DirEntry, err error) error {
			if err != nil || e.IsDir() || !strings.HasSuffix(path, ".go") ||
				strings.HasSuffix(path, "_test.go") || strings.Contains(path, "/egressproxy/") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			out[filepath.Dir(path)] = append(out[filepath.Dir(path)], file)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}

	if len(out) < 20 {
		t.Fatalf("only %d packages", len(out))
	}
	return out
}

// constants are the integers that a package names.
func constants(files []*ast.File) map[string]int {
	out := map[string]int{}
	for _, f := range files {
		ast.Inspect(f, func(n ast.Node) bool {
			if s, ok := n.(*ast.ValueSpec); ok {
				for i, name := range s.Names {
					if i < len(s.Values) {
						if v, ok := integer(s.Values[i], nil); ok {
							out[name.Name] = v
						}
					}
				}
			}
			return true
		})
	}
	return out
}

func integer(e ast.Expr, named map[string]int) (v int, ok bool) {
	switch e := e.(type) {
	case *ast.BasicLit:
		v, err := strconv.Atoi(e.Value)
		return v, err == nil
	case *ast.Ident:
		v, ok = named[e.Name]
	}
	return v, ok
}

func documentation(t *testing.T) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(root, "docs", "reference", "logs.md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// TestEveryLevelIsDocumented: the code uses the levels of docs/reference/logs.md, all of them and
// no others.
func TestEveryLevelIsDocumented(t *testing.T) {
	t.Parallel()
	documented, used := map[int]bool{}, map[int]bool{}
	for _, row := range regexp.MustCompile(`(?m)^\| (\d) \| `).FindAllStringSubmatch(documentation(t), -1) {
		v, err := strconv.Atoi(row[1])
		if err != nil {
			t.Fatal(err)
		}
		documented[v] = true
	}

	for dir, files := range sources(t) {
		named := constants(files)
		for _, f := range files {
			ast.Inspect(f, func(n ast.Node) bool {
				call, ok := n.(*ast.CallExpr)
				if !ok || len(call.Args) != 1 {
					return true
				}
				if s, ok := call.Fun.(*ast.SelectorExpr); !ok || s.Sel.Name != "V" {
					return true
				}

				v, ok := integer(call.Args[0], named)
				if used[v] = true; !ok || !documented[v] {
					t.Errorf("%s: V(%d), constant %t, is in no row of docs/reference/logs.md", dir, v, ok)
				}
				return true
			})
		}
	}

	used[0] = true // Info without V
	for v := range documented {
		if !used[v] {
			t.Errorf("docs/reference/logs.md has level %d, the code has not", v)
		}
	}
}

// TestPromisedMessagesAreInTheCode: people alert on the messages that logs.md lists, and on those
// that a release has listed.
func TestPromisedMessagesAreInTheCode(t *testing.T) {
	t.Parallel()
	released, err := os.ReadFile("testdata/released.txt")
	if err != nil {
		t.Fatal(err)
	}

	promised := strings.Split(strings.TrimSpace(string(released)), "\n")
	_, section, _ := strings.Cut(documentation(t), "\n## Warnings and errors\n")
	rows := regexp.MustCompile("(?m)^\\| `([^`]+)` \\|").FindAllStringSubmatch(section, -1)
	if len(rows) == 0 {
		t.Error("docs/reference/logs.md lists no messages")
	}

	for _, row := range rows {
		promised = append(promised, row[1])
	}
	texts := literals(t)
	for _, message := range promised {
		// Some callers add the prefix to a text that they also use elsewhere.
		bare := strings.TrimPrefix(message, "WARNING: ")
		if !slices.ContainsFunc(texts, func(text string) bool {
			return strings.HasPrefix(text, message) || strings.HasPrefix(text, bare)
		}) {
			t.Errorf("no text in the code begins with %q", message)
		}
	}
}

// literals returns the string literals of the sources.
func literals(t *testing.T) (out []string) {
	t.Helper()
	for _, files := range sources(t) {
		for _, f := range files {
			for n := range ast.Preorder(f) {
				if literal, ok := n.(*ast.BasicLit); ok {
					if text, err := strconv.Unquote(literal.Value); err == nil {
						out = append(out, text)
					}
				}
			}
		}
	}
	return out
}
