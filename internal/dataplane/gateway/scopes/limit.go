package scopes

import (
	"cmp"
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// scoreToSeparate is the score of evidence at which a class is separated from its site. The
	// class joins its site again when the score is back at 0.
	scoreToSeparate = 4
	// highestScore bounds the score of a class.
	highestScore = 16
	// rejectedMoreOften is how many times as often as the other classes a class must be rejected in
	// order to be separated, in addition to its score.
	rejectedMoreOften = 4
	// pagesOutweighChance is how many pages the other classes must get through an exit before a
	// rejection of one of them no longer says anything about the suspected limit.
	pagesOutweighChance = 3
	// clearlyEarly is how long before the stated end of a limit a page must be served to show that
	// the limit does not cover that page. The margin is needed because servers round their stated
	// ends up.
	clearlyEarly = 2 * time.Second
	// closureLifetime is how long an exit's rejection counts as evidence if the site has stated no
	// end for it.
	closureLifetime = 30 * time.Second
	// maxClosures bounds the exits whose rejections are remembered for one class.
	maxClosures = 64
	// briefClosure is the duration below which one owner waits for the limit of another owner to
	// end, rather than sending a request to test whom the limit covers.
	briefClosure = 2 * time.Second
	// brokenAfter is how long a class must fail without any page before it counts as broken. It is
	// longer than the usual limits per minute last.
	brokenAfter = 75 * time.Second
)

// phase says whether a class is only suspected of having its own limit, is separated from its site,
// or is broken.
//
//	suspected ── others are served meanwhile ──> separate ── no page for brokenAfter, and not Proven ──> broken
//	    ^                                           │                                                      │
//	    └──────── others are rejected too ──────────┴──────────────────── a page ──────────────────────────┘
type phase uint8

const (
	suspected phase = iota
	separate
	// broken is for a path that is forbidden or out of order. Such a path is not separated from its
	// site, whose control requests show that no exit is to blame.
	broken
)

// limit is the evidence that a class has a limit of its own, whose rejections do not apply to the
// requests of other classes.
type limit struct {
	Scope
	sign site.Sign
	// rejected is when the class was last rejected with the sign.
	rejected time.Time
	// servedBeside is when another class last got a page.
	servedBeside time.Time
	// lastPath is the path class of the request that was last rejected.
	lastPath Class
	// failingSince is when the class was first rejected after its last page, or zero.
	failingSince time.Time
	// hadLogin says that the first rejected request had cookies or authorization. A page for a
	// request without them is then no evidence, because such a request would also get past a limit
	// on the login.
	hadLogin bool
	score    int
	// own counts the recent responses of the class.
	own tally
	// beside counts the recent responses of the other classes.
	beside tally
	// lead is how many more pages the other classes have got than this class, since a rejected URL
	// of this class last worked on a retry.
	lead     int
	phase    phase
	closures map[string]*closure
}

// tally counts recent pages, and recent rejections that have one particular sign. Older responses
// weigh less.
type tally struct {
	pages    float64
	rejected float64
}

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

// closure records that the site has rejected the last request of a class through one exit.
type closure struct {
	// began is when the first rejection of the series arrived.
	began time.Time
	// since is when the last rejection arrived.
	since time.Time
	// end is the end of the limit that the last rejection has stated, or zero.
	end time.Time

	// pagesBeside counts the pages that other classes have got through the exit since the last
	// rejection.
	pagesBeside int
	// lifetime is how long the closure counts as evidence after the last rejection.
	lifetime time.Duration
}

func (c *closure) holds(now time.Time) bool {
	return now.Before(c.end) || now.Sub(c.since) < c.lifetime
}

func (c *closure) isWorthATest(now time.Time) bool {
	return policy.Later(c.end, now).Sub(c.began) >= briefClosure
}

// isPage reports whether the response r shows that the limit does not cover its request. For a
// limit by owner, any normal response does, because an owner that gets only static files must not
// wait for another owner either.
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

// closureFor returns the closure that applied to the exit of the request r when r was sent, or nil.
func (l *limit) closureFor(r *Request) *closure {
	c := l.closures[r.Exit]
	switch {
	case c == nil, r.Sent.Before(c.began), !c.holds(r.Sent), l.hadLogin && !r.HasLogin:
		return nil
	}
	return c
}

func (l *limit) add(points int) { l.score = min(max(l.score+points, 0), highestScore) }

// takeOwn updates the evidence with a response to a request of the limit's own class.
func (l *limit) takeOwn(r *Response, now time.Time) {
	l.own.add(r, l)
	switch {
	case r.Sign.Outcome == site.Normal:
		l.served(r)
	case r.Sign.Name == l.sign.Name:
		l.rejected = now
		l.lastPath = r.Path
		l.failingSince = cmp.Or(l.failingSince, now)
		if earlier := l.closureFor(&r.Request); earlier != nil {
			// Pages that other classes got between two rejections of this class add to the score.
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
		if l.lead > 0 && l.beside.rejected == 0 {
			// A limit on the whole site would more likely have rejected a request of another class.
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
		// The owner was served another path before the stated end, so the limit is on a path that
		// only this owner requests.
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

// takeBeside updates the evidence with a response to a request of another class.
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
	case l.isPage(r) && r.Sent.Before(c.since):
		// The page was requested before the last rejection arrived, because a page takes longer
		// than a rejection.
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
