package proxylist

import (
	"bytes"
	"errors"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	utf16 "golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"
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

// decode returns data as UTF-8 with LF line ends. legacy says that it was not Unicode and has been read
// as Windows-1252, which is a guess: good enough for padding and place names, but not for a password.
func decode(data []byte) (text string, legacy bool, err error) {
	for _, f := range otherFiles {
		if bytes.HasPrefix(data, []byte(f.magic)) {
			return "", false, errors.New(f.message)
		}
	}

	from, unit := wideEncoding(data)
	if len(data)%unit != 0 {
		return "", false, errors.New("the text ends in the middle of a character, so the list is incomplete")
	}
	if from == nil && !utf8.Valid(data) {
		from, legacy, data = charmap.Windows1252, true, bytes.TrimPrefix(data, []byte("\ufeff"))
	}

	if from != nil {
		if data, err = from.NewDecoder().Bytes(data); err != nil {
			return "", false, errors.New("the text cannot be decoded; save it as UTF-8")
		}
	}

	// DOS tools end a file with Ctrl-Z.
	text = strings.TrimSuffix(strings.TrimLeft(string(data), "\ufeff"), "\x1a")
	if strings.Contains(text, "\x00") {
		return "", false, errors.New("this is not a text file; save the list as plain text, CSV or JSON")
	}
	if strings.HasPrefix(trim(text), "<") {
		return "", false, errors.New("no proxies found: this is an HTML or XML page, such as a login or error page")
	}
	return strings.ReplaceAll(strings.ReplaceAll(text, "\r\n", "\n"), "\r", "\n"), legacy, nil
}

// wideEncoding recognizes UTF-16 and UTF-32, and returns the size of a code unit. It returns nil
// and 1 for other text.
func wideEncoding(data []byte) (encoding.Encoding, int) {
	// Without a byte order mark, the zero halves of ASCII characters show the order.
	var zeros [2]int
	head := data[:min(len(data), 512)]
	for i, b := range head {
		if b == 0 {
			zeros[i%2]++
		}
	}

	marked := func(bom string) bool { return bytes.HasPrefix(data, []byte(bom)) }
	switch {
	case marked("\xff\xfe\x00\x00"):
		return utf32.UTF32(utf32.LittleEndian, utf32.IgnoreBOM), 4
	case marked("\x00\x00\xfe\xff"):
		return utf32.UTF32(utf32.BigEndian, utf32.IgnoreBOM), 4
	case marked("\xff\xfe"), !marked("\xfe\xff") && zeros[1] > max(zeros[0], len(head)/8):
		return utf16.UTF16(utf16.LittleEndian, utf16.IgnoreBOM), 2
	case marked("\xfe\xff"), zeros[0] > max(zeros[1], len(head)/8):
		return utf16.UTF16(utf16.BigEndian, utf16.IgnoreBOM), 2
	}
	return nil, 1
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
