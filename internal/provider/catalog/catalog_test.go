package catalog

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// mayNameTypes are the prefixes of the paths whose code may spell the name of a type.
var mayNameTypes = []string{
	"internal/provider/catalog/",
	"internal/providers/",
	"internal/provider/providertest/", // Its fake backends are named after the types that they imitate.
}

func TestOtherCodeDoesNotSpellTheNameOfAType(t *testing.T) {
	root := os.DirFS("../../..")
	check := func(path string, _ fs.DirEntry, err error) error {
		allowed := slices.ContainsFunc(mayNameTypes, func(prefix string) bool {
			return strings.HasPrefix(path, prefix)
		})
		if err != nil || allowed || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}

		source, err := fs.ReadFile(root, path)
		literals := stringLiterals(source)
		for _, typ := range All() {
			if literals[typ.Name] {
				t.Errorf("%s spells %q; ask catalog.Lookup instead, and add a field to catalog.Type if none fits",
					path, typ.Name)
			}
		}
		return err
	}

	for _, dir := range []string{"api", "cmd", "hack/reference", "internal", "pkg"} {
		if err := fs.WalkDir(root, dir, check); err != nil {
			t.Fatal(err)
		}
	}
}

func stringLiterals(source []byte) map[string]bool {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	found := map[string]bool{}
	for _, kind, text := s.Scan(); kind != token.EOF; _, kind, text = s.Scan() {
		if kind == token.STRING {
			value, _ := strconv.Unquote(text)
			found[value] = true
		}
	}
	return found
}

func TestEveryDescriptorHasTheRequiredFields(t *testing.T) {
	for _, typ := range All() {
		if typ.Causes.Unanswered == "" || typ.Causes.Log == "" {
			t.Errorf("%s lacks a cause: %+v", typ.Name, typ.Causes)
		}
		if typ.Cloud == nil {
			continue
		}

		setup := typ.Cloud.Setup
		texts := []string{setup.Help, setup.CredentialsVariable, setup.EndpointVariable, setup.FileKey}
		if slices.Contains(texts, "") || len(setup.ScopeKeys) == 0 ||
			setup.Read == nil || typ.Cloud.ExamplePlace == nil {
			t.Errorf("%s lacks a field that epx create provider needs: %+v", typ.Name, *typ.Cloud)
		}
	}
}
