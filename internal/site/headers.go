package site

import (
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// RetryAfter returns how long the response asks the client to wait. The result is never negative, and the caller must cap it. It
// returns false if the field is missing or unreadable. A date counts from the response's Date if there is one, so that the site's
// clock need not be right, and otherwise from now.
func RetryAfter(response *message.Head, now time.Time) (time.Duration, bool) {
	f := response.Find("Retry-After")
	if f == nil {
		return 0, false
	}
	if isNumber(f.Value) {
		seconds, _ := strconv.ParseInt(f.Value, 10, 64) // a number that is too large gives the largest value
		return time.Duration(min(seconds, math.MaxInt64/int64(time.Second))) * time.Second, true
	}
	until, err := http.ParseTime(f.Value)
	if err != nil {
		return 0, false
	}
	if date := response.Find("Date"); date != nil {
		if sent, err := http.ParseTime(date.Value); err == nil {
			now = sent
		}
	}
	return max(until.Sub(now), 0), true
}

// FromCache reports whether a cache served the response: its Age is above zero, or a cache's header field says HIT. Such a response
// does not show whether the site accepts the exit.
func FromCache(response *message.Head) bool {
	for i := range response.Fields {
		f := &response.Fields[i]
		if f.Is("Age") && isNumber(f.Value) && strings.Trim(f.Value, "0") != "" {
			return true
		}
		// Every cache has its own name for the field: Cache-Status, CF-Cache-Status, X-Cache, X-Vercel-Cache and many more.
		if containsFold(f.Name, "cache") && !containsFold(f.Name, "control") && saysHit(f.Value) {
			return true
		}
	}
	return false
}

// saysHit finds the word in values such as "TCP_MEM_HIT", "MISS, HIT" and "RefreshHit from cloudfront", but not in "white".
func saysHit(value string) bool {
	for word := range strings.FieldsFuncSeq(value, func(c rune) bool { return c|0x20 < 'a' || c|0x20 > 'z' }) {
		if strings.EqualFold(word, "hit") || strings.EqualFold(word, "RefreshHit") {
			return true
		}
	}
	return false
}

func isNumber(s string) bool { return s != "" && strings.Trim(s, "0123456789") == "" }
