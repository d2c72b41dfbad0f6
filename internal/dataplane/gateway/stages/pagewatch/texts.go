package pagewatch

import (
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
)

// texts is what the pages of a host have shown about one set of expected texts.
type texts struct {
	// wereFound says that some page has had them.
	wereFound bool
	formats   [site.Formats]lack
	// absence describes the responses since the last page that had them.
	absence absence
}

// lack is the doubt about responses that lack their expected texts, for which no exit is blamed. It
// implements site.Doubt.
type lack struct {
	// mu is the mutex of the Stage, and guards the fields below.
	mu      *sync.Mutex
	retries retries
	// isWrong says that such a response has had the texts, itself or in a retry, so that their lack
	// shows a wrong page.
	isWrong bool
}

// Settle implements site.Doubt. A request that cannot be retried counts too, or else a session's
// responses would be judged for ever.
func (l *lack) Settle(last site.Summary, _ bool) (isResolved bool) {
	l.mu.Lock()
	defer l.mu.Unlock()

	isResolved = last.Has != 0 && last.Doubt == nil
	switch {
	case isResolved:
		l.isWrong = true
	case last.Doubt == l:
		l.retries.inVain++
	}
	return isResolved
}

// textsLocked returns the records of the host of r and of the texts with that ID.
func (s *Stage) textsLocked(r *control.Response, id site.TextsID) (*host, *texts) {
	h := s.hostLocked(keyOf(r), r.Try.Site().Spec, s.o.Clock.Now())
	t := h.texts[id]
	if t == nil {
		t = &texts{}
		for i := range t.formats {
			t.formats[i].mu = &s.mu
		}
		if h.texts == nil {
			h.texts = map[site.TextsID]*texts{}
		}
		h.texts[id] = t
	}
	return h, t
}

// noteTexts takes a response that has its expected texts.
func (s *Stage) noteTexts(r *control.Response) {
	format := site.FormatOf(r.Request, &r.Head)
	s.mu.Lock()
	defer s.mu.Unlock()

	h, t := s.textsLocked(r, r.Checked.Has)
	h.rule.found |= h.spec.TextsAt(r.Request.Path)
	t.wereFound = true
	t.formats[format].isWrong = true
	t.absence = absence{}
}

// reviewLack decides whether a response that lacks an expected text counts against its exit.
func (s *Stage) reviewLack(r *control.Response) site.Summary {
	now := s.o.Clock.Now()
	if limit, statesWait := site.AsLimit(&r.Head, now); statesWait {
		return limit
	}

	format := site.FormatOf(r.Request, &r.Head)
	p := pageOf(&r.Head, r.Peek(site.BodyLimit).Content)
	s.mu.Lock()
	defer s.mu.Unlock()

	h, t := s.textsLocked(r, r.Checked.Lacks)
	summary := r.ByRules
	// The texts may not be meant for this format. The page of a control request has had them.
	if l := &t.formats[format]; format != site.HTML && !l.isWrong && !r.IsControl {
		summary.Doubt, summary.IsWorthRetry = l, l.retries.allow(now)
		if l.retries.areInVain() {
			return summary
		}

		summary.Grade = site.Erred
		if t.formats[site.HTML].isWrong { // The texts describe HTML, so this may be a real response.
			return summary
		}
		return marked(summary, r.Checked.Rule)
	}

	h.lackingTitle = p.title
	t.absence.add(r, p, now)
	if !t.areOutdated() {
		return r.Checked
	}

	// The exit gets real pages, so it works as well as any. No such page may become a control.
	s.flagged[h.key] = true
	summary.Has, summary.Grade = r.Checked.Lacks, site.Answered
	if t.absence.lack == nil {
		t.absence.lack = &lack{mu: &s.mu}
	}
	summary.Doubt = t.absence.lack
	summary.IsWorthRetry = !r.IsControl && t.absence.lack.retries.allow(now)
	return marked(summary, r.Checked.Rule)
}

// areOutdated reports whether the site has probably changed its pages, so that no exit gets the texts.
// Texts that were never found do not count, because only a higher tier may get them.
func (t *texts) areOutdated() bool { return t.wereFound && t.absence.showsRealPages() }
