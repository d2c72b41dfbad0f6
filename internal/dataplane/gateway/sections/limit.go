package sections

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// A class is separated when its score reaches scoreToSeparate, and joins its site again when the score is back at 0.
	scoreToSeparate, highestScore = 4, 16
	// pagesOutweighChance is after how many pages beside a class a rejection there says nothing about the limit any more.
	pagesOutweighChance = 3
	// clearlyEarly is how long before a stated end a page shows that the end is not for it. Servers round their ends up.
	clearlyEarly = 2 * time.Second
	// A closure without a stated end is evidence for closureLifetime. maxClosures bounds the closures of one class.
	closureLifetime, maxClosures = 30 * time.Second, 64
)

// limit is the evidence that the rejections of a class do not apply to the requests beside it.
type limit struct {
	Section
	sign site.Sign
	// rejected is when the class last got the sign.
	rejected time.Time
	// passes says that the sign is a limit, or that a rejected URL has worked later. A section that is forbidden or broken stays with its
	// site, whose control requests show that no exit is to blame.
	passes   bool
	score    int
	separate bool
	closures map[string]*closure
}

// closure is about an exit whose last request of the class was rejected.
type closure struct {
	// since is when that rejection arrived, and end is the end that it has stated, or zero.
	since, end time.Time
	// hadLogin says that the request had cookies or authorization. A request without them would also get past a limit on the login.
	hadLogin bool
	// pagesBeside counts the pages of other classes since then.
	pagesBeside int
}

func (c *closure) holds(now time.Time) bool {
	return now.Before(c.end) || now.Sub(c.since) < closureLifetime
}

// closureFor returns the closure that r has met, or nil.
func (l *limit) closureFor(r *Request) *closure {
	c := l.closures[r.Exit]
	switch {
	case c == nil, r.Sent.Before(c.since), !c.holds(r.Sent), c.hadLogin && !r.HasLogin:
		return nil
	}
	return c
}

func (l *limit) add(points int) { l.score = min(max(l.score+points, 0), highestScore) }

// takeOwn takes a response to a request of the class.
func (l *limit) takeOwn(r *Response, now time.Time) {
	earlier := l.closures[r.Exit]
	switch {
	case r.Sign.Outcome == site.Normal:
		l.passes = l.passes || r.WasRejected
		if l.closureFor(&r.Request) == nil {
			return
		}
		delete(l.closures, r.Exit)
		if !l.separate && earlier.pagesBeside < pagesOutweighChance { // the exit may have reopened for all classes together
			l.add(-1)
		}
	case r.Sign.Name == l.sign.Name:
		l.rejected = now
		if earlier != nil && earlier.holds(r.Sent) { // other classes were served between two rejections
			l.add(min(earlier.pagesBeside, 2))
		}
		l.close(r, now)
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
	c := &closure{since: now, hadLogin: r.HasLogin}
	if r.RetryAfter > 0 {
		c.end = now.Add(r.RetryAfter)
	}
	l.closures[r.Exit] = c
}

// takeBeside takes a response to a request of another class.
func (l *limit) takeBeside(r *Response, now time.Time) {
	switch c := l.closureFor(&r.Request); {
	case c == nil:
	case r.isPage():
		c.pagesBeside++
		if c.pagesBeside <= pagesOutweighChance && c.end.Sub(now) >= clearlyEarly {
			l.add(2)
		}
	case r.Sign.Name == l.sign.Name && c.pagesBeside < pagesOutweighChance:
		l.add(-scoreToSeparate)
	}
}

// decide reports whether the class has just been separated.
func (l *limit) decide() bool {
	if l.separate {
		l.separate = l.score > 0
		return false
	}
	l.separate = l.passes && l.score >= scoreToSeparate
	return l.separate
}
