package output

import (
	"io"
	"net/url"
	"strings"
	"unicode"
)

// Printable keeps text from servers and files from controlling the terminal. It replaces each
// unprintable character with a blank, unless the character is in allowed.
func Printable(text, allowed string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) || strings.ContainsRune(allowed, r) {
			return r
		}
		return ' '
	}, text)
}

// PrintableWriter returns a writer that passes only printable lines to w.
func PrintableWriter(w io.Writer) io.Writer { return printableWriter{w} }

type printableWriter struct{ w io.Writer }

func (p printableWriter) Write(text []byte) (int, error) {
	_, err := io.WriteString(p.w, Printable(string(text), "\n"))
	return len(text), err
}

// RedactedURL leaves out the parts of a URL that can hold a token.
func RedactedURL(u *url.URL) string {
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String()
}
