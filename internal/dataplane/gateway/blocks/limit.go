package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// maxPause bounds Retry-After, and the pauses after rate limits without it.
	maxPause = 5 * time.Minute
	// idleGap is a time without requests that says nothing about the site's limit, so the count starts again after it.
	idleGap = 10 * time.Second
	// frequent is how many of the recent tries must have been rejected although their URLs work, for that to be a limit. If one
	// response in twenty fails at random, that happens about once in a million.
	frequent, recent = 8, 20
)

// tally counts normal responses from since to latest. taken is when the count before them ended.
type tally struct {
	count                int
	since, latest, taken time.Time
}

func (t *tally) add(now time.Time) {
	if t.count == 0 || now.Sub(t.latest) > idleGap {
		*t = tally{since: now, taken: t.taken}
	}
	t.count++
	t.latest = now
}

// take returns what has been accepted, and starts the count again.
func (t *tally) take(now time.Time) Limit {
	l := Limit{At: now, Accepted: t.count}
	if t.count > 0 {
		l.Span = now.Sub(t.since)
	}
	if t.count > 0 && t.since.Sub(t.taken) < 2*idleGap {
		l.Cycle = now.Sub(t.taken)
	}
	t.count = 0
	t.taken = now
	return l
}

// Limit is a rate limit, and what it shows about the rate that the site accepts from one exit.
type Limit struct {
	At time.Time
	// Pause is how long the exit has paused, and Announced says that the site has asked for that.
	Pause     time.Duration
	Announced bool
	// The site has accepted so many requests in Span. Accepted is 0 if the limit shows nothing new.
	Accepted int
	Span     time.Duration
	// Closed and Cycle are as in gatewayapi.Limit.
	Closed, Cycle time.Duration
	// reopened is set when the exit works again, unless it is nil.
	reopened *time.Time
	// Isolated says that it may have been a random failure with the sign of a limit.
	Isolated bool
}

// Message returns l as the operator gets it.
func (l Limit) Message(now time.Time) gatewayapi.Limit {
	return gatewayapi.Limit{
		Accepted: l.Accepted, Span: gatewayapi.MillisOf(l.Span), Pause: gatewayapi.MillisOf(l.Pause), Announced: l.Announced, Isolated: l.Isolated,
		Closed: gatewayapi.MillisOf(l.Closed), Cycle: gatewayapi.MillisOf(l.Cycle), Age: gatewayapi.MillisOf(now.Sub(l.At)),
	}
}

// Pause returns how long to wait after a rate limit that follows so many others. retryAfter is 0 if the site has not said.
func Pause(retryAfter time.Duration, earlier int) time.Duration {
	if retryAfter > 0 {
		return min(retryAfter, maxPause)
	}
	beyond := min(max(earlier-longestPause, 0), 8)
	return min(pauses[min(earlier, longestPause)]<<beyond, maxPause)
}

// Limit pauses e after a response that says that it is a rate limit. began is false if e was paused already.
func (s *Site) Limit(e Exit, said site.Summary, now time.Time) (l Limit, began bool) {
	x := s.exit(e.ID, now)
	began = !x.pause.until.After(now)
	s.reject(x, said.Sign, now)
	earlier := max(x.pause.level-1, 0)
	if began {
		earlier = x.pause.level
		l = x.streak.before
		x.streak.before = Limit{}
	}
	l.At = now
	l.Pause = Pause(said.RetryAfter, earlier)
	l.Announced = said.RetryAfter > 0
	s.pauseExit(e.ID, x, l.Pause, now)
	s.history.trouble.held = said.Sign
	s.history.toldToWait = now
	return l, began
}

// Resume ends the pause of e, because a control request has shown that the limit was only for one URL.
func (s *Site) Resume(e Exit) {
	if x := s.exits[e.ID]; x != nil && x.diagnosis == nil {
		x.pause = pause{}
		x.streak = streak{}
		delete(s.held, e.ID)
	}
}

// Met is a try of a request that was not normal.
type Met struct {
	Exit    Exit
	Sign    site.Sign
	Verdict Verdict
	// Limit has at least the time.
	Limit Limit
	// Posted says that the request has a body.
	Posted bool
}

// Before returns what the site had accepted through e before its present streak. It does so once.
func (s *Site) Before(e Exit, now time.Time) Limit {
	k := &s.exit(e.ID, now).streak
	l := k.before
	k.before = Limit{}
	l.At = now
	l.Pause = pauses[0]
	return l
}

// Recovered says that the request which has met m has since succeeded through an exit of that group, so that its URL was not to blame.
// It returns what the site has been shown to accept, or nil.
func (s *Site) Recovered(m Met, group string, now time.Time) *Limit {
	h, l := &s.history, m.Limit
	switch x := s.exits[m.Exit.ID]; {
	case m.Sign.Outcome == site.Limited:
		if m.Sign.Name == "503" && h.teachesNothing(l.At) { // unlike 429, it also announces maintenance
			return nil
		}
		return s.learned(m.Sign, l, now)
	case h.duringOutage(l.At), m.Exit.Group != group:
	case l.At.Before(h.first): // the site had accepted nothing that could have exceeded a limit
	case (m.Verdict == Held || cannotConnect(m.Sign)) && !x.works(now): // it may yet turn out to be banned
	case m.Verdict == Presumed:
		s.signs.open(m.Sign).limit = now
		many := s.countRejections(m.Sign, 1, now)
		l.Isolated = many == nil
		return cmp.Or(s.learned(m.Sign, l, now), many)
	case m.Verdict == Held && l.At.After(h.limited):
		return s.countRejections(m.Sign, 1, now)
	case m.Verdict == Occasional || m.Verdict == Forbidden, m.Verdict == Unknown && m.Posted && x.works(now):
		s.signs.open(m.Sign).chance = now
		if x != nil && (x.diagnosis != nil && !x.suspected() || x.excluded.After(now)) { // that will show what it was
			return nil
		}
		return s.countRejections(m.Sign, 1, now)
	}
	return nil
}

func (s *Site) learned(sign site.Sign, l Limit, now time.Time) *Limit {
	if l.Accepted == 0 {
		return nil
	}
	if l.reopened != nil && !l.reopened.IsZero() {
		l.Closed = l.reopened.Sub(l.At)
	}
	s.note(gatewayapi.Limits, sign, now)
	if !l.Isolated {
		s.history.limited = now
	}
	return &l
}

// countRejections counts tries that the site has rejected although their URLs work. If they have become too frequent for chance, it
// returns what the site has accepted from an exit on average.
func (s *Site) countRejections(sign site.Sign, n int, now time.Time) *Limit {
	h := &s.history
	for range n {
		h.rejected = h.rejected<<1 | 1
	}
	if h.recentlyRejected() < frequent {
		return nil
	}
	h.rejected = 0
	s.signs.open(sign).limit = now
	exits, since := 0, h.accepted.since
	for _, x := range s.exits {
		if !x.seen.Before(since) {
			exits++
		}
	}
	l := h.accepted.take(now)
	l.Accepted = max(l.Accepted/max(exits, 1), 1)
	l.Pause = pauses[0]
	return s.learned(sign, l, now)
}

// learnFromHold follows a normal response after so many pauses of an exit with the streak k. The block was brief, so it was a limit.
func (s *Site) learnFromHold(k *streak, level int, now time.Time) *Limit {
	h := &s.history
	switch {
	case k.sign.Outcome == site.Limited:
		return nil
	case (level == 1 || k.controls < proof) && !h.duringOutage(k.since): // that can be chance, and the requests count once their URLs have worked
		return s.countRejections(k.sign, min(k.controls, proof), now)
	case h.teachesNothing(k.since):
		return nil
	case cannotConnect(k.sign) && k.before.Accepted <= 2*proof: // no firewall is that strict, so the site flaps
		return nil
	}
	m := s.signs.open(k.sign)
	if level <= 2 && !h.duringOutage(k.since) {
		m.limit = now
	} else if k.sign.Outcome == site.Refused {
		m.firstPause = min(level-1, longestPause)
	}
	l := k.before
	l.At = k.since
	l.Accepted = max(l.Accepted, 1)
	l.Pause = now.Sub(k.since)
	return s.learned(k.sign, l, now)
}

// Crowded reports whether the site has just rejected several requests with that sign although their URLs work. s can be nil.
func (s *Site) Crowded(sign site.Sign, now time.Time) bool {
	if s == nil {
		return false
	}
	m := s.signs.of(sign)
	dense := s.history.recentlyRejected() >= frequent/4 || now.Sub(s.history.limited) < idleGap
	return dense && (now.Sub(m.chance) < idleGap || now.Sub(m.limit) < idleGap)
}

// learnFromFirewall follows a ban at the end of k. If the site rejected requests before it shut the exit out, it bans those who exceed a
// limit, as fail2ban can. The next exits must then meet that limit as rarely as possible.
func (s *Site) learnFromFirewall(k *streak, now time.Time) *Limit {
	if k.sign.Outcome != site.Unreachable || k.earlier == (site.Sign{}) {
		return nil
	}
	s.signs.open(k.earlier).limit = now
	l := k.before
	l.At = now
	l.Pause = pauses[longestPause]
	return s.learned(k.earlier, l, now)
}
