package sections

import (
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"regexp"
	"strings"
)

// Class stands for the requests with one host and first path segment, or for all requests of a host. It has only hashes, because a path can
// be long or secret. The zero value is no class.
type Class struct{ host, segment uint64 }

var seed = maphash.MakeSeed()

// ClassOf returns the narrowest class of a request.
func ClassOf(host, path string) Class {
	return Class{host: maphash.String(seed, host), segment: maphash.String(seed, firstSegment(path)) | 1}
}

func firstSegment(path string) string {
	path = strings.TrimPrefix(path, "/")
	if end := strings.IndexAny(path, "/?;"); end >= 0 {
		return path[:end]
	}
	return path
}

func (c Class) wholeHost() Class { return Class{host: c.host} }

func (c Class) isHost() bool { return c.segment == 0 }

// contains reports whether a request of the narrowest class request belongs to c.
func (c Class) contains(request Class) bool { return c == request || c == request.wholeHost() }

// isBeside reports whether such a request can show that a limit ends at c. For a segment, it must be for the same host.
func (c Class) isBeside(request Class) bool {
	if c.isHost() {
		return request.host != c.host
	}
	return request.host == c.host && request != c
}

// plainWord matches the segments that users are shown. Some APIs have their token in the path.
var plainWord = regexp.MustCompile(`^[A-Za-z_][a-z._-]{0,19}[0-9]{0,2}$`)

// name returns gatewayapi.Finding.Section for c, to which path belongs. It is the same in every gateway.
func (c Class) name(path string) string {
	switch segment := firstSegment(path); {
	case c.isHost():
		return "/"
	case plainWord.MatchString(segment):
		return "/" + segment
	default:
		return fmt.Sprintf("/#%08x", crc32.ChecksumIEEE([]byte(segment)))
	}
}
