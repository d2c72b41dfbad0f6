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

// Content decodes a body that is given as it was sent, and returns the part that a Site's rules
// read. The result can share memory with body.
func Content(response *message.Head, body []byte) []byte { return decode(response, body, BodyLimit) }

// Title returns the title of a page, cleaned by CleanTitle, and the title element exactly as it
// appears in the page. Both are empty if the page has no title.
func Title(page string) (title, element string) {
	match := titleElement.FindStringSubmatch(page)
	if match == nil {
		return "", ""
	}
	return CleanTitle(html.UnescapeString(match[1])), match[0]
}

// CleanTitle turns untrusted text into one line of at most 80 printable characters.
func CleanTitle(text string) string {
	words := strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) })
	line := []rune(strings.Join(words, " "))
	if len(line) > maxTitle {
		return string(line[:maxTitle-1]) + "…"
	}
	return string(line)
}
