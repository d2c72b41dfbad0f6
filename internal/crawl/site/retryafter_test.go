package site

import (
	"strings"
	"testing"
	"time"
)

const (
	noEnd       time.Duration = -1
	longestWait               = 9223372036 * time.Second
	// noon is Mon, 05 Jan 2026 12:00:00 GMT as a Unix time.
	noon = 1767614400
)

func wantWaits(t *testing.T, status int, prefix string, cases map[string]time.Duration) {
	t.Helper()
	for fields, want := range cases {
		got, ok := RetryAfter(head(status, strings.Split(prefix+fields, "\n")...), time.Unix(noon, 0))
		if ok != (want != noEnd) || got != max(want, 0) {
			t.Errorf("%d with %.120q: got %v, %t, want %v", status, prefix+fields, got, ok, want)
		}
	}
}

func TestRetryAfter(t *testing.T) {
	wantWaits(t, 429, "retry-after: ", map[string]time.Duration{
		"0":                             0,
		"120":                           2 * time.Minute,
		"2.0":                           2 * time.Second,
		"0.5":                           500 * time.Millisecond,
		"99999999999999999999999":       longestWait,
		strings.Repeat("9", 400):        longestWait,
		"Mon, 05 Jan 2026 12:00:30 GMT": 30 * time.Second,
		"Mon, 05 Jan 2026 11:00:00 GMT": 0,
		"Mon, 05 Jan 2026 11:00:09 GMT\nDate: Mon, 05 Jan 2026 11:00:00 GMT": 9 * time.Second,
		"Mon, 05 Jan 2026 12:00:30 GMT\nDate: today":                         30 * time.Second,
		"-5":    noEnd,
		"1x2":   noEnd,
		"1.2.3": noEnd,
		"1e3":   noEnd,
		"NaN":   noEnd,
		"soon":  noEnd,
		"":      noEnd,
	})
}

func TestRetryAfter_ReadsEveryUnitOfAReset(t *testing.T) {
	for _, name := range []string{"X-RateLimit-", "RateLimit-", "x-rate-limit-"} {
		wantWaits(t, 403, name+"Remaining: 0\n"+name+"Reset: ", map[string]time.Duration{
			"20":                            20 * time.Second,
			"1.25":                          1250 * time.Millisecond,
			"1767614420":                    20 * time.Second,
			"1767614420.123":                20123 * time.Millisecond,
			"1767614420500":                 20500 * time.Millisecond,
			"1767614420500000":              20500 * time.Millisecond,
			"1767614420500000000":           20500 * time.Millisecond,
			"1767614000":                    0,
			"6m0s":                          6 * time.Minute,
			"250ms":                         250 * time.Millisecond,
			"Mon, 05 Jan 2026 12:00:30 GMT": 30 * time.Second,
			"2026-01-05T13:00:30.5+01:00":   30500 * time.Millisecond,
			strings.Repeat("9", 400):        longestWait,
			"1767610809\nDate: Mon, 05 Jan 2026 11:00:00 GMT": 9 * time.Second,
			"1767614420\n" + name + "Reset-After: 1.5":        1500 * time.Millisecond,
			"1767614420\n" + name + "Reset-After: soon":       20 * time.Second,
			"-6m":  noEnd,
			"-1":   noEnd,
			"soon": noEnd,
		})
	}
}

func TestRetryAfter_ReadsTheRateLimitField(t *testing.T) {
	wantWaits(t, 403, "RateLimit: ", map[string]time.Duration{
		`"default";r=0;t=20`:                     20 * time.Second,
		`"100-in-1min"; r=0; t=20; pk=:YWJj==:`:  20 * time.Second,
		`"burst";r=0;t=1, "daily";r=9;t=5000`:    time.Second,
		`"daily";r=0;t=5000,"burst";r=0;t=1`:     5000 * time.Second,
		"a;r=5;t=1\nRateLimit: b;r=0;t=7":        7 * time.Second,
		`"a\";r=0;t=99, b";r=1;t=2, "c";r=0;t=3`: 3 * time.Second,
		`limit=100, remaining=0, reset=20`:       20 * time.Second,
		`limit=100, remaining=1, reset=20`:       noEnd,
		`"burst";r=0, "daily";r=9;t=5000`:        noEnd,
		`"default";r=0;t=-1`:                     noEnd,
		`"the quote is never closed;r=0;t=20\`:   noEnd,
	})
}

func TestRetryAfter_ChoosesAmongTheFields(t *testing.T) {
	const usedUp = "\nRateLimit: a;r=0;t=20"
	wantWaits(t, 429, "", map[string]time.Duration{
		"Retry-After: 5" + usedUp:                                   5 * time.Second,
		"Retry-After: soon" + usedUp:                                20 * time.Second,
		"Retry-After: 0" + usedUp:                                   20 * time.Second,
		"X-RateLimit-Reset: 20":                                     20 * time.Second,
		"X-RateLimit-Remaining: 3\nX-RateLimit-Reset: 900" + usedUp: 20 * time.Second,
		"X-RateLimit-Remaining: 3\nX-RateLimit-Reset: 900":          noEnd,
		"Server: nginx":                                             noEnd,
	})
	wantWaits(t, 403, "", map[string]time.Duration{"X-RateLimit-Reset: 20": noEnd})
}

func TestQuotaUsedUp(t *testing.T) {
	for field, want := range map[string]bool{
		"X-RateLimit-Remaining: 0":                    true,
		"X-Ratelimit-Remaining: 0.0":                  true,
		"X-Rate-Limit-Remaining: 0":                   true,
		`RateLimit: "a";r=4;t=1, "b";r=0`:             true,
		"RateLimit: limit=100, remaining=0, reset=20": true,
		"X-RateLimit-Remaining: 10":                   false,
		"X-RateLimit-Remaining: ":                     false,
		"X-RateLimit-Reset: 0":                        false,
		`RateLimit: "a;r=0;";r=4;t=0`:                 false,
		`RateLimit-Policy: "a";r=0`:                   false,
	} {
		response := head(403, field)
		var got bool
		allocations := testing.AllocsPerRun(1, func() { got = quotaUsedUp(response) })
		if got != want || allocations > 0 {
			t.Errorf("%q: got %t with %v allocations", field, got, allocations)
		}
	}
}

func FuzzRetryAfter(f *testing.F) {
	f.Add("0.5", "0", "1767614420500", `"a\"";r=0;t=20, b;r=1`, "Mon, 05 Jan 2026 11:00:00 GMT")
	f.Add("soon", "0.0", "6m0s", "limit=100, remaining=0, reset=20", "Mon, 01 Jan 0001 00:00:00 GMT")
	f.Add("", "1", "9999-12-31T23:59:59Z", `"`, "")
	f.Fuzz(func(t *testing.T, retryAfter, remaining, reset, policies, date string) {
		now := time.Unix(noon, 0)
		fields := []string{
			"X-RateLimit-Remaining: " + remaining, "X-RateLimit-Reset: " + reset,
			"RateLimit: " + policies, "Date: " + date,
		}
		response := head(403, fields...)
		untilReset, hasReset := RetryAfter(response, now)
		if untilReset < 0 || untilReset > 0 && !hasReset || hasReset && !quotaUsedUp(response) {
			t.Errorf("without Retry-After: got %v, %t", untilReset, hasReset)
		}

		wait, named := RetryAfter(head(403, append(fields, "Retry-After: "+retryAfter)...), now)
		if wait < 0 || wait > 0 && !named || hasReset && !named || wait == 0 && untilReset > 0 {
			t.Errorf("got %v, %t, and without Retry-After %v, %t", wait, named, untilReset, hasReset)
		}
	})
}
