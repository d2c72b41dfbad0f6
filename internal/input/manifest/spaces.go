package manifest

import (
	"bytes"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Text that was copied from a web page or a chat often has characters that look like a space, or
// like nothing. An error that quotes such a value or key seems to reject a correct one, so it must
// name the character.

// OddSpace describes the first character of text that looks like a space or is invisible. It
// returns "" if there is none.
func OddSpace(text string) string {
	for _, r := range text {
		switch {
		case r == ' ', r == '\n':
		case r == '\t':
			return "a tab"
		case r == '\u00a0', r == '\u202f':
			return fmt.Sprintf("a no-break space (%U)", r)
		case unicode.IsSpace(r), unicode.IsControl(r), unicode.Is(unicode.Cf, r):
			return fmt.Sprintf("the invisible character %U", r)
		}
	}
	return ""
}

var (
	// indentation includes the dashes of lists.
	indentation = regexp.MustCompile(`^[\s\p{Z}\p{Cf}-]*`)
	quoted      = regexp.MustCompile(`"(\\.|[^"\\])*"|'[^']*'`)
)

// spaceHint returns the end of an error about a document, which follows linesBefore lines. It names the
// first character that could have been meant as a space, or a fence that was copied with the text, and
// is empty without one. A tab counts only in the indentation of a document that could not be parsed.
func spaceHint(document []byte, linesBefore int, isParsed bool) string {
	for i, line := range strings.Split(string(document), "\n") {
		if !isParsed && strings.HasPrefix(line, "```") {
			return fmt.Sprintf("; line %d is a fence of Markdown, so remove it", linesBefore+i+1)
		}

		indent := indentation.FindString(line)
		rest, _, _ := strings.Cut(" "+quoted.ReplaceAllString(line[len(indent):], ""), " #")
		if isParsed || bytes.HasPrefix(document, []byte("{")) {
			indent = strings.ReplaceAll(indent, "\t", " ")
		}
		if found := OddSpace(indent + strings.ReplaceAll(rest, "\t", " ")); found != "" {
			return fmt.Sprintf("; line %d has %s, so replace it with plain spaces", linesBefore+i+1, found)
		}
	}
	return ""
}

// freeTexts are the fields of a Site that hold a part of a page, which can have any character.
var freeTexts = []string{"bodyContains", "contains", "text"}

// checkSpaces finds a key or a value of a Site or a Budget that is invalid because of such a character.
func checkSpaces(o Object) (path, problem string) {
	if o.GetKind() != v1alpha1.KindSite && o.GetKind() != v1alpha1.KindBudget {
		return "", ""
	}
	path, problem = findOddSpace("", o.Object)
	return strings.TrimPrefix(path, "."), problem
}

func findOddSpace(path string, value any) (_, problem string) {
	switch value := value.(type) {
	case string:
		if found := OddSpace(value); found != "" {
			return path, "the value contains " + found + ", so remove it"
		}
	case []any:
		for i, item := range value {
			if path, problem := findOddSpace(fmt.Sprintf("%s[%d]", path, i), item); problem != "" {
				return path, problem
			}
		}
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			if found := OddSpace(key); found != "" {
				return path + "." + key, "the key contains " + found + ", so replace it with plain spaces"
			}
			isFree := slices.Contains(freeTexts, key) || path == ".metadata" && key != "name" && key != "namespace"
			if path, problem := findOddSpace(path+"."+key, value[key]); problem != "" && !isFree {
				return path, problem
			}
		}
	}
	return "", ""
}
