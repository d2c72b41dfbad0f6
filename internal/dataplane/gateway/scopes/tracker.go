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
	// maxLimits bounds the classes of each dimension for which evidence of a limit is kept.
	maxLimits = 8
	// pagesToCount is how many pages a first path segment must have served to count as a section of
	// the site. On many sites, each page has a first segment of its own.
	pagesToCount = 2
	// doubtLifetime is how long after its last rejection a suspected limit is forgotten.
	doubtLifetime = 2 * time.Minute
	// sectionLifetime replaces doubtLifetime for a limit whose class is separate.
	sectionLifetime = time.Hour
	// ownerLifetime is how long an owner stays separate after the last page of another owner. A
	// separate owner's scope bans no exit, and bans must be possible again once the owner is alone
	// at the site. For owners, this time also replaces doubtLifetime, because a pause can last that
	// long.
	ownerLifetime = 6 * time.Minute
)

// Scope is a class of requests that has been separated from its site, because it has a limit of its
// own.
type Scope struct {
	Dimension Dimension
	// Key identifies the scope, in place of site.Site.Key.
	Key string
	// Section is as in gatewayapi.Finding. It is empty for the scope of an owner.
	Section string
	// IsCredentials says that the owner is one key of a principal.
	IsCredentials bool
	// Host is the host of the first rejected request.
	Host string
	// Principal is the principal of the first rejected request.
	Principal string
	// Sign is the name of the sign of the first rejection.
	Sign string
	// Proven says that the rejections are surely a limit: the site has said so, or the class has
	// been served again since.
	Proven bool
}

// Request is a client's try or a control request.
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
	// Site is a site.Site.Key.
	Site string
	Host string
	// URL is the path with its query.
	URL       string
	Principal string
	// Sign is the sign of a rejection. It is zero for a normal response.
	Sign site.Sign
	// RetryAfter is as in site.Summary.
	RetryAfter time.Duration
	// Static is set for a static file, and also for a redirect or a missing page.
	Static bool
	// WasRejected says that an earlier try of the same request was rejected.
	WasRejected bool
}

// isPage reports whether r is a normal page. Static files and cached responses do not count,
// because most limits do not count them either.
func (r *Response) isPage() bool { return r.Sign.Outcome == site.Normal && !r.Static }

// Separation says that a scope has just been separated.
type Separation struct {
	Scope
	// From is the key of the scope to which the class has belonged so far, or empty for the site itself.
	From string
	Sign site.Sign
	// Share is the fraction that the class had of the pages of the scope or site from which it is
	// separated.
	Share float64
}

// Tracker has the most frequent paths of one site, and the owners that it has rejected. The zero
// value is empty, and a nil *Tracker has no scopes.
type Tracker struct {
	classes []record
	// pages counts the pages of all classes.
	pages int
	// limits counts, for each dimension, the classes for which evidence of a limit is kept.
	limits [dimensions]int
	tests  [dimensions]tests
}

type record struct {
	class Class
	pages int
	// rank decides which class is evicted for a new class: the class with the lowest rank. The new
	// class inherits that rank, so that a class which has become frequent can stay.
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

// ScopeOf returns the scope to which a request of those classes belongs, or nil if it belongs to
// the site itself. The scope of an owner takes precedence over the scope of a path, so that the
// owner's limit holds back no other owner within a section.
func (t *Tracker) ScopeOf(r Classes) *Scope {
	if t == nil {
		return nil
	}
	return cmp.Or(t.scopeIn(r.Owner), t.scopeIn(r.Path))
}

// scopeIn is like ScopeOf, but looks at only one dimension. c is the request's narrowest class in
// that dimension.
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

// SeparateKeys yields the key of each separate scope.
func (t *Tracker) SeparateKeys() iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, r := range t.classes {
			if r.limit != nil && r.limit.phase == separate && !yield(r.limit.Key) {
				return
			}
		}
	}
}

// Knows reports whether c is among the classes that have been served.
func (t *Tracker) Knows(c Class) bool { return t != nil && t.find(c) != nil }

// MayBeSection reports whether the class c could be a section with a limit of its own: it has been
// served, it is not broken, and its host has other classes too.
func (t *Tracker) MayBeSection(c Class) bool {
	if !t.Knows(c) || t.find(c).pages < pagesToCount {
		return false
	}
	if l := t.find(c).limit; l != nil && l.phase == broken {
		return false
	}
	return slices.ContainsFunc(t.classes, func(r record) bool { return r.pages > 0 && c.isBeside(r.class) })
}

// Observe records a response, and returns the scopes that are separated from their site as a
// result.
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
	return separated
}

// take passes the response r to the limit of rec as evidence. own is the scope to which r belongs,
// or nil.
func (rec *record) take(r *Response, own *Scope, now time.Time) {
	class := r.in(rec.class)
	// A rejection within another scope is explained by that scope's limit, so it is no evidence
	// here.
	isExplained := own != nil && own != &rec.limit.Scope && r.Sign.Outcome != site.Normal
	switch {
	case rec.class.contains(class):
		rec.limit.takeOwn(r, now)
	case rec.class.isBeside(class) && !isExplained:
		rec.limit.takeBeside(r, now)
	}
}

// advance moves rec to the phase that its evidence calls for. If that newly separates the class, it
// appends the Separation to separated.
func (t *Tracker) advance(rec *record, separated []Separation, now time.Time) []Separation {
	l := rec.limit
	next := l.nextPhase(now)
	if next == separate && l.phase != separate {
		separated = append(separated, t.separation(rec))
	}
	l.phase = next
	return separated
}

// separation describes the separation of the class of rec. It must be called before the phase of
// rec is changed.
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

// count notes a normal response for c.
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

// suspect begins to collect evidence that the class c has a limit of its own. It starts again if
// the evidence for an earlier, different sign has come to nothing.
func (t *Tracker) suspect(c Class, r *Response, now time.Time) {
	rec, hasRoom := t.find(c), t.limits[c.dimension] < maxLimits
	if rec == nil && c.dimension == ByOwner && hasRoom {
		// An owner needs no earlier page, because its quota can be used up before its first
		// request.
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

// expire drops the limits that are old, and the records of the owners that are left without a
// limit.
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
	// a limit, and it seldom has many closures.
	const recordBytes, limitBytes, ownerBytes = 64, 128 * maxClosures, 1024
	return recordBytes*cap(t.classes) + limitBytes*t.limits[ByPath] + ownerBytes*t.limits[ByOwner]
}
