package retry

import (
	"cmp"
	"math"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// sureLateTries is how many late tries a request gets whatever its crawl's patience, if the site has
	// lately rejected working URLs in the same way.
	sureLateTries = 2
	// lateRefusals bounds the late tries after other refusals, such as a 403 for a forbidden URL.
	lateRefusals = 2
	// refusalsPerExit bounds them further, because some sites ban an address at its fifth refusal.
	refusalsPerExit = 4
	// commonTimeout is the timeout of many clients. Late tries end in time for such a client to get
	// the site's response.
	commonTimeout = 30 * time.Second
	// shortTimeout is the default timeout of httpx: https://www.python-httpx.org/advanced/timeouts/.
	shortTimeout = 5 * time.Second
	// retriesAreInVain is the row of the table LastTry that shortens the tries of a suspected URL.
	retriesAreInVain Rule = "LastTry/retries-are-in-vain"
)

// lateTries is the state of the tries that a rejected request gets when the other rules would give it
// up. The usual tries follow each other within a second or two, so one limit or one restart can
// reject them all.
type lateTries struct {
	// rejected is when the request was first rejected.
	rejected time.Time
	// tier is that of the first rejection. No late try costs more.
	tier policy.Tier
	// trouble is the sort of the last rejection.
	trouble breadth.Trouble
	// patience does not grow once the late tries have begun, because the crawl does not know yet that
	// they may be in vain.
	patience exits.Patience
	// mayHitOthers says that the cause may not be the URL. The crawl has had other rejections between those
	// of the request, as in a restart, or no control request could show that the exit works.
	mayHitOthers bool
	// mayPass says that the last try has got a rejection that may pass with time.
	mayPass bool
	// refused has the exit of each refusal.
	refused []exits.Ref
	// count counts the late tries.
	count int
	// began is when the pause before the first late try began.
	began time.Time
	// putOff is the rule that would have given the request up.
	putOff Rule
}

// refusalsLeft returns how many more late tries the request's refusals allow, whichever exits they take.
func (l *lateTries) refusalsLeft() int {
	left, byExit := math.MaxInt, map[exits.Ref]int{}
	for _, exit := range l.refused {
		byExit[exit]++
		left = min(left, lateRefusals-l.count, refusalsPerExit-byExit[exit])
	}
	return left
}

// heedsShortTimeout reports whether the late tries must end before shortTimeout. That would cost pages in
// a longer restart, so it applies only if nothing suggests that the rejection will pass, and the crawl has
// not earned far more patience.
func (l *lateTries) heedsShortTimeout() bool {
	return !l.mayHitOthers && !l.patience.HitsWorkingURLs && l.patience.Lasts < 2*shortTimeout
}

// troubleOf returns the patience from which the rejection e draws.
func troubleOf(e *Event) breadth.Trouble {
	switch hasServed := hasWorked(&e.Assessment) && e.Effort == breadth.Full; {
	case !hasServed && e.Sign.HasRetryAfter:
		return breadth.EarlyWait
	case !hasServed:
		return breadth.EarlyLimit
	case e.Sign.Outcome == site.Limited:
		return breadth.Limit
	case e.Sign.Outcome == site.Refused:
		return breadth.Refusal
	}
	return breadth.ServerError
}

// noteForLateTries records whether a late try may follow the rejection e, which came through exit.
func (s *State) noteForLateTries(e *Event, exit exits.Ref, patience exits.Patience) {
	l := &s.late
	if l.rejected.IsZero() {
		l.rejected, l.tier = e.Now, e.Tier
	} else if patience.Rejections > l.patience.Rejections+1 {
		l.mayHitOthers = true
	}
	if e.Sign.Outcome == site.Refused {
		l.refused = with(l.refused, exit)
	}
	if l.count > 0 {
		patience.Lasts = min(patience.Lasts, l.patience.Lasts)
	}
	l.trouble, l.patience, l.mayPass = troubleOf(e), patience, s.isWorthLateTry(e)
}

// isWorthLateTry reports whether the rejection e may be over a few seconds later, and whether the
// request may wait to find that out.
func (s *State) isWorthLateTry(e *Event) bool {
	isRefusal := e.Sign.Outcome == site.Refused
	switch {
	case !s.mayRepeat(), s.StatesMaxTries, s.tries.used(paidTries) > 0:
		return false
	case e.Sign.Final, e.Sign.Lacks != 0, e.Effort == breadth.Single:
		return false
	case s.Decoration, blocks.IsRobots(s.Path):
		return false
	case isRefusal && (s.Login != 0 || s.IsSubresource):
		// Repeated refusals can lock an account, and a subresource would hold up its page.
		return false
	case troubleOf(e) == breadth.EarlyLimit:
		// Most hosts that refuse their first requests refuse everybody, or are down.
		return blocks.MayBeLimit(e.Sign) && !isRefusal && !e.MayBeErrorPage
	}
	return true
}

// blamesURL reports whether rule gives the request up because it has been rejected often enough, or
// through every exit that it would take.
func (s *State) blamesURL(rule Rule) bool {
	if rule == stopNoExit {
		return s.need.Wait == exits.NoWait
	}
	return rule == stopNoTriesLeft || rule == stopForbidden || rule == stopBriefEffort || rule == retriesAreInVain
}

// nextLateTry returns when the request gets a late try if it is given up now.
func (s *State) nextLateTry(e *Event) (at time.Time, ok bool) {
	l := &s.late
	until, pause := l.rejected.Add(l.patience.Lasts), forLateTry.After(l.count)
	switch isSure := l.patience.HitsWorkingURLs; {
	case isSure && l.count < sureLateTries && s.blocked.statedEnd.IsZero(): // a stated wait can be long
		until = s.Deadline
	case isSure:
	case l.refusalsLeft() <= 0:
		return at, false
	case l.refusalsLeft() == 1:
		pause = l.patience.Lasts // the only late try that is left comes as late as it may
	}

	shortestPause := forLateTry.First
	if last, ok := s.lastTryWithin(shortTimeout, e); ok && last.Before(until) && l.heedsShortTimeout() {
		until, shortestPause = last, forLuck.First // the little time that there is must be used
	}
	if last, ok := s.lastTryWithin(commonTimeout, e); ok {
		until = timing.Earliest(until, last)
	}
	until = timing.Earliest(until, s.Deadline)

	earliest := policy.Later(e.Now.Add(shortestPause), s.blocked.statedEnd)
	return policy.Later(timing.Earliest(e.Now.Add(pause), until), earliest), !earliest.After(until)
}

// lastTryWithin returns when the last try must begin for a client with that timeout to get its response.
// ok is false if such a client would have left by now.
func (s *State) lastTryWithin(timeout time.Duration, e *Event) (at time.Time, ok bool) {
	leaves := s.Arrived.Add(timeout)
	return leaves.Add(-timeout/6 - e.Took), e.Now.Before(leaves)
}

// tryLate returns the action for a late try in place of the action a, which gives the request up. It
// returns a if there is none.
func (s *State) tryLate(e *Event, a Action) Action {
	l := &s.late
	if !l.mayPass || !s.blamesURL(a.Rule) {
		return a
	}
	at, ok := s.nextLateTry(e)
	if !ok {
		return a
	}

	l.count++
	l.began = cmp.Or(l.began, e.Now)
	l.putOff = a.Rule
	l.mayPass = false
	s.noteResponse()

	// A request that has left its tier does not wait for it, because the site may block all its exits.
	if e.Tier > l.tier {
		s.need.Wait = exits.NoWait
	}
	s.need.Tiers.Floor, s.need.Tiers.Dearer = 0, policy.Above(l.tier)
	s.need.Exclusions.Passed = nil
	return retryAt(at, retryLate)
}

// repeatsVerdict reports whether e is a late try that was rejected like the try which got the
// request's last verdict. Another control request would add nothing, but a stated wait must bind its
// exit.
func (s *State) repeatsVerdict(e *Event) bool {
	return s.late.count > 0 && e.Sign == s.blocked.sign && !e.Sign.HasRetryAfter && s.mayRepeat()
}

// endLateTries tells the crawl whether waiting has paid off for a request that ends after an event of
// the given kind.
func (r *run) endLateTries(kind Kind) {
	switch l := &r.state.late; {
	case l.rejected.IsZero():
	case kind == Normal:
		r.search.AddPatience(l.trouble, r.o.Clock.Since(l.rejected))
	case l.count > 0:
		r.search.AddPatience(l.trouble, -r.o.Clock.Since(l.began))
		if kind == Rejected { // the client gets this try, but the earlier rejections were judged
			r.search.GiveBack(r.current)
		}
	}
}
