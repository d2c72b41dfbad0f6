package compat

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"slices"
	"strings"
	"testing"
)

// goAPI lists the exported declarations of the Go client, with their types and without the names of
// parameters.
func goAPI(t *testing.T) (out []string) {
	for _, path := range glob(t, "pkg/client/*.go") {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		must(t, err)

		ast.FileExports(file)
		for _, decl := range file.Decls {
			for _, line := range declared(decl) {
				out = append(out, file.Name.Name+" "+strings.TrimSpace(line))
			}
		}
	}
	return out
}

func declared(decl ast.Decl) (out []string) {
	if f, ok := decl.(*ast.FuncDecl); ok {
		if f.Recv == nil {
			return []string{"func " + f.Name.Name + signature(f.Type)}
		}
		if receiver := fieldTypes(f.Recv); ast.IsExported(strings.TrimPrefix(receiver, "*")) {
			return []string{"method " + receiver + "." + f.Name.Name + signature(f.Type)}
		}
		return nil
	}

	group := decl.(*ast.GenDecl)
	for _, spec := range group.Specs {
		switch s := spec.(type) {
		case *ast.TypeSpec:
			out = append(out, typeLines(s)...)
		case *ast.ValueSpec:
			for i, name := range s.Names {
				line := strings.TrimSpace(fmt.Sprint(group.Tok, " ", name.Name, " ", typeText(s.Type)))
				if group.Tok == token.CONST && i < len(s.Values) {
					line += " = " + types.ExprString(s.Values[i])
				}
				out = append(out, line)
			}
		}
	}
	return out
}

func typeLines(s *ast.TypeSpec) (out []string) {
	structure, ok := s.Type.(*ast.StructType)
	if !ok {
		// An interface is one line, because a new method breaks its implementations.
		return []string{"type " + s.Name.Name + " " + typeText(s.Type)}
	}

	for _, field := range structure.Fields.List {
		if len(field.Names) == 0 {
			out = append(out, "type "+s.Name.Name+" embeds "+typeText(field.Type))
		}
		for _, name := range field.Names {
			out = append(out, "field "+s.Name.Name+"."+name.Name+" "+typeText(field.Type))
		}
	}
	return append(out, "type "+s.Name.Name+" struct")
}

func typeText(e ast.Expr) string {
	switch e := e.(type) {
	case nil:
		return ""
	case *ast.FuncType:
		return "func" + signature(e)
	}
	return types.ExprString(e)
}

func signature(f *ast.FuncType) string {
	return "(" + fieldTypes(f.Params) + ") (" + fieldTypes(f.Results) + ")"
}

func fieldTypes(list *ast.FieldList) string {
	if list == nil {
		return ""
	}
	var all []string
	for _, field := range list.List {
		all = append(all, slices.Repeat([]string{typeText(field.Type)}, max(1, len(field.Names)))...)
	}
	return strings.Join(all, ", ")
}
