// Package sections finds out whether a limit covers only a part of a site: one of a Site's hosts, or one first path segment. Such a section
// is separated from its site. Packages blocks and pace then treat it as a site of its own, with its own pauses, stated ends and learned rate.
//
// The evidence (limit.go) is that an exit is served for other classes (class.go) while it is rejected for this one. If the other classes
// are rejected with it after all, the section joins its site again. The package does no I/O and is given the time. Nothing in it is safe
// for concurrent use.
package sections

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// maxClasses bounds the classes of one site, and maxLimits those among them for which evidence is kept.
	maxClasses, maxLimits = 24, 8
	// pagesToCount is how many pages a class needs to be a section. On many sites, each page has a first segment of its own.
	pagesToCount = 2
	// A limit is forgotten after its last rejection: after doubtLifetime, or after sectionLifetime if its class is separate.
	doubtLifetime, sectionLifetime = 2 * time.Minute, time.Hour
	// testInterval is the least time between two tests that are not served.
	testInterval = time.Minute
)

// Section is a class that has been separated from its site.
type Section struct {
	// Key takes the place of site.Site.Key, and Name is as in gatewayapi.Finding.Section.
	Key, Name, Host string
	// Proven says that the site calls the rejections a limit, or that the section has worked since.
	Proven bool
}

// Request is a client's try or a control request.
type Request struct {
	Class Class
	// Exit is the ID of the exit.
	Exit     string
	Sent     time.Time
	HasLogin bool
}

// Response is what a Request has got.
type Response struct {
	Request
	Host, Path string
	// Sign is zero for a normal response. RetryAfter is as in site.Summary. Static is also set for a redirect or a missing page.
	Sign       site.Sign
	RetryAfter time.Duration
	Static     bool
	// WasRejected says that an earlier try of the same request was.
	WasRejected bool
}

// isPage leaves out static files and cached responses, because most limits do.
func (r *Response) isPage() bool { return r.Sign.Outcome == site.Normal && !r.Static }

// Separation says that a section has just been separated.
type Separation struct {
	Section
	// From is the key of the section to which the class has belonged so far, or empty for the site itself.
	From string
	Sign site.Sign
	// Share is the class's part of the pages that were served there.
	Share float64
}

// Tracker has the most frequent classes of one site. The zero value is empty, and a nil *Tracker has no sections.
type Tracker struct {
	classes []record
	// pages counts those of all classes, and limits the classes that have a limit.
	pages, limits int
	nextTest      time.Time
}

type record struct {
	class Class
	pages int
	// rank decides which class gives way to a new one. That inherits it, so that a class which has become frequent can stay.
	rank int
	// static says that the last response was no page.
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

// SectionOf returns the section to which a request of that class belongs, or nil if it belongs to the site itself.
func (t *Tracker) SectionOf(c Class) *Section {
	if t == nil || t.limits == 0 {
		return nil
	}
	for _, r := range [...]*record{t.find(c), t.find(c.wholeHost())} {
		if r != nil && r.limit != nil && r.limit.phase == separate {
			return &r.limit.Section
		}
	}
	return nil
}

// Knows reports whether c is among the classes that have been served.
func (t *Tracker) Knows(c Class) bool { return t != nil && t.find(c) != nil }

// MayBeSection reports whether c has been served and is not broken, and its host has other classes too.
func (t *Tracker) MayBeSection(c Class) bool {
	if !t.Knows(c) || t.find(c).pages < pagesToCount {
		return false
	}
	if l := t.find(c).limit; l != nil && l.phase == broken {
		return false
	}
	return slices.ContainsFunc(t.classes, func(r record) bool { return !r.class.isHost() && r.pages > 0 && c.isBeside(r.class) })
}

// Observe takes a response, and returns the sections that it separates.
func (t *Tracker) Observe(r *Response, now time.Time) (separated []Separation) {
	for _, c := range [...]Class{r.Class.wholeHost(), r.Class} {
		if r.Sign.Outcome == site.Normal {
			t.count(c, r)
		} else {
			t.suspect(c, r, now)
		}
	}
	if r.isPage() {
		t.pages++
	}
	hasOwnLimit := t.SectionOf(r.Class) != nil
	for i := range t.classes {
		rec := &t.classes[i]
		switch {
		case rec.limit == nil, t.expire(rec, now):
			continue
		case rec.class.contains(r.Class):
			rec.limit.takeOwn(r, now)
		case rec.class.isBeside(r.Class) && (r.isPage() || !hasOwnLimit):
			rec.limit.takeBeside(r, now)
		}
		from := t.SectionOf(rec.class)
		before := rec.limit.phase
		rec.limit.phase = rec.limit.nextPhase(now)
		if rec.limit.phase == separate && before != separate {
			separated = append(separated, t.separation(rec, from))
		}
	}
	return separated
}

func (t *Tracker) separation(rec *record, from *Section) Separation {
	s := Separation{Section: rec.limit.Section, Sign: rec.limit.sign, Share: float64(rec.pages) / float64(t.pages)}
	if from != nil {
		s.From = from.Key
		s.Share = min(float64(rec.pages)/float64(t.find(rec.class.wholeHost()).pages), 1)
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

// makeRoom returns a new record, or else that of the rarest class without a limit.
func (t *Tracker) makeRoom() (rarest *record) {
	if len(t.classes) < maxClasses {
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

// suspect begins to keep evidence about c, or begins again if an earlier sign has come to nothing.
func (t *Tracker) suspect(c Class, r *Response, now time.Time) {
	rec := t.find(c)
	switch {
	case rec == nil, rec.pages < pagesToCount:
		return
	case rec.limit == nil && t.limits < maxLimits:
		t.limits++
	case rec.limit == nil, rec.limit.score > 0, rec.limit.sign.Name == r.Sign.Name:
		return
	}
	name := c.name(r.Path)
	rec.limit = &limit{
		Section: Section{Key: site.SectionKey(r.Host, name), Name: name, Host: strings.Clone(r.Host), Proven: r.Sign.Outcome == site.Limited},
		sign:    r.Sign, rejected: now, hadLogin: r.HasLogin, closures: map[string]*closure{},
	}
}

// expire drops the limit of rec if that is old, and reports whether it has.
func (t *Tracker) expire(rec *record, now time.Time) bool {
	lifetime := doubtLifetime
	if rec.limit.phase == separate || rec.limit.sign.NamesEnd {
		lifetime = sectionLifetime
	}
	if now.Sub(rec.limit.rejected) <= lifetime {
		return false
	}
	rec.limit = nil
	t.limits--
	return true
}

// MayTest reports whether r may use its exit although that is held back, to show whether the limit is wider than the class that has met it.
func (t *Tracker) MayTest(r *Request) bool { return t.testedBy(r) != nil }

// BeginTest is MayTest, and counts the test. Unless TestServed follows, no other is sent before the stated end.
func (t *Tracker) BeginTest(r *Request) bool {
	c := t.testedBy(r)
	if c != nil {
		t.nextTest = policy.Later(r.Sent.Add(testInterval), c.end)
	}
	return c != nil
}

// TestServed allows the next test.
func (t *Tracker) TestServed() { t.nextTest = time.Time{} }

// testedBy returns the closure that r would test, or nil.
func (t *Tracker) testedBy(r *Request) (tested *closure) {
	if t == nil || t.limits == 0 || r.Sent.Before(t.nextTest) {
		return nil
	}
	for i := range t.classes {
		switch rec := &t.classes[i]; {
		case rec.class == r.Class && rec.static:
			// The response would show nothing.
			return nil
		case rec.limit == nil:
		case rec.class == r.Class && rec.limit.closureFor(r) != nil:
			// The request's own class has met the limit.
			return nil
		case rec.class.isBeside(r.Class) && rec.limit.phase == suspected:
			tested = cmp.Or(tested, rec.limit.closureFor(r))
		}
	}
	return tested
}

// Bytes estimates the memory of t.
func (t *Tracker) Bytes() int {
	const recordBytes, limitBytes = 64, 128 * maxClosures
	return recordBytes*cap(t.classes) + limitBytes*t.limits
}
