package site

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// largePage is the length above which a page is too dear for a control request, where traffic is paid for.
const largePage = 16 << 10

// Summary is all that a try shows about the exit that it has gone through.
type Summary struct {
	Classification
	Sign
	// Grade, Static and Large are set if the outcome is Normal, and RetryAfter with HasRetryAfter.
	Grade         Grade
	Static, Large bool
	RetryAfter    time.Duration
	// Has is set if the page has the texts that its Site expects.
	Has TextsID
	// Unmirrored says that the site has seen the gateway's own TLS handshake. Summarize cannot know that.
	Unmirrored bool
}

// Sign is the way in which a try has ended.
type Sign struct {
	Outcome Outcome `json:"outcome,omitzero"`
	// Name is a status, the name of a rule or a challenge, or that of a failure. It never contains text of the request or the response.
	Name string `json:"name,omitzero"`
	// Final says that waiting does not end such a refusal.
	Final bool `json:"final,omitzero"`
	// Temporary says that a Site's rule or a used-up quota shows a limit, which is never a ban.
	Temporary bool `json:"temporary,omitzero"`
	// HasRetryAfter says that the response has stated for how long to wait.
	HasRetryAfter bool `json:"namesEnd,omitzero"`
	// Quota says that the response has also stated that a quota is used up.
	Quota bool `json:"quota,omitzero"`
	// NeedsGET says that the response to a HEAD may not show the sign.
	NeedsGET bool `json:"needsGET,omitzero"`
	// Lacks is set if the page lacks one of the texts that its Site expects.
	Lacks TextsID `json:"-"`
}

// Outcome is what a try suggests. Only further behaviour can tell whether the URL or the exit is the cause, and whether that lasts.
type Outcome uint8

// The outcomes. Gateways of different releases exchange their numbers, so a new one goes last.
const (
	Normal Outcome = iota
	// Limited says that the requests come too fast.
	Limited
	// Refused may be a ban, a limit or a forbidden URL.
	Refused
	// Failed is a server error, which may also be a limit.
	Failed
	// Unreachable means that a proxy cannot connect to the site, or that the connection closes or times out before the response.
	Unreachable
	// Unwelcome is a refusal of the client itself, so that no other exit helps.
	Unwelcome
)

var outcomeOf = map[Result]Outcome{OK: Normal, RateLimited: Limited, Banned: Refused}

// The signs of a site that is unreachable.
var (
	NoConnection = Sign{Outcome: Unreachable, Name: "no connection"}
	Reset        = Sign{Outcome: Unreachable, Name: "reset"}
	Timeout      = Sign{Outcome: Unreachable, Name: "timeout"}
)

// OnlyHTTP2 is the sign of a site that rejects the gateway's HTTP/1.1.
var OnlyHTTP2 = Sign{Outcome: Unwelcome, Name: "only HTTP/2"}

// Grade says how much a response that is not blocked shows. Each grade shows more than those before it.
type Grade uint8

// The grades.
const (
	// Erred is for a 5xx that is taken as it is. It shows nothing, because a site that refuses an exit can fail too.
	Erred Grade = iota
	// Answered shows that the exit works, Redirected also that the site does not forbid the URL, and Served that the URL works.
	Answered
	Redirected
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

// Summarize classifies the response to a request for path. It peeks at the body only if a rule needs it, and can then block for a second.
func (s Site) Summarize(path string, response *message.Response, now time.Time) Summary {
	summary := Summary{Classification: Classification{Result: OK}}
	if response.Status != http.StatusSwitchingProtocols {
		summary.Classification, summary.Sign = s.classify(path, &response.Head, func() []byte { return response.Peek(BodyLimit).Content })
	}
	switch summary.Outcome {
	case Normal:
		summary.Grade = gradeOf(response.Status)
		summary.Static = Static(path, &response.Head)
		summary.Large = response.Length < 0 || response.Length > largePage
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

// longestQuota outlasts a quota per month. A later end is a mistake, such as a Unix time in Retry-After, and would stop a crawl for nothing.
const longestQuota = 32 * 24 * time.Hour

// plausibleEnd returns the time until the end that the response states, or 0.
func plausibleEnd(response *message.Head, now time.Time) time.Duration {
	if wait, _ := RetryAfter(response, now); wait <= longestQuota {
		return wait
	}
	return 0
}
