package evidence

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/sections"
)

// Scope says under which key the evidence and the learned rate of a request are kept.
type Scope struct {
	Key blocks.Key
	// Section is the name of the section with that key. It is empty for a whole site.
	Section string
	// Unproven says that the section may be forbidden to everybody.
	Unproven bool
}

// ScopeOf returns the scope of a class of requests at the site with that key.
func (s Sites) ScopeOf(key blocks.Key, class sections.Class) Scope {
	section := s.Sections(key).SectionOf(class)
	if section == nil {
		return Scope{Key: key}
	}
	return Scope{Key: blocks.Key{Namespace: key.Namespace, Site: section.Key}, Section: section.Name, Unproven: !section.Proven}
}

// Sections returns the sections of the site with that key, or nil if nothing is known about the site.
func (s Sites) Sections(key blocks.Key) *sections.Tracker {
	if whole := s.known.Get(key); whole != nil {
		return &whole.Sections
	}
	return nil
}

// ClassResponse is a response as it matters to the sections of a site.
type ClassResponse struct {
	sections.Response
	Summary *site.Summary
	// IsTest says that the request has ignored a limit which only another class has met.
	IsTest bool
}

// RecordClass passes the response to t to package sections, and separates the sections that turn out to have a limit of their own.
func (s Sites) RecordClass(t *Try, r *ClassResponse, now time.Time) (effects Effects) {
	isNormal := r.Summary.Outcome == site.Normal
	switch {
	case isNormal:
		r.Static = r.Summary.Static || r.Summary.Grade != site.Served
	case blocks.MayBeLimit(r.Summary.Sign):
		r.Sign = r.Summary.Sign
		r.RetryAfter = r.Summary.RetryAfter
	default:
		return effects
	}
	r.Host = t.Host
	tracker := &s.known.Open(t.SiteKey(), t.Host, t.Principal, now).Sections
	if r.IsTest && isNormal {
		tracker.TestServed()
	}
	for _, separation := range tracker.Observe(&r.Response, now) {
		from := blocks.Key{Namespace: t.Spec.Namespace, Site: cmp.Or(separation.From, t.Site.Key)}
		for _, effect := range s.known.Open(from, t.Host, t.Principal, now).Separate(separation, now) {
			if revoked, isRate := effect.(blocks.LearnRate); isRate {
				effects.Rates = append(effects.Rates, Rate{Key: from, Limit: revoked.Limit})
			}
		}
		effects.Wake = true
	}
	return effects
}
