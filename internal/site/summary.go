package site

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// Summary is all that a response shows about the exit that it has come through.
type Summary struct {
	Classification
	// Grade and Static are set if the result is OK, and RetryAfter if it is RateLimited and the site has said for how long.
	Grade      Grade
	Static     bool
	RetryAfter time.Duration
}

// Grade says how much a response that is not blocked shows. Each grade shows more than those before it.
type Grade uint8

// The grades.
const (
	// Failed is a server error. It shows nothing, because a site that refuses an exit can fail too.
	Failed Grade = iota
	// Answered shows that the exit works, Redirected also that the site does not forbid the URL, and Served that the URL works.
	Answered
	Redirected
	Served
)

func gradeOf(status int) Grade {
	switch {
	case status >= http.StatusInternalServerError:
		return Failed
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
		summary.Classification = s.Classify(path, &response.Head, func() []byte { return response.Peek(BodyLimit).Content })
	}
	switch summary.Result {
	case OK:
		summary.Grade = gradeOf(response.Status)
		summary.Static = Static(path, &response.Head)
	case RateLimited:
		summary.RetryAfter, _ = RetryAfter(&response.Head, now)
	case Banned:
	}
	return summary
}
