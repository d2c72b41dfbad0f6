package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// steerLink handles the first verdict on a refused URL that looks random. A site may have signed such a
// URL for the address that fetched the page with the link, so the retry a goes through the exit that
// has last served the client's connection. It adds no try. tiers is from before the rules chose a.
func (s *State) steerLink(e *Event, tiers exits.Tiers, a Action) Action {
	if e.Kind != Judged || s.linkIsTested || s.blocked.sign.Outcome == site.Unreachable {
		return a
	}

	s.linkIsTested = true
	isRetry := a.Step == Retry && a.Rule != retryLastResort
	if !isRetry || !e.MayReturn || !mayBeAboutLink(s.blocked.sign, e.Diagnosis) {
		return a
	}
	s.need.Returns, s.need.Tiers.Floor = true, tiers.Floor
	return retryBy(retrySignedLink)
}

func mayBeAboutLink(sign site.Sign, j blocks.Diagnosis) bool {
	isPlainRefusal := sign.Outcome == site.Refused && !sign.HasRetryAfter && !sign.Final
	exitWorks := j.Verdict == blocks.Forbidden || j.Verdict == blocks.Occasional || j.Verdict == blocks.Unknown
	return isPlainRefusal && (exitWorks || j.MovedOn)
}
