// Package message sanitizes the messages of backends, so that they can be shown in conditions,
// events and logs.
package message

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// maxMessage is the maximum length of a cleaned message, in bytes.
const maxMessage = 512

const elided = "…"

// replacement is a pattern and the text that replaces its matches.
type replacement struct {
	pattern *regexp.Regexp
	with    string
}

// secret lists the patterns that look like secrets. They are removed from every message.
var secret = []replacement{
	// user and password
	{regexp.MustCompile(`://[^/@\s"']+@`), "://"},
	// query, which may be signed
	{regexp.MustCompile(`\?[^\s"'?]+=[^\s"']*`), ""},
	{regexp.MustCompile(`(?i)\b(bearer|basic)\s+[a-z0-9._~+/=-]{8,}`), "$1 " + elided}, // tokens
	// password hashes, with user name
	{regexp.MustCompile(`\S*\$2[abxy]?\$\d\d\$[./A-Za-z0-9]*`), elided},
	{regexp.MustCompile(`(?i)\b(token|password|secret|signature|apikey|api_key)=\S+`), "$1=" + elided}, // named secrets
}

// volatile lists the patterns that change from call to call without adding information. They are removed
// because messages become part of a condition, and every change of a condition causes a status update.
var volatile = []replacement{
	// request IDs
	{regexp.MustCompile(`(?i)[\s,;(]*\b(request|trace|correlation|audit)[ _-]?id\b["']?\s*[:=]?\s*["']?[\w.:-]+["')]?`), ""},
	// UUIDs
	{regexp.MustCompile(`(?i)\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b`), elided},
	// times
	{regexp.MustCompile(`\b\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d\S*`), elided},
	// local address
	{regexp.MustCompile(`(\S+:\d+)->`), ""},
	// kubelet's delay
	{regexp.MustCompile(`(?i)\bback-off (\d+[hms.]+)+ `), "back-off "},
}

// Discreet removes everything from s that looks like a secret: tokens, password hashes, the user
// and password of URLs, and URL queries, which may be signed. The rest of s is unchanged.
func Discreet(s string) string { return replaced(s, secret) }

func replaced(s string, all []replacement) string {
	for _, r := range all {
		s = r.pattern.ReplaceAllString(s, r.with)
	}
	return s
}

// Wrap returns an error whose message is Clean(text), and which wraps err.
func Wrap(text string, err error) error { return &cleanedError{Clean(text), err} }

type cleanedError struct {
	text string
	err  error
}

func (e *cleanedError) Error() string { return e.text }
func (e *cleanedError) Unwrap() error { return e.err }

// Clean makes s suitable for a condition, an event or a log. The result is one line of at most 512
// bytes of valid UTF-8. It contains neither values that change from call to call, such as request
// IDs, nor text that looks like a secret.
func Clean(s string) string {
	// Truncate first, so that the regular expressions do not spend time on text that would be cut
	// off anyway.
	s = cut(s, 8*maxMessage)
	s = replaced(Discreet(s), volatile)
	s = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' ' // A control character could end up in a user's terminal.
		}
		return r
	}, s)
	s = strings.Join(strings.Fields(s), " ")
	return cut(s, maxMessage)
}

// cut shortens s to limit bytes of valid UTF-8.
func cut(s string, limit int) string {
	s = strings.ToValidUTF8(s, "\uFFFD")
	if len(s) <= limit {
		return s
	}

	end := limit - len(elided)
	for !utf8.RuneStart(s[end]) {
		end--
	}
	return s[:end] + elided
}
