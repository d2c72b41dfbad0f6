package compat

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
)

type object = map[string]any

// at follows keys through nested objects. It returns the zero value if one of the keys is missing.
func at[T any](value any, keys ...string) T {
	for _, key := range keys {
		fields, _ := value.(object)
		value = fields[key]
	}
	v, _ := value.(T)
	return v
}

// schema turns a JSON schema into lines. A compatible addition removes no line, and a breaking
// change removes at least one.
type schema struct {
	// document is the document in which references are resolved.
	document object
	// input is set for a schema of what users write. A new required field breaks an input, and a
	// field that becomes optional breaks an output.
	input bool
}

func (s schema) resolve(node any) any {
	if ref := at[string](node, "$ref"); ref != "" {
		return s.resolve(at[any](s.document, strings.Split(ref, "/")[1:]...))
	}
	return node
}

func (s schema) lines(path string, node any) (out []string) {
	if node = s.resolve(node); node == nil {
		return nil
	}

	out = append(out, path)
	for _, key := range []string{"type", "default", "const"} {
		if v := at[any](node, key); v != nil {
			out = append(out, fmt.Sprintf("%s %s=%v", path, key, v))
		}
	}
	for _, v := range at[[]any](node, "enum") {
		out = append(out, fmt.Sprintf("%s value=%v", path, v))
	}

	required, properties := at[[]any](node, "required"), at[object](node, "properties")
	if s.input && properties != nil {
		out = append(out, fmt.Sprintf("%s requires=%v", path, required))
	} else {
		for _, name := range required {
			out = append(out, fmt.Sprintf("%s always has %v", path, name))
		}
	}

	for name, property := range properties {
		out = append(out, s.lines(path+"."+name, property)...)
	}
	for _, key := range []string{"allOf", "anyOf", "oneOf"} {
		for _, part := range at[[]any](node, key) {
			out = append(out, s.lines(path, part)...)
		}
	}

	out = append(out, s.lines(path+"[]", at[any](node, "items"))...)
	if values := at[object](node, "additionalProperties"); values != nil {
		out = append(out, s.lines(path+".*", values)...)
	}
	return out
}

func crds(t *testing.T) (out []string) {
	for _, file := range glob(t, "config/crd/crawl.example.com_*.yaml") {
		crd := decode[object](t, file)
		name := at[string](crd, "metadata", "name")
		out = append(out, fmt.Sprint(name, " ", at[string](crd, "spec", "names", "kind"), " ", at[string](crd, "spec", "scope")))
		for _, short := range at[[]any](crd, "spec", "names", "shortNames") {
			out = append(out, fmt.Sprint(name, " short name ", short))
		}

		for _, version := range at[[]any](crd, "spec", "versions") {
			if !at[bool](version, "served") {
				continue
			}
			prefix := at[string](crd, "spec", "names", "kind") + " " + at[string](version, "name") + " "
			for field, node := range at[object](version, "schema", "openAPIV3Schema", "properties") {
				out = append(out, schema{input: true}.lines(prefix+field, node)...)
			}
		}
	}
	return out
}

// httpAPI lists the routes and fields in the OpenAPI document. The server's contract tests check
// that document against the real routes and responses.
func httpAPI(t *testing.T) (out []string) {
	document := decode[object](t, filepath.Join(root, "internal/engine/server/openapi.json"))
	in, back := schema{document: document, input: true}, schema{document: document}
	body := func(node any) any { return at[any](in.resolve(node), "content", "application/json", "schema") }

	for path, item := range at[object](document, "paths") {
		for method, operation := range item.(object) {
			route := strings.ToUpper(method) + " " + path
			for _, p := range at[[]any](operation, "parameters") {
				p = in.resolve(p)
				name := fmt.Sprintf("%s %s %s", route, at[string](p, "in"), at[string](p, "name"))
				out = append(out, fmt.Sprint(name, " required=", at[bool](p, "required")))
				out = append(out, in.lines(name, at[any](p, "schema"))...)
			}

			out = append(out, in.lines(route+" request", body(at[any](operation, "requestBody")))...)
			for status, response := range at[object](operation, "responses") {
				name := route + " " + status
				if out = append(out, name); !strings.HasPrefix(status, "2") {
					name = "error" // all routes share these bodies
				}
				out = append(out, back.lines(name+" body", body(response))...)
				for header := range at[object](back.resolve(response), "headers") {
					out = append(out, name+" header "+header)
				}
			}
		}
	}
	return out
}
