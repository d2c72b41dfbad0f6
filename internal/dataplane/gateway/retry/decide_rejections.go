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
	switch {
	case !s.mayRepeat(e.MaxTries):
		a = Action{Step: Relay, Rule: s.whyNotRepeated()}
	case onlyExitRefused:
		a = Action{Step: Relay, Rule: stopStrictSession}
	default:
		// The site has responded, so the earlier failures to reach it no longer count.
		s.blocked.responses++
		s.failures = failures{}
	}

	// The rejection of a third-party resource of a page causes no ban, but it is still reported if
	// it signals a rate limit.
	isEvidence := !s.BestEffort || saysLimit
	if !s.phase.isLast() && isEvidence {
		a.Suspect = s.suspicion(e, a.Step == AwaitVerdict)
	}
	return a
}

// suspicion describes the rejection e so that package blocks can judge it. It lets blocks guess the
// cause instead of sending a control request, with two exceptions: the last try of a request that
// waits for its verdict, and an image that has too little time left for further tries.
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

	return &exits.Suspect{
		Sign:       e.Sign,
		RetryAfter: e.RetryAfter,
		Guesses:    guesses,
		Last:       !awaited,
		NeedsProof: awaited && !s.stated.hasLeft(2),
	}
}

func (s *State) afterVerdict(e *Event) Action {
	switch v := e.Verdict; {
	case s.sessionTier.isInHigherTier(e) && v != blocks.ExitRefused:
		return s.abandon(e, stopHigherTierFailed)
	case v == blocks.Undecided:
		return s.abandon(e, stopNoVerdict)
	case e.Final:
		return s.abandon(e, cmp.Or(Rule(e.LastTryRule), stopFinalVerdict))
	case v == blocks.ExitRefused && s.Binding == StrictSession && s.blocked.sign.Outcome == site.Refused:
		return s.abandon(e, stopStrictSession)
	case s.errorPages.showDeadLink(e) && v != blocks.ExitRefused && !s.explores(e):
		return s.abandon(e, stopDeadHost)
	case v == blocks.ExitRefused, v == blocks.Paused, v == blocks.PausedOnSuspicion, v == blocks.ProbablyOccasional:
		return s.afterExitsFault(e)
	case s.explores(e):
		return s.explore(e)
	case v == blocks.Occasional:
		return s.afterChance(e)
	}
	return s.afterForbidden(e)
}

func (s *State) abandon(e *Event, rule Rule) Action {
	return s.giveUp(e, rule, cmp.Or(s.failures.last, failure.NothingFree))
}

// afterExitsFault handles a rejection for which the exit or the login is, or may turn out to be,
// the cause. Until the request's deadline, such a try does not count against maxTries, because it
// says nothing about the URL so far.
func (s *State) afterExitsFault(e *Event) Action {
	b := &s.blocked
	b.free++
	if e.OnLogin {
		b.forbidden = 0
		b.extra = 0
	}

	b.wait = exits.WaitForAny
	if free := e.Now.Before(s.Deadline) && b.free <= maxFree; !free && !b.spend(e.MaxTries) {
		return s.abandon(e, stopNoFreeTries)
	}

	var pause time.Duration
	rule := retryExitMayBeCause
	switch {
	case e.Verdict == blocks.ExitRefused:
		// The site refuses this exit, which says nothing about the next exit, so no pause is
		// needed.
		rule = retryExitIsRefused
	case b.sign.HasRetryAfter && b.free >= quickEnds:
		// A site may keep asking for the same short wait for ever, so the pauses grow.
		rule = retryWaitIsStatedAgain
		pause = forFalseEnd.After(b.free - quickEnds)
	case e.Guest && b.free >= quickAsGuest:
		// The host only seems to belong to a hosting platform with a shared rate limit, and may
		// reject every client. The request therefore pauses, and requests for the platform's other
		// hosts test that limit instead.
		rule = retryPlatformMayLimit
		pause = forGuest.After(b.free - quickAsGuest)
	case b.free > quickFree:
		// The rate limit is probably not per address. The request pauses, so that it does not use
		// up its tries on a long list of exits.
		rule = retryManyRejections
		pause = forLimit.After((b.free - quickFree) / 3)
	case e.Verdict == blocks.ProbablyOccasional && b.byChance > 0 &&
		b.sign.Outcome == site.Limited && b.spent+e.Strikes+2 >= e.MaxTries:
		// The next try may be the request's last, so the pause is long enough to outlast a limit on
		// requests per second.
		rule = retryLastAfterLimit
		pause = e.restOf(lastPause)
	case e.Strikes > 0 && e.Verdict != blocks.Paused:
		// Changing the exit without a pause has not helped.
		rule = retryQuickTryFailed
		pause = e.restOf(forRecovery.After(e.Strikes - 1))
	}
	return Action{Step: Retry, Rule: rule, NotBefore: s.resumeAfter(pause, e.Now)}
}

// afterChance handles a rejection for which chance or the URL is to blame (blocks.Occasional). It
// tries again after a short pause. It moves to a higher tier of proxies only after a refusal,
// because only then may that tier do better.
func (s *State) afterChance(e *Event) Action {
	b := &s.blocked
	pause := e.restOf(forLuck.After(b.byChance + e.Strikes))
	if b.sign.Outcome == site.Limited {
		// The rate limit may apply to only a part of the site, so the request waits as long as the
		// site has asked.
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
	if left <= 0 {
		return s.abandon(e, stopNoTriesLeft)
	}
	if resume.After(s.Deadline) {
		return s.abandon(e, stopPauseIsTooLong)
	}

	rule := retryMayBeChance
	if left <= e.ExtraTries {
		rule = retryExtraTry
	}

	mayBeNetwork := b.sign.Outcome == site.Refused && !b.sign.HasRetryAfter && e.ExtraTries == 0
	movesUp := mayBeNetwork && e.HasDearer && left == 1
	if !movesUp {
		return Action{Step: Retry, Rule: rule, NotBefore: resume}
	}
	if !e.ExitNotCleared {
		// The exit was not the cause, so the URL counts as forbidden, and gets only one try in the
		// higher, more expensive tier.
		b.extra |= policy.Above(e.Tier)
	}
	return Action{Step: Retry, Rule: retryNetworkMayBeRefused, NotBefore: resume, next: higherTier}
}

// afterForbidden decides what to do after a refusal for which the URL, rather than the exit, may be
// to blame.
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

	// If a site that works through this group of exits states how long to wait, it is better to
	// keep retrying in this tier than to pay for a higher tier.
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
		if extra {
			return s.abandon(e, stopForbidden)
		}
		return s.abandon(e, stopNoTriesLeft)
	}

	later := s.resumeAfter(forRecovery.After(b.spent-1), e.Now)
	tierHasFailed := e.Unpromising || b.inTier >= triesPerTier
	staysInTier := !e.HasDearer || mayBeLimit
	switch {
	case s.inSession() && b.forbidden < maxForbidden:
		// The session tries again later: another request may soon find a page that shows whether
		// the exit is refused, and a control request may have got past a rate limit by luck.
		b.wait = exits.WaitForAny
		return Action{Step: Retry, Rule: retrySessionKeepsExit, NotBefore: later}
	case s.inSession(), s.Binding == Login && e.Verdict == blocks.Forbidden:
	// A forbidden URL is no reason to move a session. A logged-in request would only get the login
	// form through another exit.
	case tierHasFailed && !staysInTier, e.HasDearer && b.spent+1 == e.MaxTries+excused:
		// A site can forbid a URL to a whole network, so a higher tier gets at least the last try.
		b.inTier = 0
		b.leftWorkingGroup = e.SiteHasWorked && !e.Unpromising
		return Action{Step: Retry, Rule: retryNetworkMayBeRefused, next: higherTier}
	case b.forbidden >= maxForbidden:
	// The URL is forbidden through every exit that was worth trying.
	case e.Verdict == blocks.Unknown && staysInTier:
		// The rejection may be a rate limit that the control requests have run into too, so the
		// retry is delayed.
		if b.spent >= e.MaxTries {
			return Action{Step: Retry, Rule: retryExtraTry, NotBefore: later}
		}
		return Action{Step: Retry, Rule: retryMayBeLimit, NotBefore: later}
	default:
		return Action{Step: Retry, Rule: retryURLMayBeForbidden}
	}
	return s.abandon(e, stopForbidden)
}
