// Command typecheck checks the types of a package and of all that it imports, for another platform.
// That finds a call which exists only on Linux, in a fraction of the time that it takes to compile
// the Kubernetes libraries for that platform.
//
//	go run ./hack/typecheck windows_amd64 ./cmd/epx
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

func main() {
	if len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: typecheck OS_ARCH PACKAGE")
		os.Exit(2)
	}
	if err := check(os.Args[1], os.Args[2]); err != nil {
		fmt.Fprintf(os.Stderr, "typecheck: %s: %v\n", os.Args[1], err)
		os.Exit(1)
	}
}

// listed is a package as go list prints it.
type listed struct {
	ImportPath, Dir string
	GoFiles         []string
	// ImportMap has the real paths of the packages that the standard library vendors.
	ImportMap map[string]string
	Standard  bool
}

// importer resolves the imports of one package among those that have been checked.
type importer struct {
	of      listed
	checked map[string]*types.Package
}

func (i importer) Import(path string) (*types.Package, error) {
	return i.checked[cmp.Or(i.of.ImportMap[path], path)], nil
}

func check(platform, pattern string) error {
	system, arch, _ := strings.Cut(platform, "_")
	// go list prints each package after its dependencies.
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap,Standard", pattern)
	list.Env = append(os.Environ(), "GOOS="+system, "GOARCH="+arch, "CGO_ENABLED=0")
	list.Stderr = os.Stderr
	printed, err := list.Output()
	if err != nil {
		return err
	}

	positions := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for decoder := json.NewDecoder(bytes.NewReader(printed)); decoder.More(); {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			return err
		}
		if p.ImportPath == "unsafe" {
			continue
		}

		files, err := parse(positions, p)
		if err != nil {
			return err
		}
		config := types.Config{Importer: importer{p, checked}, Sizes: types.SizesFor("gc", arch), IgnoreFuncBodies: p.Standard}
		if checked[p.ImportPath], err = config.Check(p.ImportPath, positions, files, nil); err != nil {
			return err
		}
	}
	return nil
}

func parse(positions *token.FileSet, p listed) ([]*ast.File, error) {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	return files, nil
}
