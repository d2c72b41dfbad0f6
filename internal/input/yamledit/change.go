package yamledit

import (
	"strings"

	"go.yaml.in/yaml/v3"
)

// replace writes value in the place of a scalar.
func (s source) replace(n *yaml.Node, value any) (string, error) {
	from := s.start(n)
	to, exact := s.end(n)
	if n.Kind != yaml.ScalarNode || !exact {
		return "", layoutError(n)
	}

	text := s.inline([]any{value})
	if from == to { // A null that is not spelled out begins right after its colon.
		text = " " + text
	}
	return s.text[:from] + text + s.text[to:], nil
}

// add appends the one item or key in more to a collection of the same kind.
func (s source) add(n *yaml.Node, more any) (string, error) {
	if !isFlow(n) {
		end, _ := s.end(n)
		return s.insertLines(s.blockEnd(end, n.Column-1), n.Column-1, more), nil
	}

	at, text := s.start(n)+1, s.inline(more)
	if len(n.Content) > 0 {
		last := n.Content[len(n.Content)-1]
		end, exact := s.end(last)
		if !exact {
			return "", layoutError(last)
		}
		at, text = end, ", "+text
	}
	return s.text[:at] + text + s.text[at:], nil
}

// fill replaces an empty value in a block mapping with a block below its key.
func (s source) fill(key, empty *yaml.Node, value any) (string, error) {
	from := s.start(empty)
	to, exact := s.end(empty)
	if !exact || strings.Contains(s.text[from:to], "#") {
		return s.add(empty, value)
	}

	indent := key.Column - 1
	if _, isList := value.([]any); !isList {
		indent += 2
	}
	text := s.insertLines(s.nextLine(to), indent, value)
	return strings.TrimRight(text[:from], blanks) + text[to:], nil
}

// remove takes the children from first to last out of a collection: one item, or a key and its value.
func (s source) remove(n *yaml.Node, first, last int) (string, error) {
	from := s.start(n.Content[first])
	to, exact := s.end(n.Content[last])
	if n.Kind == yaml.SequenceNode && !isFlow(n) {
		from = max(0, strings.LastIndexByte(s.text[:from], '-'))
	}
	if !exact || to < from || s.lineStart(from) != s.lineStart(to) {
		return "", layoutError(n.Content[first])
	}

	head, tail := s.text[:from], s.text[to:]
	if next := s.skip(to, ""); isFlow(n) && strings.HasPrefix(s.text[next:], ",") {
		tail = s.text[to:next] + s.text[next+1:]
	} else if isFlow(n) && first > 0 {
		end, _ := s.end(n.Content[first-1])
		if comma := s.skip(end, ""); comma < from && s.text[comma] == ',' {
			head = s.text[:comma] + s.text[comma+1:from]
		}
	}
	return join(head, tail), nil
}

// join closes the gap that a removed value leaves, and drops its line if nothing else is on it.
func join(head, tail string) string {
	before, after := strings.TrimRight(head, blanks), strings.TrimLeft(tail, blanks)
	startsLine := strings.HasSuffix(before, "\n") || strings.HasSuffix(before, "\r")
	switch {
	case startsLine && breakLength(after) > 0:
		return before + after[breakLength(after):]
	case startsLine:
		return head + after
	case strings.HasSuffix(before, ",") && !strings.HasPrefix(after, "#"):
		return before + tail
	case strings.HasPrefix(after, "#"):
		return before + " " + after
	}
	return before + after
}

// insertLines writes value as a block at the start of a line, or at the end of the text.
func (s source) insertLines(at, indent int, value any) string {
	var b strings.Builder
	if s.lineStart(at) != at {
		b.WriteString(s.newline)
	}
	for line := range strings.Lines(Format(value)) {
		b.WriteString(strings.Repeat(" ", indent) + strings.TrimSuffix(line, "\n") + s.newline)
	}
	return s.text[:at] + b.String() + s.text[at:]
}
