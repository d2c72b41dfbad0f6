package yamledit

import (
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

const blanks = " \t"

var quoted = regexp.MustCompile(`^(?s:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')`)

// source finds nodes in the text that they were parsed from. The parser records only where they begin.
type source struct {
	text string
	// lines has the offset of each line.
	lines   []int
	newline string
	// json is set if the whole document is in flow style, so that a file in JSON stays JSON.
	json bool
}

func newSource(text string, root *yaml.Node) source {
	s := source{text: text, lines: []int{0}, newline: "\n", json: root != nil && isFlow(root)}
	for i := 0; i < len(text); {
		length := breakLength(text[i:])
		if length > 0 {
			s.lines = append(s.lines, i+length)
		}
		if text[i] == '\r' && len(s.lines) == 2 {
			s.newline = text[i : i+length]
		}
		i += max(length, 1)
	}
	return s
}

// breakLength returns the length of the line break that text begins with, or 0. These are the
// breaks that the parser counts.
func breakLength(text string) int {
	for _, b := range [...]string{"\r\n", "\n", "\r", "\u0085", "\u2028", "\u2029"} {
		if strings.HasPrefix(text, b) {
			return len(b)
		}
	}
	return 0
}

func isFlow(n *yaml.Node) bool { return n.Style&yaml.FlowStyle != 0 }

func isEmpty(n *yaml.Node) bool {
	return isFlow(n) && len(n.Content) == 0 || n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null"
}

func (s source) lineStart(at int) int {
	i, _ := slices.BinarySearch(s.lines, at+1)
	return s.lines[i-1]
}

// nextLine returns the start of the following line, or the end of the text.
func (s source) nextLine(at int) int {
	if i, _ := slices.BinarySearch(s.lines, at+1); i < len(s.lines) {
		return s.lines[i]
	}
	return len(s.text)
}

func (s source) start(n *yaml.Node) int {
	if n.Line > len(s.lines) {
		return len(s.text)
	}

	at := s.lines[n.Line-1]
	for range n.Column - 1 {
		_, size := utf8.DecodeRuneInString(s.text[at:])
		at += size
	}
	return at
}

// end returns the offset after n. If that is not exact, n ends in an unquoted scalar of several
// lines, which begins there.
func (s source) end(n *yaml.Node) (at int, exact bool) {
	at = s.start(n)
	switch {
	case len(n.Content) > 0:
		at, exact = s.end(n.Content[len(n.Content)-1])
	case isFlow(n):
		at, exact = at+1, true
	case n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0:
		length := len(quoted.FindString(s.text[at:]))
		return at + length, length > 0
	case n.Style == 0 && strings.HasPrefix(s.text[at:], n.Value):
		return at + len(n.Value), true
	}

	if !exact || !isFlow(n) {
		return at, exact
	}
	if closer := s.skip(at, ",:"); closer < len(s.text) && strings.ContainsRune("]}", rune(s.text[closer])) {
		return closer + 1, true
	}
	return at, false
}

// skip returns the first offset from at that holds no white space, comment or character of also.
func (s source) skip(at int, also string) int {
	for at < len(s.text) {
		switch {
		case s.text[at] == '#' || breakLength(s.text[at:]) > 0:
			at = s.nextLine(at)
		case strings.IndexByte(blanks+also, s.text[at]) >= 0:
			at++
		default:
			return at
		}
	}
	return at
}

// blockEnd returns the start of the line that follows at and the lines after it that are indented by
// more than indent. Those are comments or the rest of a scalar, and belong to what precedes them.
func (s source) blockEnd(at, indent int) int {
	end := s.nextLine(at)
	for line := end; line < len(s.text); line = s.nextLine(line) {
		rest := strings.TrimLeft(s.text[line:], blanks)
		switch {
		case rest == "" || breakLength(rest) > 0:
		case len(s.text)-line-len(rest) > indent:
			end = s.nextLine(line)
		default:
			return end
		}
	}
	return end
}
