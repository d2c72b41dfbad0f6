package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store/file"
)

const addSamples = "make the samples contain it, and write new ones as doc.go says"

// structs maps the name of a struct to the types of its JSON fields. They are read from the source,
// because most stored types are not exported.
type structs map[string]map[string]ast.Expr

func structsIn(t *testing.T, paths ...string) structs {
	all := structs{}
	for _, path := range paths {
		parsed, err := parser.ParseFile(token.NewFileSet(), filepath.Join(root, path), nil, parser.SkipObjectResolution)
		must(t, err)
		for node := range ast.Preorder(parsed) {
			if spec, ok := node.(*ast.TypeSpec); ok {
				all[spec.Name.Name] = jsonFields(spec.Type)
			}
		}
	}
	return all
}

// jsonFields returns nothing unless typ is a struct with JSON tags.
func jsonFields(typ ast.Expr) map[string]ast.Expr {
	structure, ok := typ.(*ast.StructType)
	if !ok {
		return nil
	}

	fields := map[string]ast.Expr{}
	for _, field := range structure.Fields.List {
		if field.Tag != nil {
			name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(field.Tag.Value, "`")).Get("json"), ",")
			fields[name] = field.Type
		}
	}
	return fields
}

// visit calls found for each field of a struct in value, which is decoded JSON of the type typ.
func (s structs) visit(typ ast.Expr, value any, found func(structure, field string)) {
	switch typ := typ.(type) {
	case *ast.StarExpr:
		s.visit(typ.X, value, found)
	case *ast.SelectorExpr:
		s.visit(typ.Sel, value, found)
	case *ast.ArrayType:
		for _, item := range at[[]any](value) {
			s.visit(typ.Elt, item, found)
		}
	case *ast.MapType:
		for _, item := range at[object](value) {
			s.visit(typ.Value, item, found)
		}
	case *ast.Ident:
		for name, item := range at[object](value) {
			found(typ.Name, name)
			s.visit(s[typ.Name][name], item, found)
		}
	}
}

// eachJSONEntry calls do with the JSON entries of all samples of Valkey, and the name of their type.
// A file has the same entries.
func eachJSONEntry(t *testing.T, do func(typ string, value any)) {
	typesByKey := map[string]string{
		"lease:": "storedLease", "session:": "storedSession", "cooldown:": "storedCooldown", "bans:": "storedBans", "hold:": "storedHold",
		"budget/": "account", "site/": "storedSite",
	}
	for _, path := range glob(t, "test/compat/testdata/stored/*/*-valkey.json") {
		for _, command := range decode[storeSample](t, path).Commands {
			for prefix, typ := range typesByKey {
				if strings.Contains(command[1].(string), ":entry:"+prefix) {
					do(typ, decodeJSON[any](t, command[2].(string)))
				}
			}
		}
	}
}

func TestStoredJSON_HasTheFieldsOfTheSamples(t *testing.T) {
	// Each struct of these files is stored. The other files declare types of their fields.
	const leases, budgets = "internal/engine/lease/stored.go", "internal/crawl/budget/account.go"
	const memory = "internal/engine/sitememory/stored.go"
	stored := structsIn(t, leases, budgets, memory)
	all := structsIn(t, leases, budgets, memory, "internal/crawl/budget/spec.go", "internal/crawl/rotating/rotating.go")

	sampled := map[[2]string]bool{}
	eachJSONEntry(t, func(typ string, value any) {
		all.visit(ast.NewIdent(typ), value, func(structure, field string) {
			sampled[[2]string{structure, field}] = true
			stored[structure] = all[structure]
		})
	})

	for name := range sampled {
		if all[name[0]][name[1]] == nil {
			t.Errorf("a sample has the field %s of %s, which is no longer declared", name[1], name[0])
		}
	}
	for structure, fields := range stored {
		for field := range fields {
			if !sampled[[2]string{structure, field}] {
				t.Errorf("no sample has the field %s of %s; %s", field, structure, addSamples)
			}
		}
	}
}

// Usage is stored in a binary format, so this checks that each figure is above 0 in some sample.
func TestStoredUsage_HasASampleOfEachFigure(t *testing.T) {
	var sum usage.Figures
	eachRelease(t, "leases.db.usage", func(t *testing.T, r release) {
		s := openUsageStore(t, r.usageURL(t), sampleTime().Add(usageSpan+time.Hour))
		report, err := s.Archive.Report(usage.Query{By: usage.BySite})
		must(t, err)
		for _, figures := range report.Sums {
			sum.Add(figures)
		}
	})

	var check func(path string, v reflect.Value)
	check = func(path string, v reflect.Value) {
		if v.Kind() == reflect.Struct {
			for field, value := range v.Fields() {
				check(path+"."+field.Name, value)
			}
		} else if v.IsZero() {
			t.Errorf("no sample has %s; %s", path, addSamples)
		}
	}
	check("Figures", reflect.ValueOf(sum))
}

// lease-store.txt lists kinds of entries with their fields and JSON types. -record leaves it alone,
// because the samples cover later fields.
func TestLedger_StillWritesTheRecordedFields(t *testing.T) {
	s := file.New(filepath.Join(t.TempDir(), "leases.db"))
	fillStore(t, s)

	var written []string
	_, err := s.Load(t.Context(), func(entries []store.Entry) {
		for _, e := range entries {
			kind, _, _ := strings.Cut(e.Key, ":")
			written = append(written, fieldsOf(kind+": ", decodeJSON[any](t, string(e.Value)))...)
		}
	})
	must(t, err)
	must(t, s.Close())
	checkNames(t, "testdata/names/lease-store.txt", written)
}
