package tokenlist

import (
	"encoding/json/jsontext"
	"fmt"
	"strconv"

	"go.yaml.in/yaml/v3"
)

// checkPlain rejects repeated keys and YAML aliases. It must run before anything expands the
// aliases, because 60 KiB of aliases can expand to more memory than the operator has.
func checkPlain(n *yaml.Node) error {
	if n.Kind == yaml.AliasNode {
		return fmt.Errorf("line %d: aliases are not supported", n.Line)
	}

	keys := map[string]int{}
	for i, child := range n.Content {
		if err := checkPlain(child); err != nil {
			return err
		}
		if n.Kind != yaml.MappingNode || i%2 == 1 {
			continue
		}
		if line, ok := keys[child.Value]; ok {
			return fmt.Errorf("line %d: duplicate key; it is already set on line %d", child.Line, line)
		}
		keys[child.Value] = child.Line
	}
	return nil
}

// lineOf returns the line number of the YAML node that p points to below n. If that node does not
// exist, it returns the line of the closest ancestor that does.
func lineOf(n *yaml.Node, p jsontext.Pointer) int {
	line := n.Line
	for token := range p.Tokens() {
		parent := n
		for i, child := range parent.Content {
			switch {
			case parent.Kind == yaml.SequenceNode && strconv.Itoa(i) == token:
				n, line = child, child.Line
			case parent.Kind == yaml.MappingNode && i%2 == 0 && child.Value == token:
				n, line = parent.Content[i+1], child.Line
			}
		}

		if n == parent {
			break
		}
	}
	return line
}
