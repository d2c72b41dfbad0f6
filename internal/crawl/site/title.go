package site

import (
	"html"
	"regexp"
	"strings"
	"unicode"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxTitle is how many characters of a title are shown.
const maxTitle = 80

var titleElement = regexp.MustCompile(`(?i)<title(?:\s[^<>]*)?>([^<]*)(?:</title>)?`)

// Content returns what the rules of a Site read of a body, which is given as it was sent. The result can share its memory.
func Content(response *message.Head, body []byte) []byte { return decode(response, body, BodyLimit) }

// Title returns the title of a page after CleanTitle, and its element as the page has it. Both are empty if there is none.
func Title(page string) (title, element string) {
	match := titleElement.FindStringSubmatch(page)
	if match == nil {
		return "", ""
	}
	return CleanTitle(html.UnescapeString(match[1])), match[0]
}

// CleanTitle makes a stranger's text one line of at most 80 printable characters.
func CleanTitle(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	line := []rune(strings.Join(words, " "))
	if len(line) > maxTitle {
		return string(line[:maxTitle-1]) + "…"
	}
	return string(line)
}
