package scopes

import (
	"cmp"
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// A class is separated when its score reaches scoreToSeparate, and joins its site again when
	// the score is back at 0.
	scoreToSeparate, highestScore = 4, 16
	// The class must also be rejected that many times as often as the others.
	rejectedMoreOften = 4
	// pagesOutweighChance is after how many pages beside a class a rejection there says nothing
	// about the limit any more.
	pagesOutweighChance = 3
	// clearlyEarly is how long before a stated end a page shows that the end is not for it. Servers
	// round their ends up.
	clearlyEarly = 2 * time.Second
	// A closure without a stated end is evidence for closureLifetime. maxClosures bounds the
	// closures of one class.
	closureLifetime, maxClosures = 30 * time.Second, 64
	// briefClosure is how long an owner rather waits for the limit of another than test it.
	briefClosure = 2 * time.Second
	// brokenAfter outlasts the usual limits per minute.
	brokenAfter = 75 * time.Second
)

// phase is where a class stands.
//
//	suspected ── others are served meanwhile ──> separate ── no page for brokenAfter, and not Proven ──> broken
//	    ^                                           │                                                      │
//	    └──────── others are rejected too ──────────┴──────────────────── a page ──────────────────────────┘
type phase uint8

const (
	suspected phase = iota
	separate
	// broken is for a path that is forbidden or out of order. It stays with its site, whose control
	// requests show that no exit is to blame.
	broken
)

// limit is the evidence that the rejections of a class do not apply to the requests beside it.
type limit struct {
	Scope
	sign site.Sign
	// rejected is when the class last got the sign, for a request of the class lastPath.
	// servedBeside is when another class last got a page.
	rejected, servedBeside time.Time
	lastPath               Class
	// failingSince is when the class was first rejected after its last page, or zero.
	failingSince time.Time
	// hadLogin says that the first rejected request had cookies or authorization. A request without
	// them would also get past a limit on the login.
	hadLogin bool
	score    int
	// own and beside count the recent responses of the class and of the others.
	own, beside tally
	// lead is by how many pages the other classes have outnumbered this one since its last rejected
	// URL has worked.
	lead     int
	phase    phase
	closures map[string]*closure
}

// tally counts pages, and rejections with one sign.
type tally struct{ pages, rejected float64 }

func (t *tally) add(r *Response, l *limit) {
	const decay = 0.99
	switch {
	case l.isPage(r):
		*t = tally{decay*t.pages + 1, decay * t.rejected}
	case r.Sign.Name == l.sign.Name:
		*t = tally{decay * t.pages, decay*t.rejected + 1}
	}
}

func (t *tally) share() float64 { return t.rejected / max(t.pages+t.rejected, 1) }

// closure is about an exit whose last request of the class was rejected.
type closure struct {
	// began and since are when the first and the last of those rejections arrived. end is the end
	// that the last has stated, or zero.
	began, since, end time.Time

	// pagesBeside counts the pages of other classes since then.
	pagesBeside int
	// lifetime counts from since.
	lifetime time.Duration
}

func (c *closure) holds(now time.Time) bool {
	return now.Before(c.end) || now.Sub(c.since) < c.lifetime
}

func (c *closure) isWorthATest(now time.Time) bool {
	return policy.Later(c.end, now).Sub(c.began) >= briefClosure
}

// isPage reports whether r shows that the limit does not cover its request. An owner that gets only
// files must not wait for another either.
func (l *limit) isPage(r *Response) bool {
	if l.Dimension == ByOwner {
		return r.Sign.Outcome == site.Normal
	}
	return r.isPage()
}

func (l *limit) isOld(now time.Time) bool {
	switch quiet := now.Sub(l.rejected); {
	case l.Dimension == ByOwner && l.phase == separate && now.Sub(l.servedBeside) > ownerLifetime:
		return true
	case l.phase == separate, l.sign.HasRetryAfter:
		return quiet > sectionLifetime
	case l.Dimension == ByOwner:
		return quiet > ownerLifetime
	default:
		return quiet > doubtLifetime
	}
}

// closureFor returns the closure that r has met, or nil.
func (l *limit) closureFor(r *Request) *closure {
	c := l.closures[r.Exit]
	switch {
	case c == nil, r.Sent.Before(c.began), !c.holds(r.Sent), l.hadLogin && !r.HasLogin:
		return nil
	}
	return c
}

func (l *limit) add(points int) { l.score = min(max(l.score+points, 0), highestScore) }

// takeOwn takes a response to a request of the class.
func (l *limit) takeOwn(r *Response, now time.Time) {
	l.own.add(r, l)
	switch {
	case r.Sign.Outcome == site.Normal:
		l.served(r)
	case r.Sign.Name == l.sign.Name:
		l.rejected = now
		l.lastPath = r.Path
		l.failingSince = cmp.Or(l.failingSince, now)
		if earlier := l.closureFor(&r.Request); earlier != nil { // other classes were served between two rejections
			l.add(min(earlier.pagesBeside, 2))
		}
		l.close(r, now)
	}
}

func (l *limit) served(r *Response) {
	l.failingSince = time.Time{}
	if l.phase == separate && r.Sent.After(l.rejected) {
		l.Proven = true
	}

	if r.WasRejected {
		l.Proven = true
		if l.lead > 0 && l.beside.rejected == 0 { // a limit on the whole site would more likely have met another class
			l.add(1)
		}
		l.lead = 0
	} else {
		l.lead--
	}

	c := l.closureFor(&r.Request)
	if c == nil {
		return
	}

	delete(l.closures, r.Exit)
	if l.Dimension == ByOwner && r.Path != l.lastPath && c.end.Sub(r.Sent) >= clearlyEarly {
		// the limit is on a path that only this owner wants
		l.score = 0
	}

	mayHaveReopenedForAll := l.beside.rejected > 0 && c.pagesBeside < pagesOutweighChance
	if mayBeURL := !l.Proven; l.phase == suspected && (mayHaveReopenedForAll || mayBeURL) {
		l.add(-1)
	}
}

func (l *limit) close(r *Response, now time.Time) {
	if len(l.closures) >= maxClosures {
		maps.DeleteFunc(l.closures, func(_ string, c *closure) bool { return !c.holds(now) })
	}
	earlier := l.closures[r.Exit]
	if earlier == nil && len(l.closures) >= maxClosures {
		return
	}

	c := &closure{began: now, since: now, lifetime: closureLifetime}
	if l.Dimension == ByOwner {
		c.lifetime = ownerLifetime
	}
	if earlier != nil && earlier.holds(r.Sent) {
		c.began = earlier.began
	}
	if r.RetryAfter > 0 {
		c.end = now.Add(r.RetryAfter)
	}
	l.closures[r.Exit] = c
}

// takeBeside takes a response to a request of another class.
func (l *limit) takeBeside(r *Response, now time.Time) {
	l.beside.add(r, l)
	if l.isPage(r) {
		l.servedBeside = now
	}
	if l.isPage(r) && r.HasLogin == l.hadLogin {
		l.lead++
	}

	switch c := l.closureFor(&r.Request); {
	case c == nil:
	case l.isPage(r) && r.Sent.Before(c.since): // a page takes longer than the next rejection
		l.add(1)
	case l.isPage(r):
		c.pagesBeside++
		if c.pagesBeside <= pagesOutweighChance && c.end.Sub(now) >= clearlyEarly {
			l.add(2)
		}
	case r.Sign.Name == l.sign.Name && c.pagesBeside < pagesOutweighChance:
		l.add(-scoreToSeparate)
	}
}

// nextPhase returns the phase that the evidence calls for.
func (l *limit) nextPhase(now time.Time) phase {
	hasFailedForLong := !l.Proven && !l.failingSince.IsZero() && now.Sub(l.failingSince) > brokenAfter
	switch {
	case hasFailedForLong && l.phase != suspected && l.Dimension == ByPath:
		return broken
	case l.score >= scoreToSeparate && l.own.share() > rejectedMoreOften*l.beside.share(),
		l.score > 0 && l.phase == separate:
		return separate
	}
	return suspected
}
