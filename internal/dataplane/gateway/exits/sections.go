package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/sections"
)

// scope says under which key the evidence and the learned rate of a request are kept.
type scope struct {
	key blocks.Key
	// section is the name of the section with that key, or empty for a whole site.
	section string
	// unproven says that the section may be forbidden to everybody.
	unproven bool
}

// scopeOf returns the scope of a class at the site with that key.
func (ev *evidence) scopeOf(key blocks.Key, class sections.Class) scope {
	if section := ev.sectionsOf(key).SectionOf(class); section != nil {
		return scope{key: blocks.Key{Namespace: key.Namespace, Site: section.Key}, section: section.Name, unproven: !section.Proven}
	}
	return scope{key: key}
}

// sectionsOf returns nil if nothing is known about the site.
func (ev *evidence) sectionsOf(key blocks.Key) *sections.Tracker {
	if whole := ev.known.Get(key); whole != nil {
		return &whole.Sections
	}
	return nil
}

func (r *request) siteKey(namespace string) blocks.Key {
	return blocks.Key{Namespace: namespace, Site: r.m.view.siteOf(namespace, r.query.Host).Key}
}

// known returns what is known about the exits of a namespace for the site or the section of r, which can be nil.
func (r *request) known(namespace string) *blocks.Site {
	whole := r.m.evidence.about(namespace, r.query.Host)
	if whole == nil {
		return nil
	}
	if section := whole.Sections.SectionOf(r.class); section != nil {
		return r.m.evidence.known.Get(blocks.Key{Namespace: namespace, Site: section.Key})
	}
	return whole
}

// surveyClass returns the class of r if any of its sites keeps a record of it. All other requests for the host can share one survey.
func (r *request) surveyClass() sections.Class {
	for k := range r.m.view.kinds(r.client) {
		if r.m.evidence.sectionsOf(r.siteKey(k.namespace)).Knows(r.class) {
			return r.class
		}
	}
	return sections.Class{}
}

func (r *request) inClass(e exit, sent time.Time) *sections.Request {
	return &sections.Request{Class: r.class, Exit: e.id(), Sent: sent, HasLogin: r.query.Page.Login != 0}
}

// mayTestScope reports whether r may use e although a limit holds it back, because only another class has met that limit.
func (r *request) mayTestScope(e exit, now time.Time) bool {
	isFirstTry := r.crawled != nil && len(r.rejections) == 0 && len(r.beside) == 0 && !r.query.Page.Decoration
	return isFirstTry && r.m.evidence.sectionsOf(r.siteKey(e.proxy.spec.Namespace)).MayTest(r.inClass(e, now))
}

// observeClass passes the response to a client's try to package sections, and moves t to its section if that has been separated meanwhile.
func (m *Manager) observeClass(t *Try, s *site.Summary, now time.Time) {
	r := t.request
	m.observeSections(t, &sections.Response{Request: *r.inClass(t.exit, t.sent), Path: r.query.Page.Path, WasRejected: len(r.rejections) > 0}, s, now)
	if !t.trial { // a trial must end where it has begun
		t.scope = m.evidence.scopeOf(t.siteKey(), r.class)
	}
}

// observeControl is observeClass for a control request to that path.
func (m *Manager) observeControl(t *Try, path string, s *site.Summary, now time.Time) {
	control := sections.Request{Class: sections.ClassOf(t.host, path), Exit: t.exit.id(), Sent: t.sent}
	if m.evidence.sectionsOf(t.siteKey()).Knows(control.Class) { // a page that no client wants is no reason to separate anything
		m.observeSections(t, &sections.Response{Request: control, Path: path}, s, now)
	}
}

func (m *Manager) observeSections(t *Try, response *sections.Response, s *site.Summary, now time.Time) {
	switch {
	case s.Outcome == site.Normal:
		response.Static = s.Static || s.Grade != site.Served
	case blocks.MayBeLimit(s.Sign):
		response.Sign = s.Sign
		response.RetryAfter = s.RetryAfter
	default:
		return
	}
	response.Host = t.host
	tracker := &m.evidence.known.Open(t.siteKey(), t.host, t.client.Principal, now).Sections
	if t.testsScope && s.Outcome == site.Normal {
		tracker.TestServed()
	}
	for _, separation := range tracker.Observe(response, now) {
		from := blocks.Key{Namespace: t.spec.Namespace, Site: cmp.Or(separation.From, t.site.Key)}
		for _, effect := range m.evidence.known.Open(from, t.host, t.client.Principal, now).Separate(separation, now) {
			if revoked, isRate := effect.(blocks.LearnRate); isRate {
				m.o.Pacing.Learn(from, revoked.Limit)
			}
		}
		m.view.announce()
	}
}
