package scopes

import (
	"cmp"
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// scoreToSeparate is the score of evidence at which a class of requests counts as having a rate
	// limit separate from its site's. The class joins its site again when the score is back at 0.
	scoreToSeparate = 4
	// highestScore bounds the score of the evidence that a class of requests has a rate limit of
	// its own.
	highestScore = 16
	// rejectedMoreOften is how many times as often as the other classes a class of requests must be
	// rejected to count as having its own rate limit. Its score must also reach scoreToSeparate.
	rejectedMoreOften = 4
	// pagesOutweighChance is how many pages other classes of requests must get through an exit that
	// has rejected the suspected class. After that many, a rejection of one of those other classes
	// no longer counts against the suspicion that the rate limit covers only one class.
	pagesOutweighChance = 3
	// clearlyEarly is how long before the stated end of a rate limit a page must be served to show
	// that the limit does not cover that page. The margin is needed because servers round up the
	// time that they state.
	clearlyEarly = 2 * time.Second
	// closureLifetime is how long a rejection through an exit counts as evidence of a rate limit on
	// a path. That time is extended if the site has asked for a longer wait.
	closureLifetime = 30 * time.Second
	// maxClosures bounds the exits whose rejections are remembered for one class of requests, such
	// as one path.
	maxClosures = 64
	// briefClosure is the length of a rate limit below which one owner (a principal or its key)
	// waits for the limit of another owner to end, rather than sending a request to test whom the
	// limit covers.
	briefClosure = 2 * time.Second
	// brokenAfter is how long a class of requests must be rejected without any page before it
	// counts as forbidden or out of order, rather than rate limited. It is longer than the usual
	// limits per minute last.
	brokenAfter = 75 * time.Second
)

// phase is what the gateway has concluded about a class of requests that a site rejects. The class
// is suspected while it may have its own rate limit. It is separate once that is confirmed, and its
// rejections then do not count against the rest of the site. It is broken if its URLs seem to be
// forbidden or out of order.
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
	// rejected is when a request of the class was last rejected in the way that the field sign
	// describes.
	rejected time.Time
	// servedBeside is when a request outside the suspected class last got a page.
	servedBeside time.Time
	// lastPath is the host and first path segment of the request that was last rejected, as a Class.
	lastPath Class
	// failingSince is when a request of the class was first rejected after the class last got a
	// page, or zero.
	failingSince time.Time
	// hadLogin says that the first rejected request had cookies or authorization. A page for a
	// request without them is then no evidence, because such a request would also get past a limit
	// on the login.
	hadLogin bool
	score    int
	// own counts the recent responses to requests of the class that is suspected of having its own
	// rate limit.
	own tally
	// beside counts the recent responses to requests outside the class that is suspected of having
	// its own rate limit.
	beside tally
	// lead is how many more pages the other classes of requests have got than the suspected class,
	// since a rejected URL of that class last worked on a retry.
	lead     int
	phase    phase
	closures map[string]*closure
}

// tally counts recent pages, and recent rejections of one particular kind (a site.Sign). Older
// responses weigh less.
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

// closure records that the site has rejected the last request of a class, such as one path, through
// one exit.
type closure struct {
	// began is when the first of the consecutive rejections through the exit arrived.
	began time.Time
	// since is when the last rejection arrived.
	since time.Time
	// end is when the wait that the last rejection has asked for is over, or zero if it has stated
	// none.
	end time.Time

	// pagesBeside counts the pages that requests outside the rejected class have got through the
	// exit since the last rejection.
	pagesBeside int
	// rejectsBeside says that a request outside the rejected class has been rejected through the
	// exit in the same way, and that no later request of that kind has been served.
	rejectsBeside bool
	// lifetime is how long after the last rejection this record counts as evidence of a rate limit,
	// unless the field end is later.
	lifetime time.Duration
}

func (c *closure) holds(now time.Time) bool {
	return now.Before(c.end) || now.Sub(c.since) < c.lifetime
}

func (c *closure) isWorthATest(now time.Time) bool {
	return policy.Later(c.end, now).Sub(c.began) >= briefClosure
}

// isPage reports whether the response r shows that the rate limit does not cover its request. For a
// limit on an owner (a principal or its key), any normal response does, because an owner that gets
// only static files must not wait for another owner either.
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

// closureFor returns the record of an earlier rejection that still applied to the exit of the
// request r when r was sent, or nil.
func (l *limit) closureFor(r *Request) *closure {
	c := l.closures[r.Exit]
	switch {
	case c == nil, r.Sent.Before(c.began), !c.holds(r.Sent), l.hadLogin && !r.HasLogin:
		return nil
	}
	return c
}

func (l *limit) add(points int) { l.score = min(max(l.score+points, 0), highestScore) }

// takeOwn updates the evidence of the rate limit with a response to a request of the class that is
// suspected of having it.
func (l *limit) takeOwn(r *Response, now time.Time) {
	l.own.add(r, l)
	switch {
	case r.Sign.Outcome == site.Normal:
		l.served(r)
	case r.Sign.Name == l.sign.Name:
		l.rejected = now
		l.lastPath = r.Path
		l.failingSince = cmp.Or(l.failingSince, now)
		if earlier := l.closureFor(&r.Request); earlier != nil && !l.mayHaveClosedForAll(earlier) {
			// Pages that other classes got between two rejections of this class are evidence that
			// the rate limit covers only this class.
			l.add(min(earlier.pagesBeside, 2))
		}
		l.close(r, now)
	}
}

// mayHaveClosedForAll reports whether the exit of c may have met a limit on its address, because it
// has just rejected another owner too. The pages that it got before are then no evidence of a limit
// on this owner. With many owners, each has so few requests that chance would separate one of them.
func (l *limit) mayHaveClosedForAll(c *closure) bool {
	return l.Dimension == ByOwner && c.rejectsBeside
}

func (l *limit) served(r *Response) {
	l.failingSince = time.Time{}
	if l.phase == separate && r.Sent.After(l.rejected) {
		l.Proven = true
	}

	if r.WasRejected {
		l.Proven = true
		if l.lead > 0 && l.beside.rejected == 0 {
			// This counts as evidence, because a rate limit on the whole site would more likely
			// have rejected a request of another class.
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
		// The owner was served another path before the stated end of the rate limit, so the limit
		// is not on the owner, but on a path that only this owner requests.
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

// takeBeside updates the evidence of the rate limit with a response to a request outside the class
// that is suspected of having it.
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
		// The page was requested before the last rejection arrived, which is common because a page takes
		// longer than a rejection. It is still evidence that the limit covers only the suspected class.
		if !l.mayHaveClosedForAll(c) {
			l.add(1)
		}
	case l.isPage(r):
		c.pagesBeside++
		c.rejectsBeside = false
		if c.pagesBeside <= pagesOutweighChance && c.end.Sub(now) >= clearlyEarly {
			l.add(2)
		}
	case r.Sign.Name == l.sign.Name:
		c.rejectsBeside = true
		if c.pagesBeside < pagesOutweighChance {
			l.add(-scoreToSeparate)
		}
	}
}

// nextPhase returns whether, by the evidence so far, the class is only suspected of having its own
// rate limit, is separate from its site, or is broken.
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
