package site

import (
	"hash/maphash"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// Outline is what stays the same each time that a server sends the same error page for a URL. The text
// does not, because it often has the time, the client's address or a request ID. The zero value is unknown.
type Outline struct {
	// accepted is a hash of the request's fields by which a server may choose among versions of a page.
	accepted uint64
	// contentType is a hash of the response's Content-Type.
	contentType uint64
	// length is negative if the response does not state it.
	length int64
}

var outlineSeed = maphash.MakeSeed()

// OutlineOf returns the outline of the response to a GET.
func OutlineOf(request, response *message.Head) Outline {
	accepted := [...]string{valueOf(request, "Accept"), valueOf(request, "Accept-Encoding")}
	return Outline{
		accepted:    maphash.Comparable(outlineSeed, accepted),
		contentType: maphash.String(outlineSeed, valueOf(response, "Content-Type")),
		length:      response.Length,
	}
}

// Matches reports whether the same request has got what may be the same page: it has the same type, and
// is at most twice as long or short.
func (o Outline) Matches(other Outline) bool {
	shorter, longer := min(o.length, other.length), max(o.length, other.length)
	return o.isComparable(other) && o.contentType == other.contentType && (shorter < 0 || shorter >= longer/2)
}

// Differs reports whether the same request has clearly got another page.
func (o Outline) Differs(other Outline) bool { return o.isComparable(other) && !o.Matches(other) }

func (o Outline) isComparable(other Outline) bool {
	return o != Outline{} && o.accepted == other.accepted
}
