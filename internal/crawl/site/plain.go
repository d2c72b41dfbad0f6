package site

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[A-Za-z_][a-z._-]{0,19}[0-9]{0,2}$`)

// maxPlainSegments is the largest number of path segments that PlainPrefix returns.
const maxPlainSegments = 8

// IsPlainWord reports whether a segment of a path looks like an ordinary word, and so may be shown
// to users. Other segments may be secret, because some APIs have their token in the path.
func IsPlainWord(segment string) bool { return plainWord.MatchString(segment) }

// PlainPrefix returns the leading directories of a URL's path, up to the first one that is not a
// plain word. The result begins and ends with a slash, and needs no quotes in a command.
func PlainPrefix(url string) string {
	rest, _, _ := strings.Cut(strings.TrimPrefix(url, "/"), "?")
	prefix := []byte("/")
	for range maxPlainSegments {
		segment, after, isDirectory := strings.Cut(rest, "/")
		if !isDirectory || !IsPlainWord(segment) {
			break
		}
		prefix = append(prefix, segment+"/"...)
		rest = after
	}
	return string(prefix)
}
