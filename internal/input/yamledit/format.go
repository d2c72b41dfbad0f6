package yamledit

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"unicode/utf16"

	"go.yaml.in/yaml/v3"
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

const byteOrderMark = "\uFEFF"

// unwrap returns data as UTF-8 without a byte order mark, and the function that restores its encoding.
func unwrap(data []byte) (text string, encode func(string) []byte) {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(data, []byte{0xFF, 0xFE}):
		order = binary.LittleEndian
	case bytes.HasPrefix(data, []byte{0xFE, 0xFF}):
		order = binary.BigEndian
	default:
		text = strings.TrimPrefix(string(data), byteOrderMark)
		mark := string(data[:len(data)-len(text)])
		return text, func(text string) []byte { return []byte(mark + text) }
	}

	units := make([]uint16, len(data)/2)
	for i := range units {
		units[i] = order.Uint16(data[2*i:])
	}
	return string(utf16.Decode(units[1:])), func(text string) []byte {
		units := utf16.Encode([]rune(byteOrderMark + text))
		encoded := make([]byte, 2*len(units))
		for i, unit := range units {
			order.PutUint16(encoded[2*i:], unit)
		}
		return encoded
	}
}
