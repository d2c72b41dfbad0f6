package site

import (
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// FromCache reports whether a cache served the response: its Age is above zero, or a cache's header
// field says HIT. Such a response does not show whether the site accepts the exit.
func FromCache(response *message.Head) bool {
	for i := range response.Fields {
		f := &response.Fields[i]
		if f.Is("Age") && isNumber(f.Value) && strings.Trim(f.Value, "0") != "" {
			return true
		}

		// Every cache has its own name for the header field that reports a hit: Cache-Status,
		// CF-Cache-Status, X-Cache, X-Vercel-Cache and many more.
		if containsFold(f.Name, "cache") && !containsFold(f.Name, "control") && saysHit(f.Value) {
			return true
		}
	}
	return false
}

// saysHit reports whether a header value says that a cache was hit. It matches values such as
// "TCP_MEM_HIT", "MISS, HIT" and "RefreshHit from cloudfront", but not "white".
func saysHit(value string) bool {
	for word := range strings.FieldsFuncSeq(value, func(c rune) bool { return c|0x20 < 'a' || c|0x20 > 'z' }) {
		if strings.EqualFold(word, "hit") || strings.EqualFold(word, "RefreshHit") {
			return true
		}
	}
	return false
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
