package scopes

import (
	"fmt"
	"hash/crc32"
	"hash/maphash"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Dimension is a way in which a site can tell requests apart, other than by their address.
type Dimension uint8

// These are the ways in which a site can tell requests apart. In each dimension, a request belongs
// to a wide class (a host or a principal), and perhaps also to a narrow class within it (a first
// path segment or a key).
const (
	NoDimension Dimension = iota
	// ByPath tells requests apart by their URL. It has a wide class for each host, and a narrow
	// class for each first path segment.
	ByPath
	// ByOwner tells requests apart by who sends them. It has a wide class for each principal, and a
	// narrow class for each of the principal's API keys or tokens.
	ByOwner
	dimensions
)

// Class is a set of requests that a site's rate limit may cover. It has only hashes, because a path
// can be long or secret. The zero value is no class.
type Class struct {
	dimension Dimension
	// wide is the hash of the host or of the principal.
	wide uint64
	// narrow is the hash of the first path segment, or of the principal's API key or token. It is 0
	// for a wide class, which covers a whole host or principal.
	narrow uint64
}

// Classes has the narrowest path class and the narrowest owner class of one request. Owner is zero
// for a request of the gateway's own.
type Classes struct {
	Path  Class
	Owner Class
}

var seed = maphash.MakeSeed()

// ClassOf returns the narrowest class of a request by its URL, which is given by the host and the
// first path segment.
func ClassOf(host, path string) Class {
	return Class{
		dimension: ByPath,
		wide:      maphash.String(seed, host),
		narrow:    maphash.String(seed, firstSegment(path)) | 1,
	}
}

// OwnerOf returns the narrowest class of a request by who sends it: the principal and its
// credentials for the site. key is a hash of those credentials, or 0 if the request has none.
func OwnerOf(principal string, key uint64) Class {
	return Class{dimension: ByOwner, wide: maphash.String(seed, principal), narrow: key}
}

func firstSegment(path string) string {
	path = strings.TrimPrefix(path, "/")
	if end := strings.IndexAny(path, "/?;"); end >= 0 {
		return path[:end]
	}
	return path
}

// in returns the request's class in the same dimension as c: its path class or its owner class.
func (r *Classes) in(c Class) Class {
	if c.dimension == ByOwner {
		return r.Owner
	}
	return r.Path
}

func (c Class) widened() Class { return Class{dimension: c.dimension, wide: c.wide} }

func (c Class) isWide() bool { return c.narrow == 0 }

// contains reports whether a request belongs to the class c. The argument is the narrowest class of
// that request, such as its host together with its first path segment.
func (c Class) contains(request Class) bool { return c == request || c == request.widened() }

// isBeside reports whether a request with the given narrowest class lies outside the class c, and
// so can show that a rate limit covers only c. If c is narrow (a path segment or a key), the
// request must be of another narrow class within the same host or principal.
func (c Class) isBeside(request Class) bool {
	switch {
	case request.dimension != c.dimension:
		return false
	case c.isWide():
		return request.wide != c.wide
	}
	return request.wide == c.wide && request != c && !request.isWide()
}

// scope returns the Scope that describes the class c once it has a rate limit separate from its
// site's. r is a response to a request of that class.
func (c Class) scope(r *Response) Scope {
	s := Scope{
		Dimension: c.dimension,
		Host:      strings.Clone(r.Host),
		Principal: r.Principal,
		Sign:      r.Sign.Name,
		Proven:    r.Sign.Outcome == site.Limited,
	}

	switch {
	case c.dimension == ByPath:
		s.Section = c.name(r.URL)
		s.Key = site.SectionKey(r.Host, s.Section)
	case c.isWide():
		s.Key = site.OwnerKey(r.Site, r.Principal)
	default:
		s.Key = site.OwnerKey(r.Site, fmt.Sprintf("%s %x", r.Principal, c.narrow))
		s.IsCredentials = true
	}
	return s
}

// name returns the name of the class c for gatewayapi.Finding.Section. path is a path that belongs
// to c. The name is the same in every gateway.
func (c Class) name(path string) string {
	if c.isWide() {
		return wholeHost
	}
	return sectionOf(path)
}

// wholeHost is the name of a section that covers all paths of its host.
const wholeHost = "/"

// sectionOf returns the name of the section that covers only the first segment of path.
func sectionOf(path string) string {
	segment := firstSegment(path)
	if site.IsPlainWord(segment) {
		return "/" + segment
	}
	return fmt.Sprintf("/#%08x", crc32.ChecksumIEEE([]byte(segment)))
}

// Excludes reports whether s is a section that does not cover that path of its host.
func (s *Scope) Excludes(path string) bool {
	return s.Dimension == ByPath && s.Section != wholeHost && s.Section != sectionOf(path)
}
