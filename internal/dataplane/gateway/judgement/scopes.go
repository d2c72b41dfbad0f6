package judgement

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// Scope says under which key the evidence and the learned rate of a request are kept: that of its
// whole site, or that of a part of the site with a limit of its own.
type Scope struct {
	Key blocks.Key
	// Separate is the part of the site that has a limit of its own. It is nil if the scope is the
	// whole site.
	Separate *scopes.Scope
}

// mayBeForbidden reports whether s is a section of a site whose URLs the site may forbid through
// every exit.
func (s Scope) mayBeForbidden() bool {
	return s.Separate != nil && s.Separate.Dimension == scopes.ByPath && !s.Separate.Proven
}

// ScopeOf returns the Scope under which the evidence of a request with those path and owner classes
// is kept: a part of the site with a limit of its own, or else the whole site with that key.
func (s Sites) ScopeOf(key blocks.Key, classes scopes.Classes) Scope {
	separate := s.Scopes(key).ScopeOf(classes)
	if separate == nil {
		return Scope{Key: key}
	}
	return Scope{Key: blocks.Key{Namespace: key.Namespace, Site: separate.Key}, Separate: separate}
}

// Scopes returns the tracker of the parts of a site that have a limit of their own, or nil if
// nothing is known about the site with that key.
func (s Sites) Scopes(key blocks.Key) *scopes.Tracker {
	if whole := s.known.Get(key); whole != nil {
		return &whole.Scopes
	}
	return nil
}

// ClassResponse has the parts of a response that package scopes needs to find the paths or owners
// that a site limits separately.
type ClassResponse struct {
	scopes.Response
	Summary *site.Summary
	// Tests is set if the request was sent despite a rate limit that only requests for other paths,
	// or of other owners, have met. It says whether the path or the owner differs.
	Tests scopes.Dimension
}

// RecordClass passes the response to the try sub to package scopes. The parts of the site that turn
// out to have a limit of their own get separate records.
func (s Sites) RecordClass(sub *Subject, r *ClassResponse, now time.Time) (effects Effects) {
	isNormal := r.Summary.Outcome == site.Normal
	switch {
	case isNormal:
		r.Static = r.Summary.Static || r.Summary.Grade != site.Served
	case r.Summary.Lacks != 0: // A page of another section, which needs no such text, may be the same block page.
		return effects
	case blocks.MayBeLimit(r.Summary.Sign):
		r.Sign = r.Summary.Sign
		r.RetryAfter = r.Summary.RetryAfter
	default:
		return effects
	}

	r.Site = sub.Site.Key
	r.Host = sub.Host
	r.Principal = sub.Principal
	tracker := &s.known.Open(sub.SiteKey(), sub.Host, sub.Principal, now).Scopes
	if r.Tests != scopes.NoDimension && isNormal {
		tracker.TestServed(r.Tests)
		effects.Wake = true
	}

	for _, separation := range tracker.Observe(&r.Response, now) {
		// The record of a site's section names a URL path, so it must keep the principal that it
		// belongs to. It must not pass to the principal whose page has caused the section to be
		// tracked separately.
		from := blocks.Key{Namespace: sub.Spec.Namespace, Site: cmp.Or(separation.From, sub.Site.Key)}
		for _, effect := range s.known.Open(from, separation.Host, separation.Principal, now).Separate(separation,
			now) {
			if revoked, isRate := effect.(blocks.LearnRate); isRate {
				effects.Rates = append(effects.Rates, Rate{Key: from, Limit: revoked.Limit})
			}
		}
		effects.Wake = true
	}
	return effects
}
