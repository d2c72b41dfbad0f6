package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

// tiedLink tracks the retry of a random-looking URL. A site may have signed such a URL for the
// address that fetched the page with the link, so that it works only through that exit.
//
//	linkUntested ── the first refusal may be the link's fault ──> linkReturning ── another rejection ──> linkTested
//	linkUntested ── any other verdict ──> linkTested
type tiedLink uint8

const (
	linkUntested tiedLink = iota
	// linkReturning means that a URL that may be signed for another address is retried through the
	// exit that last served the client's connection.
	linkReturning
	linkTested
)

// steer handles a refused URL that the site may have signed for another address. It sends the first
// retry through the exit that has last served the client's connection. It only redirects a retry
// that the action a already has, and adds no try.
func (l *tiedLink) steer(e *Event, sign site.Sign, a Action) Action {
	switch {
	case e.Kind == Rejected && *l == linkReturning:
		*l = linkTested
	case e.Kind != Judged, *l != linkUntested, sign.Outcome == site.Unreachable:
	case a.Step == Retry && e.MayReturn && mayBeAboutLink(sign, e.Diagnosis):
		*l = linkReturning
		a.Rule = retrySignedLink
		a.next = anyExit
		a.NotBefore = time.Time{}
	default:
		*l = linkTested
	}
	return a
}

func mayBeAboutLink(sign site.Sign, j blocks.Diagnosis) bool {
	isPlainRefusal := sign.Outcome == site.Refused && !sign.HasRetryAfter && !sign.Final
	exitWorks := j.Verdict == blocks.Forbidden || j.Verdict == blocks.Occasional || j.Verdict == blocks.Unknown
	return isPlainRefusal && (exitWorks || j.MovedOn)
}
