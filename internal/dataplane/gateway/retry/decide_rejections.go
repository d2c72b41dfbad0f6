package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
)

func (s *State) afterRejection(e *Event) Action {
	if e.PerRequest {
		return afterPaidRejection(s, e)
	}
	if s.isBrief(e) {
		return s.afterBriefRejection(e)
	}
	if s.inSession() {
		s.sessionTier.askForVerdict()
	}
	a := Action{Step: AwaitVerdict}
	saysLimit := e.Sign.Outcome == site.Limited || e.Sign.HasRetryAfter
	onlyExitRefused := s.Binding == StrictSession && e.Sign.Outcome == site.Refused && !saysLimit
	if !s.mayRepeat(e.MaxTries) || onlyExitRefused {
		a.Step = Relay
	} else { // the site can be reached, so the earlier failures count no more
		s.blocked.responses++
		s.failures = failures{}
	}
	// The resource of another site's page bans nothing, but still heeds a limit.
	isEvidence := !s.BestEffort || saysLimit
	if !s.phase.isLast() && isEvidence {
		a.Suspect = s.suspicion(e, a.Step == AwaitVerdict)
	}
	return a
}

// suspicion describes the rejection that package blocks judges. It spares control requests, except on the last try of a request that waits for
// its verdict, and for an image that has too little time for further tries.
func (s *State) suspicion(e *Event, awaited bool) *exits.Suspect {
	b := &s.blocked
	b.sign = e.Sign
	b.retryAfter = e.RetryAfter
	guesses := e.MaxTries - b.spent - 1
	switch {
	case s.Decoration && e.Now.Add(e.RetryAfter).After(s.Deadline):
		guesses = 0
	case !awaited:
		guesses = 1
	}
	return &exits.Suspect{Sign: e.Sign, RetryAfter: e.RetryAfter, Guesses: guesses, Last: !awaited, NeedsProof: awaited && !s.stated.hasLeft(2)}
}

func (s *State) afterVerdict(e *Event) Action {
	switch v := e.Verdict; {
	case s.sessionTier.isInHigherTier(e) && v != blocks.ExitRefused:
		return s.abandon(e)
	case v == blocks.Undecided, e.Final, v == blocks.ExitRefused && s.Binding == StrictSession && s.blocked.sign.Outcome == site.Refused:
		return s.abandon(e)
	case s.errorPages.showDeadLink(e) && v != blocks.ExitRefused && !s.explores(e):
		return s.abandon(e)
	case v == blocks.ExitRefused, v == blocks.Paused, v == blocks.PausedOnSuspicion, v == blocks.ProbablyOccasional:
		return s.afterExitsFault(e)
	case s.explores(e):
		return s.explore(e)
	case v == blocks.Occasional:
		return s.afterChance(e)
	}
	return s.afterForbidden(e)
}

func (s *State) abandon(e *Event) Action {
	return s.giveUp(e, cmp.Or(s.failures.last, failure.NothingFree))
}

// afterExitsFault makes the try free for as long as the request may wait, because it says nothing about the URL so far.
func (s *State) afterExitsFault(e *Event) Action {
	b := &s.blocked
	b.free++
	if e.OnLogin {
		b.forbidden = 0
		b.extra = 0
	}
	b.wait = exits.WaitForAny
	if free := e.Now.Before(s.Deadline) && b.free <= maxFree; !free && !b.spend(e.MaxTries) {
		return s.abandon(e)
	}
	var pause time.Duration
	switch {
	case e.Verdict == blocks.ExitRefused: // the next exit is a new start
	case b.sign.HasRetryAfter && b.free >= quickEnds: // a site may state the same near end for ever
		pause = forFalseEnd.after(b.free - quickEnds)
	case e.Guest && b.free >= quickAsGuest: // the host may reject everybody, so other hosts are the better tests of the platform
		pause = forGuest.after(b.free - quickAsGuest)
	case b.free > quickFree: // the limit is probably not per address, and a long list must not use up the tries
		pause = forLimit.after((b.free - quickFree) / 3)
	case e.Verdict == blocks.ProbablyOccasional && b.byChance > 0 && b.sign.Outcome == site.Limited && b.spent+e.Strikes+2 >= e.MaxTries: // the next try may be the last
		pause = e.restOf(lastPause)
	case e.Strikes > 0 && e.Verdict != blocks.Paused: // the next exit alone has not helped
		pause = e.restOf(forRecovery.after(e.Strikes - 1))
	}
	return Action{Step: Retry, NotBefore: s.resumeAfter(pause, e.Now)}
}

// afterChance tries again after a short pause. Only a refusal may be better in a higher tier.
func (s *State) afterChance(e *Event) Action {
	b := &s.blocked
	pause := e.restOf(forLuck.after(b.byChance + e.Strikes))
	if b.sign.Outcome == site.Limited { // the limit may be on a part of the site
		pause = max(pause, b.retryAfter)
	}
	b.byChance++
	b.spent++
	b.wait = exits.WaitForAny
	left := e.MaxTries - b.spent - e.Strikes + e.ExtraTries
	if left == 1 && b.sign.Outcome == site.Limited && e.Now.Add(lastPause).Before(s.Deadline) {
		pause = max(pause, e.restOf(lastPause))
	}
	resume := e.Now.Add(pause)
	if left <= 0 || resume.After(s.Deadline) {
		return s.abandon(e)
	}
	mayBeNetwork := b.sign.Outcome == site.Refused && !b.sign.HasRetryAfter && e.ExtraTries == 0
	movesUp := mayBeNetwork && e.HasDearer && left == 1
	if !movesUp {
		return Action{Step: Retry, NotBefore: resume}
	}
	if !e.ExitNotCleared { // the exit was not the cause, so this is the one paid try of a forbidden URL
		b.extra |= policy.Above(e.Tier)
	}
	return Action{Step: Retry, NotBefore: resume, next: higherTier}
}

// afterForbidden follows a refusal for which the URL may be to blame.
func (s *State) afterForbidden(e *Event) Action {
	b := &s.blocked
	extra := b.extra.Has(e.Tier)
	if e.Verdict == blocks.Forbidden {
		b.extra |= policy.Above(e.Tier)
		b.forbidden++
	}
	rejectsMany := e.ExtraTries > 0 && e.SiteHasWorked && !e.Unpromising && !s.HasBody
	looksLikeLimit := b.sign.HasRetryAfter || rejectsMany
	mayBeLimit := e.Verdict == blocks.Unknown && looksLikeLimit
	excused := 0
	// A stated end from a group that works is worth more patience than a higher tier is worth its price.
	statesLimit := b.sign.HasRetryAfter && rejectsMany
	worthPatience := !e.HasDearer || statesLimit
	if mayBeLimit && worthPatience {
		excused = e.ExtraTries
	}
	b.inTier++
	b.wait = exits.NoWait
	if !b.spend(e.MaxTries+excused) || extra {
		groupMayBeBlocked := e.Verdict == blocks.Unknown && e.Unpromising
		if groupMayBeBlocked && s.sessionTier.mayMoveUp(e, b.sign, s.Path) {
			return s.sessionTier.moveUp()
		}
		return s.abandon(e)
	}
	later := Action{Step: Retry, NotBefore: s.resumeAfter(forRecovery.after(b.spent-1), e.Now)}
	tierHasFailed := e.Unpromising || b.inTier >= triesPerTier
	staysInTier := !e.HasDearer || mayBeLimit
	switch {
	case s.inSession() && b.forbidden < maxForbidden:
		// Another request may soon find a page that shows whether the exit is refused, and a control may just have got past a limit.
		b.wait = exits.WaitForAny
		return later
	case s.inSession(), s.Binding == Login && e.Verdict == blocks.Forbidden:
	// A URL is no reason to move a session, and another exit could only get the login form.
	case tierHasFailed && !staysInTier, e.HasDearer && b.spent+1 == e.MaxTries+excused:
		// A site can forbid a URL to a whole network, so a higher tier gets at least the last try.
		b.inTier = 0
		b.leftWorkingGroup = e.SiteHasWorked && !e.Unpromising
		return Action{Step: Retry, next: higherTier}
	case b.forbidden >= maxForbidden:
	// The URL is forbidden through every exit that was worth trying.
	case e.Verdict == blocks.Unknown && staysInTier:
		// It may be a limit that the controls have met too.
		return later
	default:
		return Action{Step: Retry}
	}
	return s.abandon(e)
}
