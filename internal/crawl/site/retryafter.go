package site

import (
	"iter"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// RetryAfter returns how long the response asks the client to wait. The result is never negative,
// and the caller must cap it. If Retry-After is missing, malformed or 0, the result is the latest
// reset of the quotas that are used up. RetryAfter returns false if the response names no time in
// either way. A date is measured from the response's Date field, so that the site's clock need not
// be right, or from now if there is no such field.
func RetryAfter(response *message.Head, now time.Time) (time.Duration, bool) {
	sent := sentAt(response, now)
	wait, named := parseRetryAfter(valueOf(response, "Retry-After"), sent)
	if wait > 0 {
		return wait, true
	}

	for q := range quotas(response) {
		// A 429 says by itself that a quota is used up, so some sites send only the reset.
		implied := q.remaining == "" && response.Status == http.StatusTooManyRequests
		if !q.usedUp() && !implied {
			continue
		}
		if reset, ok := parseReset(q.reset, sent); ok {
			wait = max(wait, reset)
			named = true
		}
	}
	return wait, named
}

// quotaUsedUp reports whether the response says that no request remains of some quota.
func quotaUsedUp(response *message.Head) bool {
	if !slices.ContainsFunc(response.Fields, mayShowUsedUpQuota) {
		return false
	}
	for q := range quotas(response) {
		if q.usedUp() {
			return true
		}
	}
	return false
}

// mayShowUsedUpQuota spares most responses the search for each spelling of the fields.
func mayShowUsedUpQuota(f message.Field) bool {
	return strings.HasPrefix(f.Value, "0") && len(f.Name) >= len("RateLimit-Remaining") || f.Is("RateLimit")
}

// quota is what a response's header says about one of the site's request quotas. A value that the
// response lacks is empty.
type quota struct {
	remaining string
	reset     string
}

func (q quota) usedUp() bool {
	remaining, ok := parseDecimal(q.remaining)
	return ok && remaining == 0
}

// quotaFields lists the common spellings of the header fields that give a quota's remaining
// requests and its reset, with one field for each value.
var quotaFields = [...]struct{ remaining, reset, resetAfter string }{
	{"X-RateLimit-Remaining", "X-RateLimit-Reset", "X-RateLimit-Reset-After"},
	{"X-Rate-Limit-Remaining", "X-Rate-Limit-Reset", "X-Rate-Limit-Reset-After"},
	{"RateLimit-Remaining", "RateLimit-Reset", "RateLimit-Reset-After"},
}

// quotas yields the request quotas that the response's header fields describe. Some of them may be
// empty.
func quotas(response *message.Head) iter.Seq[quota] {
	return func(yield func(quota) bool) {
		for _, names := range quotaFields {
			// Prefer Reset-After to Reset, because it does not depend on a clock.
			q := quota{remaining: valueOf(response, names.remaining), reset: valueOf(response, names.resetAfter)}
			if _, ok := parseDecimal(q.reset); !ok {
				q.reset = valueOf(response, names.reset)
			}
			if !yield(q) {
				return
			}
		}

		for i := range response.Fields {
			if f := &response.Fields[i]; f.Is("RateLimit") && !yieldPolicies(f.Value, yield) {
				return
			}
		}
	}
}

// yieldPolicies yields the quotas of the IETF's RateLimit field, and returns false if yield returns
// false. Since draft 8, the field lists policies, as in `"burst";r=5;t=1, "daily";r=0;t=20`. In
// draft 7, it describes a single policy, as in `limit=100, remaining=0, reset=20`.
func yieldPolicies(list string, yield func(quota) bool) bool {
	var draft7 quota
	for list != "" {
		var item string
		item, list = cutUnquoted(list, ',')
		var policy quota
		for item != "" {
			var parameter string
			parameter, item = cutUnquoted(item, ';')
			switch key, value, _ := strings.Cut(parameter, "="); key {
			case "r":
				policy.remaining = value
			case "t":
				policy.reset = value
			case "remaining":
				draft7.remaining = value
			case "reset":
				draft7.reset = value
			}
		}

		if !yield(policy) {
			return false
		}
	}
	return yield(draft7)
}

// cutUnquoted cuts s at the first separator outside a quoted string, and trims the part before it.
func cutUnquoted(s string, separator byte) (before, after string) {
	quoted := false
	for i := 0; i < len(s); i++ {
		switch {
		case quoted && s[i] == '\\':
			i++
		case s[i] == '"':
			quoted = !quoted
		case !quoted && s[i] == separator:
			return strings.TrimSpace(s[:i]), s[i+1:]
		}
	}
	return strings.TrimSpace(s), ""
}

// parseRetryAfter reads seconds, which may have a fraction, or a date.
func parseRetryAfter(value string, sent time.Time) (time.Duration, bool) {
	if seconds, ok := parseDecimal(value); ok {
		return durationOf(seconds), true
	}

	until, err := http.ParseTime(value)
	if err != nil {
		until, err = time.Parse(time.RFC3339, value)
	}
	if err != nil {
		return 0, false
	}
	return max(until.Sub(sent), 0), true
}

// parseReset returns the time until a quota is reset. The value has no standard format: it can be
// anything that Retry-After can be, a duration such as 6m0s, or a Unix time in seconds or in a
// smaller unit. The size of a number shows its unit.
func parseReset(value string, sent time.Time) (time.Duration, bool) {
	const earliestUnixTime = 1e9 // in 2001, in seconds
	if number, ok := parseDecimal(value); ok && number >= earliestUnixTime {
		for _, perSecond := range [...]float64{1e9, 1e6, 1e3} {
			if number >= earliestUnixTime*perSecond {
				number /= perSecond
				break
			}
		}
		return durationOf(number - float64(sent.UnixMilli())/1000), true
	}
	if wait, ok := parseRetryAfter(value, sent); ok {
		return wait, true
	}
	wait, err := time.ParseDuration(value)
	return wait, err == nil && wait >= 0
}

// parseDecimal reads digits with an optional fraction. Unlike strconv.ParseFloat, it accepts no
// sign, exponent or word such as NaN.
func parseDecimal(s string) (float64, bool) {
	whole, fraction, hasFraction := strings.Cut(s, ".")
	if !isNumber(whole) || hasFraction && !isNumber(fraction) {
		return 0, false
	}
	number, _ := strconv.ParseFloat(s, 64) // a number that is too large gives infinity
	return number, true
}

// durationOf rounds seconds to milliseconds, within the range from 0 to the longest duration.
func durationOf(seconds float64) time.Duration {
	const longest = float64(math.MaxInt64 / time.Second)
	return time.Duration(math.Round(1000*min(max(seconds, 0), longest))) * time.Millisecond
}

func sentAt(response *message.Head, now time.Time) time.Time {
	if sent, err := http.ParseTime(valueOf(response, "Date")); err == nil {
		return sent
	}
	return now
}

// valueOf returns the value of the first field with that name, or "".
func valueOf(response *message.Head, name string) string {
	if f := response.Find(name); f != nil {
		return f.Value
	}
	return ""
}
