package site

import (
	"regexp"
	"strings"
)

var plainWord = regexp.MustCompile(`^[A-Za-z_][a-z._-]{0,19}[0-9]{0,2}$`)

// maxPlainSegments bounds a PlainPrefix.
const maxPlainSegments = 8

// IsPlainWord reports whether a segment of a path may be shown to users. Some APIs have their token in the path.
func IsPlainWord(segment string) bool { return plainWord.MatchString(segment) }

// PlainPrefix returns the directories with which a URL's path begins, for as long as they are plain words. It begins and ends with a slash,
// and needs no quotes in a command.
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
