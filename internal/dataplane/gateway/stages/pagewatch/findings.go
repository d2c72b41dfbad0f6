package pagewatch

import (
	"reflect"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// unknownPage is a block page that no rule recognizes. By fetching an earlier URL again, the
// gateway has found that the host serves this page whatever the URL.
type unknownPage struct {
	shape
	text      uint64
	described *losses.UnknownPage
	responses int
	since     time.Time
	last      time.Time
	recovery  recovery
}

// countCopy reports whether p, a page of the group g, is another copy of the host's unknown block
// page u, and counts it if so.
func (s *Stage) countCopy(h *host, g *group, u *unknownPage, req *pipeline.Request, p *page) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if u == nil || u != h.unknown || u.text != p.text {
		return false
	}

	u.responses++
	u.last = h.seen
	u.recovery.noteCopy(req)

	run := req.Tracked.RunOfPage(req.Record.Ending)
	g.shares.add(run, -1)
	if h.checking {
		u.recovery.pending.add(run, 1)
	}
	req.Tracked.MarkUnknown(u.described)
	return true
}

// ruleMatches counts the responses that one rule of a Site has rejected.
type ruleMatches struct {
	name      string
	responses int
	since     time.Time
	// refuted says that the Site's rule has let a page pass without rejecting it, and so does not
	// match every response.
	refuted bool
	// texts is set if the rule requires an expected text. It has the texts that the rejected page
	// was expected to contain.
	texts site.TextSet
	// found has the texts that the Site expects, and that were present in the pages which passed
	// the rule.
	found site.TextSet
}

func (r *ruleMatches) matchesAll() bool {
	if r.responses < site.DefaultMaxTries {
		return false
	}
	if r.texts != 0 { // A page at a path where a text is not expected says nothing about that text.
		return r.texts&^r.found != 0
	}
	return !r.refuted
}

func (s *Stage) countBlocked(req *pipeline.Request) {
	name := req.Classification.Rule
	if !site.IsOwnRule(name) {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	h := s.hostOfLocked(req)
	if h.rule.name != name {
		h.rule = ruleMatches{name: name, since: h.seen, refuted: h.rule.refuted, found: h.rule.found}
		if site.IsExpectation(name) {
			h.rule.texts = h.spec.TextsAt(req.Path)
		}
	}

	h.rule.responses += req.Responses
	if h.rule.matchesAll() {
		s.flagged[h.key] = true
	}
}

// setSpec stores the host's Site, and drops the host's findings if the user has changed the Site.
// The findings return if the change has not helped.
func (h *host) setSpec(spec *site.Spec) {
	if h.spec != spec && !reflect.DeepEqual(h.spec, spec) {
		h.rule = ruleMatches{}
		h.unknown, h.blockRule = nil, nil
		h.texts, h.lackingTitle = nil, ""
	}
	h.spec = spec
}

// AddFindings adds the findings about pages that the rules have misjudged, such as unrecognized block
// pages, to the report r. Each principal is limited to its share of the findings that a report can hold.
func (s *Stage) AddFindings(r *gatewayapi.Report) {
	var counts fair.Counts
	for i := range r.Findings {
		counts.Add(r.Findings[i].Principal, 1)
	}

	now, shared := s.o.Clock.Now(), s.o.Shared()
	s.mu.Lock()
	defer s.mu.Unlock()

	for k := range s.flagged {
		f, found := s.findingLocked(k, now)
		if !found {
			delete(s.flagged, k)
		} else if counts.Take(k.principal, gatewayapi.MaxFindings, shared) {
			r.Findings = append(r.Findings, f)
		}
	}
}

func (s *Stage) findingLocked(k key, now time.Time) (f gatewayapi.Finding, found bool) {
	h := s.hosts.Get(k)
	if h == nil {
		return f, false
	}

	h.setSpec(s.o.Sites.Index().Find(k.namespace, k.host).Spec)
	if h.unknown != nil && now.Sub(h.unknown.last) > retention {
		h.unknown = nil
		h.groups = nil // The groups are reset, so that the next warning counts only its own responses.
	}

	f = gatewayapi.Finding{Namespace: k.namespace, Host: k.host, Principal: k.principal}
	switch lost := h.lostTexts(); {
	case lost != nil:
		f.Conclusion = gatewayapi.RuleMatchesAll
		f.Sign = lost.rule
		f.For = gatewayapi.MillisOf(now.Sub(lost.since))
		f.Responses = lost.responses
		f.Page.Title = h.lackingTitle
	case h.unknown != nil:
		f.Conclusion = gatewayapi.UnknownPage
		f.Sign = strconv.Itoa(h.unknown.status)
		f.For = gatewayapi.MillisOf(now.Sub(h.unknown.since))
		f.Responses = h.unknown.responses
		f.Page = h.unknown.described.Page
	case h.rule.matchesAll():
		f.Conclusion = gatewayapi.RuleMatchesAll
		f.Sign = h.rule.name
		f.For = gatewayapi.MillisOf(now.Sub(h.rule.since))
		f.Responses = h.rule.responses
		if h.rule.texts != 0 {
			f.Page.Title = h.lackingTitle
		}
	}
	return f, f.Conclusion != ""
}

// lostTexts returns the longest absence of texts that the host's pages seem to have lost, or nil. A short
// one is left out, because it can be a few sold-out items in a row.
func (h *host) lostTexts() (longest *absence) {
	least := manyURLs
	for _, t := range h.texts {
		if t.absence.responses >= least && t.areOutdated() {
			longest, least = &t.absence, t.absence.responses
		}
	}
	return longest
}
