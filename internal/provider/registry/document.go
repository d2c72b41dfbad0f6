package registry

import (
	"strconv"

	"go.yaml.in/yaml/v3"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/yamldoc"
)

// MaxFileSize is the largest configuration, in bytes.
const MaxFileSize = 1 << 20

// document parses data as a single YAML document, and rejects features such as aliases and tags that can
// hide what the text means. It expands no aliases, so the work is bounded by the size of data.
//
// Rejected features are returned as problems together with the root, so that the caller can still
// check the rest. root is nil if there is nothing to check.
func document(data []byte) (root *yaml.Node, ps problems) {
	if len(data) > MaxFileSize {
		ps.add(0, "", "", "the configuration has %d bytes, at most %d are allowed", len(data), MaxFileSize)
		return nil, ps
	}

	root, problem := yamldoc.Read(data)
	switch {
	case problem != nil:
		ps.add(problem.Line, "", "", "%s", problem.Text)
	case root == nil:
		ps.add(0, "", "", "the configuration is empty; write `providers: []` for no providers")
	}

	if root != nil {
		checkPlain(root, "", &ps)
	}
	return root, ps
}

// checkPlain reports anchors, aliases, tags, keys that are not strings and repeated keys,
// everywhere below n.
func checkPlain(n *yaml.Node, path string, ps *problems) {
	switch {
	case n.Kind == yaml.AliasNode:
		ps.add(n.Line, "", path, "aliases are not supported")
		return
	case n.Anchor != "":
		ps.add(n.Line, "", path, "anchors are not supported")
	case n.Style&yaml.TaggedStyle != 0:
		ps.add(n.Line, "", path, "explicit tags are not supported")
	}

	switch n.Kind {
	case yaml.SequenceNode:
		for i, item := range n.Content {
			checkPlain(item, index(path, i), ps)
		}
	case yaml.MappingNode:
		first := map[string]int{}
		for i := 0; i < len(n.Content); i += 2 {
			key, value := n.Content[i], n.Content[i+1]
			if key.Kind != yaml.ScalarNode || key.ShortTag() != "!!str" {
				ps.add(key.Line, "", path, "keys must be plain strings")
				continue
			}

			if line, ok := first[key.Value]; ok {
				ps.add(key.Line, "", join(path, key.Value), "duplicate key; it is already set on line %d", line)
			} else {
				first[key.Value] = key.Line
			}
			checkPlain(value, join(path, key.Value), ps)
		}
	case yaml.DocumentNode, yaml.ScalarNode, yaml.AliasNode:
		// A scalar has no children, aliases are reported above, and a document node never occurs
		// below the root.
	}
}

func join(path, key string) string {
	if path == "" {
		return key
	}
	return path + "." + key
}

func index(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

// isNull reports whether n is absent or written as null, which mean the same.
func isNull(n *yaml.Node) bool {
	return n == nil || n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null"
}
