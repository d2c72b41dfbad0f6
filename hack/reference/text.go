package main

import (
	"regexp"
	"strings"
)

// sentence joins the lines of a comment into one.
func sentence(s string) string { return strings.Join(strings.Fields(s), " ") }

// cell escapes text for a cell of a Markdown table.
func cell(s string) string { return strings.ReplaceAll(strings.TrimSpace(s), "|", `\|`) }

func code(names []string) []string {
	out := make([]string, len(names))
	for i, n := range names {
		out[i] = "`" + n + "`"
	}
	return out
}

// enumerate returns "`a`, `b` and `c`".
func enumerate(names []string) string {
	all := code(names)
	if len(all) < 2 {
		return strings.Join(all, "")
	}
	return strings.Join(all[:len(all)-1], ", ") + " and " + all[len(all)-1]
}

var (
	nounPhrase = regexp.MustCompile(`^(?:is|are) ((?:the|an?|how|when|what|why|true) .*)`)
	verbPhrase = regexp.MustCompile(`^[a-z]{2,}s `)
)

// withoutName removes the field's name from the start of its Go comment, if the rest reads well
// without it.
func withoutName(name, comment string) string {
	rest, ok := strings.CutPrefix(comment, name+" ")
	if !ok {
		return comment
	}

	if statement, ok := strings.CutPrefix(rest, "means that "); ok {
		rest = statement
	} else if m := nounPhrase.FindStringSubmatch(rest); m != nil {
		rest = m[1]
	} else if !verbPhrase.MatchString(rest) {
		return "`" + strings.Trim(name, "`") + "` " + rest
	}
	return strings.ToUpper(rest[:1]) + rest[1:]
}
