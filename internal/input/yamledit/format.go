package yamledit

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
)

// Format returns a value of the types that Decode returns as a block, with lists of scalars on one line.
func Format(value any) string {
	n := toNode(value)
	n.Style = 0
	return render(n)
}

// inline returns the items or keys of a collection in flow style, without the brackets.
func (s source) inline(collection any) string {
	n := toNode(collection)
	n.Style = yaml.FlowStyle
	text := strings.TrimSpace(render(n))
	if data, err := json.Marshal(collection); s.json && err == nil {
		text = string(data)
	}
	return text[1 : len(text)-1]
}

func render(n *yaml.Node) string {
	var b strings.Builder
	e := yaml.NewEncoder(&b)
	e.SetIndent(2)
	_ = e.Encode(n) // toNode makes only valid nodes.
	_ = e.Close()
	return b.String()
}

func toNode(value any) *yaml.Node {
	n := &yaml.Node{}
	switch value := value.(type) {
	case map[string]any:
		n.Kind = yaml.MappingNode
		for _, key := range sortedKeys(value) {
			n.Content = append(n.Content, toNode(key), toNode(value[key]))
		}
	case []any:
		n.Kind = yaml.SequenceNode
		for _, item := range value {
			n.Content = append(n.Content, toNode(item))
		}
	default:
		_ = n.Encode(value) // Scalars can always be encoded.
		if strings.Contains(n.Value, "\n") {
			n.Style = yaml.DoubleQuotedStyle
		}
		return n
	}

	if !isBlock(value) {
		n.Style = yaml.FlowStyle
	}
	return n
}

// isBlock reports whether value is written on several lines: a mapping, or a list of mappings.
func isBlock(value any) bool {
	list, _ := value.([]any)
	mapping, _ := value.(map[string]any)
	return len(mapping) > 0 || slices.ContainsFunc(list, isBlock)
}

// sortedKeys puts name and type first and blocks last.
func sortedKeys(m map[string]any) []string {
	rank := func(key string) int {
		switch {
		case key == "name" || key == "type":
			return 0
		case isBlock(m[key]):
			return 2
		}
		return 1
	}
	return slices.SortedFunc(maps.Keys(m), func(a, b string) int {
		return cmp.Or(rank(a)-rank(b), strings.Compare(a, b))
	})
}

// encodingOf returns the encoding that the byte order mark of data names. Its encoder writes that
// mark again.
func encodingOf(data []byte) encoding.Encoding {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	case bytes.HasPrefix(data, []byte("\ufeff")):
		return unicode.UTF8BOM
	}
	return encoding.Nop
}
