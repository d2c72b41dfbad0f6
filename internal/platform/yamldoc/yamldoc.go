// Package yamldoc reads a configuration file that must hold one YAML document, and says on which
// line it is wrong.
package yamldoc

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Error describes a problem in a YAML file.
type Error struct {
	// Line counts from 1, and is 0 if it is unknown.
	Line int
	// Text describes the problem. It never quotes the file, which may hold secrets.
	Text string
}

func (p *Error) Error() string {
	if p.Line == 0 {
		return p.Text
	}
	return "line " + strconv.Itoa(p.Line) + ": " + p.Text
}

// Read returns the root of the document, or nil if the file is empty or cannot be parsed. It
// accepts UTF-8 and, with a byte order mark, UTF-16. It expands no alias, so its work is bounded by
// the size of data. A second document is a problem unless it is empty, and the root is returned
// with it so that the caller can report the first document's problems too.
func Read(data []byte) (root *yaml.Node, problem *Error) {
	for dec := yaml.NewDecoder(bytes.NewReader(data)); ; {
		var doc yaml.Node
		switch err := dec.Decode(&doc); {
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxProblem(err)
		case root == nil:
			root = doc.Content[0]
		case doc.Content[0].ShortTag() != "!!null" || doc.Content[0].Value != "":
			return root, &Error{doc.Line, "a second document starts here; only one is allowed"}
		}
	}
}

var syntaxLine = regexp.MustCompile(`^line (\d+): `)

// syntaxProblem converts the parser's error, and extracts the line number from its message. That
// line is either where the invalid construct begins, or where the parser failed.
func syntaxProblem(err error) *Error {
	text, line := strings.TrimPrefix(err.Error(), "yaml: "), 0
	if m := syntaxLine.FindStringSubmatch(text); m != nil {
		line, _ = strconv.Atoi(m[1])
		text = text[len(m[0]):]
	}

	switch {
	// Replace the parser's message about an unknown anchor, because it is the only one that quotes
	// the file.
	case strings.HasPrefix(text, "unknown anchor"):
		text = "a value that starts with '*' must be quoted"
	case strings.Contains(text, "UTF-8"), strings.Contains(text, "control characters"):
		text += "; save the file as UTF-8"
	case strings.Contains(text, "cannot start any token"):
		text += "; indent with spaces, and quote a value that starts with a special character"
	}

	if line == 0 {
		return &Error{0, "not valid YAML: " + text}
	}
	return &Error{line, "not valid YAML at or after this line: " + text}
}
