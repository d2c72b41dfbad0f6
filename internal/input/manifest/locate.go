package manifest

import (
	"bytes"
	"strconv"
	"strings"

	yaml "go.yaml.in/yaml/v3"
)

// Line returns the line of the file data at which o has the field with that path, such as
// spec.rules[0].result. If the field is missing, it is the line of the nearest one above it. It
// returns 0 if it cannot find o.
func Line(data []byte, o Object, path string) (line int) {
	documents := yaml.NewDecoder(bytes.NewReader(data))
	for {
		var document yaml.Node
		if documents.Decode(&document) != nil {
			return line
		}
		if found := findObject(&document, o); found != nil {
			line = lineOf(found, path)
		}
	}
}

// findObject also looks into arrays and Lists.
func findObject(n *yaml.Node, o Object) *yaml.Node {
	if n.Kind == yaml.MappingNode && valueOf(n, "items") == nil {
		metadata := valueOf(n, "metadata")
		namespace := textOf(metadata, "namespace")
		if textOf(n, "kind") == o.GetKind() && textOf(metadata, "name") == o.GetName() &&
			(namespace == "" || o.GetNamespace() == "" || namespace == o.GetNamespace()) {
			return n
		}
		return nil
	}

	for _, below := range n.Content {
		if found := findObject(below, o); found != nil {
			return found
		}
	}
	return nil
}

// entryOf returns the key and the value of a mapping's entry, or nil twice. n can be nil.
func entryOf(n *yaml.Node, key string) (keyNode, value *yaml.Node) {
	for i := 0; n != nil && n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i], n.Content[i+1]
		}
	}
	return nil, nil
}

func valueOf(n *yaml.Node, key string) *yaml.Node {
	_, value := entryOf(n, key)
	return value
}

func textOf(n *yaml.Node, key string) string {
	if value := valueOf(n, key); value != nil {
		return value.Value
	}
	return ""
}

func lineOf(n *yaml.Node, path string) int {
	line := n.Line
	for step := range strings.FieldsFuncSeq(path, func(r rune) bool { return r == '.' || r == '[' || r == ']' }) {
		start, next := entryOf(n, step)
		if i, err := strconv.Atoi(step); err == nil && n.Kind == yaml.SequenceNode && i >= 0 && i < len(n.Content) {
			start, next = n.Content[i], n.Content[i]
		}
		if next == nil {
			break
		}
		line, n = start.Line, next
	}
	return line
}
