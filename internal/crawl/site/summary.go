package site

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// largePage is the body size above which a page is too expensive for the test requests that the
// gateway sends on its own, if the proxy's traffic is paid for.
const largePage = 16 << 10

// Summary is everything that one try of a request shows about the exit that it went through.
type Summary struct {
	Classification
	Sign
	// Grade says how much the response shows about whether the exit and the URL work. It is set
	// only if the outcome is Normal.
	Grade Grade
	// Static says that the response is from a cache or is an asset such as an image. It is set only
	// if the outcome is Normal.
	Static bool
	// Large says that the body's length is unknown or above largePage. It is set only if the
	// outcome is Normal.
	Large bool
	// RetryAfter is how long the response asks to wait. It is set together with HasRetryAfter.
	RetryAfter time.Duration
	// Has identifies the texts that the page's Site expects, if the page contains all of them.
	// Otherwise it is 0.
	Has TextsID
	// Unmirrored says that the site saw the gateway's own TLS handshake, and not a copy of the
	// client's. Summarize cannot know that, and does not set it.
	Unmirrored bool
	// Outline is set only for a refused control request. Summarize does not set it.
	Outline Outline
	// QuotaEnds is the time until the reset of a quota that a successful response reports as used up.
	// It is 0 for any other response.
	QuotaEnds time.Duration
	// Doubt, unless it is nil, says that a response with the outcome Normal is probably no page. That
	// is no evidence against its exit. Summarize does not set it.
	Doubt Doubt
	// IsWorthRetry says that another exit should be tried because of the Doubt.
	IsWorthRetry bool
}

// Doubt is a reason to distrust a kind of response, which learns from the retries that it causes.
type Doubt interface {
	// Settle takes the last response to a request that has got a doubted response. It reports whether
	// that is the real page. wasRetried says that the request has had more than one response.
	Settle(last Summary, wasRetried bool) (isResolved bool)
}

// UsedUpQuota is the sign of a response with Summary.QuotaEnds. An API can send the same fields with
// its last good response and with an error, so the client gets the response, and only later requests wait.
var UsedUpQuota = Sign{Outcome: Limited, Name: "used-up quota", Temporary: true, HasRetryAfter: true, Quota: true}

// AsLimit returns the summary of a response that is known to be no page, as a rate limit. It reports
// false unless the response says how long to wait, as MediaWiki does with the status 200 while its
// replicas lag (https://www.mediawiki.org/wiki/Manual:Maxlag_parameter).
func AsLimit(response *message.Head, now time.Time) (_ Summary, statesWait bool) {
	wait := plausibleEnd(response, now)
	if wait == 0 {
		return Summary{}, false
	}

	c, sign := ofStatus(Limited, response.Status)
	c.Rule += " with a stated wait"
	sign.Temporary, sign.HasRetryAfter, sign.NeedsGET = true, true, true
	sign.Quota = quotaUsedUp(response)
	return Summary{Classification: c, Sign: sign, RetryAfter: wait}, true
}

// Sign describes how one try of a request ended, such as with a certain status, challenge or
// connection failure.
type Sign struct {
	Outcome Outcome `json:"outcome,omitzero"`
	// Name is an HTTP status, or the name of a rule, a challenge or a failure. It never contains
	// text of the request or the response.
	Name string `json:"name,omitzero"`
	// Final says that the site's refusal does not end by waiting.
	Final bool `json:"final,omitzero"`
	// Temporary says that a Site's rule or a used-up quota identifies the response as a rate limit,
	// so it is never treated as a ban.
	Temporary bool `json:"temporary,omitzero"`
	// HasRetryAfter says that the response has stated for how long to wait.
	HasRetryAfter bool `json:"namesEnd,omitzero"`
	// Quota says that the response has stated both a time to wait and that a quota is used up.
	Quota bool `json:"quota,omitzero"`
	// NeedsGET says that only a GET request reliably shows this kind of rejection. The response to
	// a HEAD request may not show it.
	NeedsGET bool `json:"needsGET,omitzero"`
	// Lacks identifies the texts that the page's Site expects, if the page lacks one of them.
	// Otherwise it is 0.
	Lacks TextsID `json:"-"`
}

// Outcome is what the result of one try of a request suggests. Only later responses can tell
// whether the URL or the exit is the cause, and whether the problem lasts.
type Outcome uint8

// These are the outcomes of a try. Gateways of different releases exchange their numbers, so a new
// outcome must be added at the end.
const (
	Normal Outcome = iota
	// Limited says that the requests come too fast.
	Limited
	// Refused means that the site has refused the request, which may be a ban, a rate limit or a
	// forbidden URL.
	Refused
	// Failed means a server error, which may also be a rate limit.
	Failed
	// Unreachable means that a proxy cannot connect to the site, or that the connection closes or
	// times out before the response.
	Unreachable
	// Unwelcome means that the site refuses the client itself, so that another exit does not help.
	Unwelcome
)

var outcomeOf = map[Result]Outcome{OK: Normal, RateLimited: Limited, Banned: Refused}

// These signs describe the ways in which a site can be unreachable.
var (
	NoConnection = Sign{Outcome: Unreachable, Name: "no connection"}
	Reset        = Sign{Outcome: Unreachable, Name: "reset"}
	Timeout      = Sign{Outcome: Unreachable, Name: "timeout"}
)

// OnlyHTTP2 is the sign of a site that rejects the gateway's HTTP/1.1.
var OnlyHTTP2 = Sign{Outcome: Unwelcome, Name: "only HTTP/2"}

// Grade says how much a response that is not a block shows about whether the exit and the URL work.
// Each grade shows more than the grades before it.
type Grade uint8

// These are the grades, from the weakest evidence to the strongest.
const (
	// Erred is for a 5xx response that is not classified as a block or a failure. It shows nothing
	// about the exit, because a site that refuses an exit can fail too.
	Erred Grade = iota
	// Answered shows that the exit works.
	Answered
	// Redirected shows that the exit works, and that the site does not forbid the URL.
	Redirected
	// Served shows that both the exit and the URL work.
	Served
)

func gradeOf(status int) Grade {
	switch {
	case status >= http.StatusInternalServerError:
		return Erred
	case status/100 == 2:
		return Served
	case status/100 == 3:
		return Redirected
	}
	return Answered
}

// Summarize classifies the response to a request for path. It peeks at the body only if a rule
// needs it, and can then block for a second.
func (s Site) Summarize(path string, response *message.Response, now time.Time) Summary {
	summary := Summary{Result: OK}
	if response.Status != http.StatusSwitchingProtocols {
		summary.Classification, summary.Sign = s.classify(path, &response.Head, func() []byte {
			return response.Peek(BodyLimit).Content
		})
	}

	switch summary.Outcome {
	case Normal:
		summary.Grade = gradeOf(response.Status)
		summary.Static = Static(path, &response.Head)
		summary.Large = response.Length < 0 || response.Length > largePage
		// A cache repeats the fields that were meant for another client.
		if summary.Grade == Served && summary.Rule == "" && quotaUsedUp(&response.Head) && !FromCache(&response.Head) {
			summary.QuotaEnds = plausibleEnd(&response.Head, now)
		}
	case Limited, Refused, Failed:
		if !summary.Final {
			summary.RetryAfter = plausibleEnd(&response.Head, now)
			summary.HasRetryAfter = summary.RetryAfter > 0
			summary.Quota = summary.HasRetryAfter && quotaUsedUp(&response.Head)
		}
	default:
	}
	return summary
}

// longestQuota is the longest wait that a response may ask for. It is longer than a monthly quota.
// A longer wait is a mistake, such as a Unix time in Retry-After, and would stop a crawl for
// nothing.
const longestQuota = 32 * 24 * time.Hour

// plausibleEnd returns how long the response asks the client to wait. It returns 0 if the response
// states no time, or more than longestQuota.
func plausibleEnd(response *message.Head, now time.Time) time.Duration {
	if wait, _ := RetryAfter(response, now); wait <= longestQuota {
		return wait
	}
	return 0
}
