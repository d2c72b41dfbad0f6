// Package scopes finds out whether a limit covers only a class of a site's requests (class.go): one
// of a Site's hosts, one first path segment, one principal, or one key of a principal. Such a scope
// is separated from its site. Packages blocks and pace then treat it as a site of its own, with its
// own pauses, stated ends and learned rate.
//
// The evidence (limit.go) is that an exit is served for other classes while it is rejected for the
// class in question. A request of another class may ignore a pause to find that out (tests.go). If
// the other classes are rejected too, the scope joins its site again. The package does no I/O and
// is given the time. Nothing in it is safe for concurrent use.
package scopes

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// maxClasses bounds the path classes of one site whose pages are counted.
	maxClasses = 24
	// maxLimits bounds how many classes of requests in each dimension (paths or owners) are tracked
	// for a rate limit of their own.
	maxLimits = 8
	// pagesToCount is how many pages the site must have served under a first path segment before
	// that segment can count as a section with its own rate limit. On many sites, each page has a
	// first segment of its own.
	pagesToCount = 2
	// doubtLifetime is how long after the last rejection the tracker forgets its suspicion that a
	// class of requests has a rate limit of its own.
	doubtLifetime = 2 * time.Minute
	// sectionLifetime is how long after the last rejection a rate limit is forgotten, if its class
	// of requests has been separated from its site or the site has stated how long to wait. It
	// replaces doubtLifetime.
	sectionLifetime = time.Hour
	// ownerLifetime is how long an owner (a principal, or one of its keys) keeps a rate limit separate
	// from its site's after another owner last got a page. The time is limited because rejections of a
	// separate owner ban no exit, and bans must be possible again once the owner is alone at the site.
	// For owners, this time also replaces doubtLifetime, because a pause can last that long.
	ownerLifetime = 6 * time.Minute
)

// Scope is a class of a site's requests, such as one path or one principal, that has a rate limit
// of its own. It is therefore paused and paced separately from the rest of the site.
type Scope struct {
	Dimension Dimension
	// Key identifies the scope wherever site.Site.Key would identify a whole site.
	Key string
	// Section names the part of the site that the scope covers, such as "/search", as in
	// gatewayapi.Finding. It is empty for the scope of a principal or a key.
	Section string
	// IsCredentials says that the scope covers one API key or token of a principal, and not the
	// whole principal.
	IsCredentials bool
	// Host is the host of the first rejected request.
	Host string
	// Principal is the principal of the first rejected request.
	Principal string
	// Sign names the way in which the site rejected the first request, as in site.Sign.Name.
	Sign string
	// Proven says that the rejections are surely a rate limit: the site has said so, or has since
	// served the rejected class of requests again.
	Proven bool
}

// Request describes one request to a site: a try of a client's request, or a control request of the
// gateway.
type Request struct {
	Classes
	// Exit is the ID of the exit.
	Exit     string
	Sent     time.Time
	HasLogin bool
}

// Response is what a Request has got.
type Response struct {
	Request
	// Site is the key of the request's site, as in site.Site.Key.
	Site string
	Host string
	// URL is the path with its query.
	URL       string
	Principal string
	// Sign says in which way the site has rejected the request. It is zero for a normal response.
	Sign site.Sign
	// RetryAfter is how long the site has asked the client to wait, as in site.Summary.
	RetryAfter time.Duration
	// Static is set for a static file or a cached response, and also for a redirect or a missing page.
	Static bool
	// WasRejected says that an earlier try of the same request was rejected.
	WasRejected bool
}

// isPage reports whether r is a normal page. Static files and cached responses do not count,
// because most limits do not count them either.
func (r *Response) isPage() bool { return r.Sign.Outcome == site.Normal && !r.Static }

// Separation reports that a class of requests has just been found to have a rate limit separate
// from its site's.
type Separation struct {
	Scope
	// From is the key of the wider scope to which the separated requests have belonged so far. It
	// is empty if they have belonged to the site itself.
	From string
	Sign site.Sign
	// Share is the fraction of the pages of its former scope or site that the newly separated
	// requests had.
	Share float64
}

// Tracker finds out which paths or owners (principals and their keys) have a rate limit of their
// own at one site. It keeps records of the site's most frequent paths, and of the owners that the
// site has rejected. The zero value is empty, and a nil *Tracker has no scopes.
type Tracker struct {
	classes []record
	// pages counts the pages that the site has served, over all classes of requests.
	pages int
	// limits counts, for each dimension (paths or owners), the classes of requests that are tracked
	// for a rate limit of their own.
	limits [dimensions]int
	tests  [dimensions]tests
}

type record struct {
	class Class
	pages int
	// rank decides which class of requests is evicted from the tracker for a new class: the class
	// with the lowest rank among those without a limit. The new class inherits that rank, so that a
	// class which has become frequent can stay.
	rank int
	// static says that the last response for the class was not a page, but a static file or the
	// like.
	static bool
	limit  *limit
}

func (t *Tracker) find(c Class) *record {
	for i := range t.classes {
		if t.classes[i].class == c {
			return &t.classes[i]
		}
	}
	return nil
}

// ScopeOf returns the scope to which a request with the classes r belongs, or nil if it belongs to
// the site itself. The scope of an owner (a principal or its key) takes precedence over the scope
// of a path, so that the owner's rate limit holds back no other owner on that path.
func (t *Tracker) ScopeOf(r Classes) *Scope {
	if t == nil {
		return nil
	}
	return cmp.Or(t.scopeIn(r.Owner), t.scopeIn(r.Path))
}

// scopeIn is like ScopeOf, but looks at only one dimension: paths or owners. c is the request's
// narrowest class in that dimension.
func (t *Tracker) scopeIn(c Class) *Scope {
	if t.limits[c.dimension] == 0 {
		return nil
	}

	for _, r := range [...]*record{t.find(c), t.find(c.widened())} {
		if r != nil && r.limit != nil && r.limit.phase == separate {
			return &r.limit.Scope
		}
	}
	return nil
}

// SeparateKeys yields the key of each scope that currently has a rate limit separate from its site's.
func (t *Tracker) SeparateKeys() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, r := range t.classes {
			if r.limit != nil && r.limit.phase == separate && !yield(r.limit.Key) {
				return
			}
		}
	}
}

// Knows reports whether the tracker has a record of the class c, as it does for a path that the
// site has served.
func (t *Tracker) Knows(c Class) bool { return t != nil && t.find(c) != nil }

// MayBeSection reports whether the path class c could be a section of its site with a rate limit of
// its own: it has been served, it is not known to be forbidden or out of order, and its host has
// other path classes too.
func (t *Tracker) MayBeSection(c Class) bool {
	if !t.Knows(c) || t.find(c).pages < pagesToCount {
		return false
	}
	if l := t.find(c).limit; l != nil && l.phase == broken {
		return false
	}
	return slices.ContainsFunc(t.classes, func(r record) bool { return r.pages > 0 && c.isBeside(r.class) })
}

// Observe records a response. It returns the classes of requests that, as a result, are now known
// to have a rate limit separate from their site's.
func (t *Tracker) Observe(r *Response, now time.Time) (separated []Separation) {
	for _, c := range [...]Class{r.Path.widened(), r.Path} {
		if r.Sign.Outcome == site.Normal {
			t.count(c, r)
		} else {
			t.suspect(c, r, now)
		}
	}

	if r.Sign.Outcome != site.Normal && r.Owner != (Class{}) {
		t.suspect(r.Owner.widened(), r, now)
		t.suspect(r.Owner, r, now)
	}

	if r.isPage() {
		t.pages++
	}
	t.expire(now)

	own := t.ScopeOf(r.Classes)
	for i := range t.classes {
		if rec := &t.classes[i]; rec.limit != nil {
			rec.take(r, own, now)
			separated = t.advance(rec, separated, now)
		}
	}

	if r.Sign.Outcome != site.Normal && t.hasJustRejectedOtherOwner(r) {
		t.noteRejectsBeside(r)
	}
	return separated
}

// hasJustRejectedOtherOwner reports whether the exit of the rejection r has got the same rejection
// for another owner that has no separate limit, and no page since.
func (t *Tracker) hasJustRejectedOtherOwner(r *Response) bool {
	return slices.ContainsFunc(t.classes, func(rec record) bool {
		l := rec.limit
		if l == nil || l.phase != suspected || l.sign.Name != r.Sign.Name || !rec.class.isBeside(r.Owner) {
			return false
		}
		c := l.closures[r.Exit]
		return c != nil && c.holds(r.Sent) && c.pagesBeside == 0
	})
}

// noteRejectsBeside records on the closures that the rejection r has left for its own owner that
// the exit rejects other owners too.
func (t *Tracker) noteRejectsBeside(r *Response) {
	for _, rec := range t.classes {
		if rec.limit == nil || !rec.class.contains(r.Owner) {
			continue
		}
		if c := rec.limit.closures[r.Exit]; c != nil {
			c.rejectsBeside = true
		}
	}
}

// take adds the response r to the evidence that the class of rec has a rate limit of its own. own
// is the scope to which r belongs, or nil.
func (rec *record) take(r *Response, own *Scope, now time.Time) {
	class := r.in(rec.class)
	// A rejection of a request that belongs to another scope is explained by that scope's own rate
	// limit, so it is no evidence about the class of rec.
	isExplained := own != nil && own != &rec.limit.Scope && r.Sign.Outcome != site.Normal
	switch {
	case rec.class.contains(class):
		rec.limit.takeOwn(r, now)
	case rec.class.isBeside(class) && !isExplained:
		rec.limit.takeBeside(r, now)
	}
}

// advance moves the class of rec to the phase that its evidence calls for. If the class has thereby
// got a rate limit separate from its site's, it appends a Separation to separated.
func (t *Tracker) advance(rec *record, separated []Separation, now time.Time) []Separation {
	l := rec.limit
	next := l.nextPhase(now)
	if next == separate && l.phase != separate {
		separated = append(separated, t.separation(rec))
	}
	l.phase = next
	return separated
}

// separation returns the report that the class of rec now has a rate limit separate from its
// site's. It must be called before the phase of rec is changed.
func (t *Tracker) separation(rec *record) Separation {
	l := rec.limit
	s, from := Separation{Scope: l.Scope, Sign: l.sign, Share: 1}, t.scopeIn(rec.class)
	switch {
	case l.Dimension == ByOwner: // Share stays 1, because the pages of an owner are not counted.
		from = cmp.Or(from, t.scopeIn(l.lastPath))
	case from == nil:
		s.Share = float64(rec.pages) / float64(t.pages)
	default:
		s.Share = min(float64(rec.pages)/float64(t.find(rec.class.widened()).pages), 1)
	}

	if from != nil {
		s.From = from.Key
	}
	return s
}

// count notes that the site has sent a normal response to a request of the class c.
func (t *Tracker) count(c Class, r *Response) {
	rec := t.find(c)
	if rec == nil {
		rec = t.makeRoom()
		*rec = record{class: c, rank: rec.rank}
	}

	rec.rank++
	rec.static = r.Static
	if r.isPage() {
		rec.pages++
	}
}

// makeRoom returns a record to use for a new class. That is a new record if there is room, and
// otherwise the record of the rarest class without a limit.
func (t *Tracker) makeRoom() (rarest *record) {
	if len(t.classes)-t.limits[ByOwner] < maxClasses {
		t.classes = append(t.classes, record{})
		return &t.classes[len(t.classes)-1]
	}

	for i := range t.classes {
		switch rec := &t.classes[i]; {
		case rec.limit != nil:
		case rarest == nil, rec.rank < rarest.rank:
			rarest = rec
		}
	}
	return rarest
}

// suspect begins to collect evidence that the class c has a rate limit of its own. It starts again
// if the evidence about an earlier, different kind of rejection has come to nothing.
func (t *Tracker) suspect(c Class, r *Response, now time.Time) {
	rec, hasRoom := t.find(c), t.limits[c.dimension] < maxLimits
	if rec == nil && c.dimension == ByOwner && hasRoom {
		// Unlike a path, an owner (a principal or its key) is tracked even if it has never got a
		// page, because its quota can be used up before its first request.
		t.classes = append(t.classes, record{class: c})
		rec = &t.classes[len(t.classes)-1]
	}

	switch {
	case rec == nil, c.dimension == ByPath && rec.pages < pagesToCount:
		return
	case rec.limit == nil && hasRoom:
		t.limits[c.dimension]++
	case rec.limit == nil, rec.limit.score > 0, rec.limit.sign.Name == r.Sign.Name:
		return
	}

	hadLogin := r.HasLogin && c.dimension == ByPath
	rec.limit = &limit{
		Scope:    c.scope(r),
		sign:     r.Sign,
		rejected: now,
		hadLogin: hadLogin,
		closures: map[string]*closure{},
	}
}

// expire forgets the rate limits whose evidence is old, and the records of the owners (principals
// and keys) that are left without a limit.
func (t *Tracker) expire(now time.Time) {
	if t.limits == [dimensions]int{} {
		return
	}

	for i := range t.classes {
		if rec := &t.classes[i]; rec.limit != nil && rec.limit.isOld(now) {
			rec.limit = nil
			t.limits[rec.class.dimension]--
		}
	}

	t.classes = slices.DeleteFunc(t.classes, func(rec record) bool {
		return rec.class.dimension == ByOwner && rec.limit == nil
	})
}

// Bytes estimates the memory of t.
func (t *Tracker) Bytes() int {
	// The estimate for an owner's limit is lower, because each site that rejects a request has such
	// a limit, and it seldom records rejections through many exits.
	const recordBytes, limitBytes, ownerBytes = 64, 128 * maxClosures, 1024
	return recordBytes*cap(t.classes) + limitBytes*t.limits[ByPath] + ownerBytes*t.limits[ByOwner]
}
