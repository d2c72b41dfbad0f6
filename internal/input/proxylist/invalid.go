package proxylist

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// problemKind says what an invalid entry shows about the rest of its page.
type problemKind int

const (
	// faulty is a proxy with a mistake.
	faulty problemKind = iota
	// unsupported is a proxy of another protocol. A whole page can consist of such entries.
	unsupported
	// prose has no address at all.
	prose
	// ambiguous casts doubt on how the other entries were read.
	ambiguous
)

// ambiguousError is the cause of an ambiguous entry.
type ambiguousError struct{ error }

func ambiguousf(format string, args ...any) error { return ambiguousError{fmt.Errorf(format, args...)} }

// addressLike matches a part of a host name or an IP address.
var addressLike = regexp.MustCompile(`\w\.\w|::|localhost`)

func kindOf(text string, cause error) problemKind {
	text = text[:min(len(text), maxLineBytes)]
	switch {
	case errors.As(cause, new(ambiguousError)):
		return ambiguous
	case errors.Is(cause, errScheme):
		return unsupported
	case addressLike.MatchString(text):
		return faulty
	case isUnreadHeader(text):
		return ambiguous
	}
	return prose
}

// isUnreadHeader recognizes a line such as host:port:pass:user. If it were skipped, the lines below
// would be read in another order.
func isUnreadHeader(text string) bool {
	if strings.HasPrefix(text, "{") { // A JSON object names only its own fields.
		return false
	}
	t := namedTable(strings.FieldsFunc(text, func(r rune) bool { return r == '@' || isSeparator(r) }))
	return t.has(fieldAddress) && t.has(fieldPort)
}

// checkPage returns an error if a page with these problems and so many valid entries is unusable
// even without its invalid entries.
func (all Problems) checkPage(valid int) error {
	counts := map[problemKind]int{}
	for _, p := range all {
		counts[p.kind]++
	}

	switch {
	case valid == 0 && counts[unsupported] < len(all):
		return errors.New(all.String())
	case counts[ambiguous] > 0:
		return fmt.Errorf("%s\nThe list is ambiguous, so its other entries may be misread too, and none is used", all)
	case counts[prose] > valid+counts[unsupported]: // An error message can name the address of a server.
		return fmt.Errorf("%s\nMuch of this text has no address, so it may be an error page, and none of it is used",
			all)
	}
	return nil
}
