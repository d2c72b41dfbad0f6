package site

import (
	"cmp"
	"math"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// RetryAfter returns how long the response asks the client to wait. The result is never negative, and the caller must cap it. It
// returns false if neither Retry-After nor the reset of a quota says so. A date counts from the response's Date if there is one, so that the site's
// clock need not be right, and otherwise from now.
func RetryAfter(response *message.Head, now time.Time) (time.Duration, bool) {
	f := response.Find("Retry-After")
	if f == nil {
		return untilReset(response, now)
	}
	if isNumber(f.Value) {
		seconds, _ := strconv.ParseInt(f.Value, 10, 64) // a number that is too large gives the largest value
		return time.Duration(min(seconds, math.MaxInt64/int64(time.Second))) * time.Second, true
	}
	until, err := http.ParseTime(f.Value)
	if err != nil {
		return 0, false
	}
	return max(until.Sub(sentAt(response, now)), 0), true
}

func sentAt(response *message.Head, now time.Time) time.Time {
	if date := response.Find("Date"); date != nil {
		if sent, err := http.ParseTime(date.Value); err == nil {
			return sent
		}
	}
	return now
}

// quotaField returns the value of X-RateLimit-name or RateLimit-name.
func quotaField(response *message.Head, name string) string {
	if f := cmp.Or(response.Find("X-RateLimit-"+name), response.Find("RateLimit-"+name)); f != nil {
		return f.Value
	}
	return ""
}

func quotaUsedUp(response *message.Head) bool { return quotaField(response, "Remaining") == "0" }

// untilReset reads when a quota that is used up refills. Some sites give seconds, and others a Unix time.
func untilReset(response *message.Head, now time.Time) (time.Duration, bool) {
	const earliestUnixTime = 1e9
	reset, err := strconv.ParseUint(quotaField(response, "Reset"), 10, 32)
	switch {
	case err != nil || !quotaUsedUp(response):
		return 0, false
	case reset < earliestUnixTime:
		return time.Duration(reset) * time.Second, true
	}
	return max(time.Unix(int64(reset), 0).Sub(sentAt(response, now)), 0), true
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
