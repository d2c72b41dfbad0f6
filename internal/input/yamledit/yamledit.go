// Package yamledit changes the values of a YAML file and keeps all other bytes: comments, layout,
// line endings and encoding.
//
// It makes one small change at a time and parses the result again, so it returns either a file with
// the wanted values or an error.
package yamledit

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/yamldoc"
)

// maxSteps bounds the number of values that one call of Rewrite changes.
const maxSteps = 512

// maxDepth bounds the nesting of a file, because comparing lists as sets takes twice as long with
// each level.
const maxDepth = 12

// ErrLayout reports a change that cannot be made without reformatting the file.
var ErrLayout = errors.New("the value is written in a way that epx cannot change; write it on one line")

// Decode returns the mapping that data holds, which is empty if data has no document. Its values
// are scalars, []any and map[string]any. Errors name the line.
func Decode(data []byte) (map[string]any, error) {
	_, values, err := parse(data)
	return values, err
}

func parse(data []byte) (*yaml.Node, map[string]any, error) {
	root, problem := yamldoc.Read(data)
	values := map[string]any{}
	switch {
	case problem != nil:
		return nil, nil, problem
	case root == nil:
		return nil, values, nil
	case root.Kind != yaml.MappingNode:
		return nil, nil, fmt.Errorf("line %d: want a mapping of keys to values", root.Line)
	case depth(root) > maxDepth:
		return nil, nil, fmt.Errorf("values are nested more than %d levels deep", maxDepth)
	}

	err := root.Decode(&values)
	return root, values, err
}

func depth(n *yaml.Node) (levels int) {
	for _, child := range n.Content {
		levels = max(levels, 1+depth(child))
	}
	return levels
}

// Rewrite returns data with the values of want, which has the types that Decode returns. Lists are
// treated as sets: items that stay keep their place, and new ones take the place of removed ones or
// are appended. Errors: ErrLayout, and those of Decode.
func Rewrite(data []byte, want map[string]any) ([]byte, error) {
	if _, err := Decode(data); err != nil {
		return nil, err
	}

	text := string(textfile.Decode(data))
	for range maxSteps {
		root, have, err := parse([]byte(text))
		if err != nil {
			return nil, ErrLayout
		}
		if same(have, want) {
			return encodingOf(data).NewEncoder().Bytes([]byte(text))
		}

		s := newSource(text, root)
		if root == nil {
			text = s.insertLines(len(text), 0, want)
		} else if text, err = s.step(root, have, want); err != nil {
			return nil, err
		}
	}
	return nil, ErrLayout
}

// same compares values without regard to the order of lists.
func same(a, b any) bool {
	if reflect.DeepEqual(a, b) {
		return true
	}

	switch a := a.(type) {
	case map[string]any:
		b, ok := b.(map[string]any)
		return ok && maps.EqualFunc(a, b, same)
	case []any:
		b, ok := b.([]any)
		return ok && firstMissing(a, b) < 0 && firstMissing(b, a) < 0
	}
	return false
}

// firstMissing returns the index of the first of items that list lacks, or -1.
func firstMissing(items, list []any) int {
	return slices.IndexFunc(items, func(item any) bool {
		return !slices.ContainsFunc(list, func(other any) bool { return same(item, other) })
	})
}

// step returns the text with one difference less. n is the node of have, which differs from want.
func (s source) step(n *yaml.Node, have, want any) (string, error) {
	haveMap, _ := have.(map[string]any)
	haveList, _ := have.([]any)
	if wantMap, ok := want.(map[string]any); ok && n.Kind == yaml.MappingNode {
		return s.stepMapping(n, haveMap, wantMap)
	}
	if wantList, ok := want.([]any); ok && n.Kind == yaml.SequenceNode {
		return s.stepSequence(n, haveList, wantList)
	}
	return s.replace(n, want)
}

func (s source) stepMapping(n *yaml.Node, have, want map[string]any) (string, error) {
	// Adding comes first, because an empty block would turn into null.
	for _, key := range sortedKeys(want) {
		if _, ok := have[key]; !ok {
			return s.add(n, map[string]any{key: want[key]})
		}
	}

	for i := 0; i < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		wanted, stays := want[key.Value]
		switch {
		case !stays:
			return s.remove(n, i, i+1)
		case same(have[key.Value], wanted):
		case !isFlow(n) && isEmpty(value) && isBlock(wanted):
			return s.fill(key, value, wanted)
		default:
			return s.step(value, have[key.Value], wanted)
		}
	}
	return "", layoutError(n)
}

func (s source) stepSequence(n *yaml.Node, have, want []any) (string, error) {
	added, removed := firstMissing(want, have), firstMissing(have, want)
	switch {
	case removed < 0:
		return s.add(n, want[added:added+1])
	case added < 0:
		return s.remove(n, removed, removed)
	}
	return s.step(n.Content[removed], have[removed], want[added])
}

func layoutError(n *yaml.Node) error { return fmt.Errorf("line %d: %w", n.Line, ErrLayout) }
