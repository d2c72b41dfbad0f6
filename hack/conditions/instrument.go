package main

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/hack/overlay"
)

// condition is an operand of && or ||. When it is switched off, it counts as true within && and as
// false within ||, so that the other operands decide the result.
type condition struct {
	// key identifies the condition by its file, its function and its text, so that its saved
	// results survive edits elsewhere.
	key      string
	position token.Position
	text     string
}

// switchSource is added to each instrumented package. CONDITIONS_OFF lists the numbers of the
// conditions that are off. A condition's number is appended to the file CONDITIONS_LOG when the
// condition first decides something, which means that its value differs from the one that it has
// when it is off.
const switchSource = `package %s

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"
)

// conditionsLog is nil in a run that keeps no log.
var conditionsLog = func() *os.File {
	name := os.Getenv("CONDITIONS_LOG")
	log, err := os.OpenFile(name, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil && name != "" {
		panic(err)
	}
	return log
}()
var conditionsLogged [%[2]d]atomic.Bool
var conditionsOff = func() (off [%[2]d]bool) {
	for _, field := range strings.Fields(os.Getenv("CONDITIONS_OFF")) {
		if number, _ := strconv.Atoi(field); number < len(off) {
			off[number] = true
		}
	}
	return off
}()

func switchable(number int, whenOff, value bool) bool {
	if value != whenOff && !conditionsLogged[number].Swap(true) {
		conditionsLog.WriteString(strconv.Itoa(number) + "\n")
	}
	if conditionsOff[number] {
		return whenOff
	}
	return value
}
`

// instrumented holds the rewritten sources, in which each condition can be switched off. A
// condition's number is its index in conditions.
type instrumented struct {
	conditions []condition
	sources    overlay.Sources
}

func instrument(dirs []string) (*instrumented, error) {
	in := &instrumented{sources: overlay.Sources{}}
	for _, dir := range dirs {
		if err := in.addPackage(dir); err != nil {
			return nil, err
		}
	}
	return in, nil
}

func (in *instrumented) addPackage(dir string) error {
	absolute, err := filepath.Abs(dir)
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}

	for _, entry := range entries {
		name := entry.Name()
		if filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			continue
		}
		source, err := in.addFile(filepath.Join(dir, name))
		if err != nil {
			return err
		}
		in.sources[filepath.Join(absolute, name)] = source
	}

	in.sources[filepath.Join(absolute, "switchable.go")] = fmt.Sprintf(switchSource, filepath.Base(dir), len(in.conditions))
	return nil
}

// addFile returns the file's source with a call of switchable around each condition. Every line
// keeps its number.
func (in *instrumented) addFile(path string) (string, error) {
	source, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, path, source, parser.SkipObjectResolution)
	if err != nil {
		return "", err
	}

	type insertion struct {
		offset int
		text   string
	}
	var insertions []insertion
	occurrences := map[string]int{}
	for _, declaration := range file.Decls {
		for _, o := range operandsIn(declaration) {
			start := positions.Position(o.Pos())
			insertions = append(insertions,
				insertion{start.Offset, fmt.Sprintf("switchable(%d, %t, ", len(in.conditions), o.operator == token.LAND)},
				insertion{positions.Position(o.End()).Offset, ")"})

			text := types.ExprString(o.Expr)
			key := fmt.Sprintf("%s %s: %s", path, nameOf(declaration), text)
			occurrences[key]++
			in.conditions = append(in.conditions, condition{fmt.Sprintf("%s #%d", key, occurrences[key]), start, text})
		}
	}

	slices.SortFunc(insertions, func(a, b insertion) int { return cmp.Compare(b.offset, a.offset) })
	for _, i := range insertions {
		source = slices.Insert(source, i.offset, []byte(i.text)...)
	}
	return string(source), nil
}

func nameOf(declaration ast.Decl) string {
	if function, ok := declaration.(*ast.FuncDecl); ok {
		return function.Name.Name
	}
	return "var"
}

type operand struct {
	ast.Expr
	operator token.Token
}

// operandsIn returns the operands of && and || in a declaration. It omits guards, and operands that
// are themselves && or || expressions.
func operandsIn(declaration ast.Decl) (operands []operand) {
	for node := range ast.Preorder(declaration) {
		parent, isBinary := node.(*ast.BinaryExpr)
		if !isBinary || !isLogical(parent) {
			continue
		}
		for _, e := range []ast.Expr{parent.X, parent.Y} {
			if inner := ast.Unparen(e); !isLogical(inner) && !isGuard(inner) {
				operands = append(operands, operand{e, parent.Op})
			}
		}
	}

	slices.SortFunc(operands, func(a, b operand) int { return cmp.Compare(a.Pos(), b.Pos()) })
	return operands
}

func isLogical(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && (binary.Op == token.LAND || binary.Op == token.LOR)
}

// isGuard reports whether an expression compares something with nil, or a length with zero.
func isGuard(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	if !ok {
		return false
	}
	left, right := types.ExprString(binary.X), types.ExprString(binary.Y)
	return right == "nil" || (strings.HasPrefix(left, "len(") && right == "0")
}
