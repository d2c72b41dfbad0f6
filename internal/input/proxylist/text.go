package proxylist

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/textfile"
)

// replaceUnicodeLineEnds does not apply to JSON, whose strings may contain these characters. Unlike
// a strings.Replacer, it does not copy a text that has none.
func replaceUnicodeLineEnds(text string) string {
	for _, end := range []string{"\u0085", "\u2028", "\u2029"} {
		text = strings.ReplaceAll(text, end, "\n")
	}
	return text
}

// otherFiles are the first bytes of files that are mistaken for a list.
var otherFiles = []struct{ magic, message string }{
	{"PK\x03\x04", "this is a workbook or a ZIP archive; save the list as CSV, or unpack it"},
	{"\xd0\xcf\x11\xe0", "this is an Excel or Word file; save the list as CSV or plain text"},
	{"\x1f\x8b", "this is a gzip file; unpack it first"},
	{"%PDF-", "this is a PDF file; save the list as plain text"},
	{`{\rtf`, "this is a rich text file; save the list as plain text"},
}

// decode returns data as UTF-8 with LF line ends. It rejects the 8-bit encodings of Windows, because
// nothing in a file says which of them it has, and a wrong guess would change passwords and cities.
func decode(data []byte) (string, error) {
	for _, f := range otherFiles {
		if bytes.HasPrefix(data, []byte(f.magic)) {
			return "", errors.New(f.message)
		}
	}

	// Some tools add a second byte order mark, and DOS tools end a file with Ctrl-Z.
	text := strings.TrimSuffix(strings.TrimLeft(string(textfile.Decode(data)), "\ufeff"), "\x1a")
	text = strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n")
	switch {
	case strings.Contains(text, "\x00"):
		return "", errors.New("this is not a text file, or it is UTF-32 or UTF-16 without a byte order mark; " +
			"save the list as plain text, CSV or JSON in UTF-8")
	case strings.HasPrefix(trim(text), "<"):
		return "", errors.New("no proxies found: this is an HTML or XML page, such as a login or error page")
	case strings.HasSuffix(text, "\ufffd"):
		return "", errors.New("the text ends in the middle of a character, so the list is incomplete")
	case !utf8.ValidString(text):
		return "", fmt.Errorf(`line %d: the text is not UTF-8; save the list as UTF-8, which Excel calls "CSV UTF-8"`,
			firstInvalidLine(text))
	}
	return text, nil
}

// firstInvalidLine returns the number of the first line that is not valid UTF-8. text must have one.
func firstInvalidLine(text string) (number int) {
	for line := range strings.Lines(text) {
		if number++; !utf8.ValidString(line) {
			break
		}
	}
	return number
}

// isPadding includes non-breaking spaces, and the invisible characters that come with text from a
// web page or joined files.
func isPadding(r rune) bool {
	return unicode.IsSpace(r) || r >= utf8.RuneSelf && unicode.Is(unicode.Cf, r)
}

func trim(s string) string { return strings.TrimFunc(s, isPadding) }

// isFiller says whether a trimmed line is empty, an empty row of a spreadsheet, a rule under a
// header, or a Markdown fence.
func isFiller(line string) bool {
	return isFence(line) || !strings.ContainsFunc(line, func(r rune) bool {
		return !strings.ContainsRune(`,;|"-=+:`, r) && !isPadding(r)
	})
}

func isFence(line string) bool {
	language, ok := strings.CutPrefix(line, "```")
	return ok && !strings.ContainsFunc(language, func(r rune) bool { return !unicode.IsLetter(r) })
}

// isSkipped says whether a trimmed line is filler or a comment.
func isSkipped(line string) bool {
	return isFiller(line) || line[0] == '#' || strings.HasPrefix(line, `"#`)
}
