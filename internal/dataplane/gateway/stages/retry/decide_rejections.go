package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func (s *State) afterRejection(e *Event) Action {
	s.need.Returns = false
	s.blocked.statedEnd = time.Time{}
	if e.RetryAfter > 0 {
		s.blocked.statedEnd = e.Now.Add(e.RetryAfter)
	}

	if e.IsDoubted {
		return s.afterDoubtedPage(e)
	}
	if e.PerRequest {
		return s.afterPaidRejection(e)
	}
	if s.isBrief(e) {
		return s.afterBriefRejection(e)
	}
	if s.repeatsVerdict(e) {
		return stop(s.late.putOff)
	}

	a := Action{Step: AwaitVerdict}
	saysLimit := e.Sign.Outcome == site.Limited || e.Sign.HasRetryAfter
	onlyExitRefused := s.Binding == StrictSession && e.Sign.Outcome == site.Refused && !saysLimit
	switch {
	case !s.mayRepeat():
		a = stop(s.whyNotRepeated())
	case onlyExitRefused:
		a = stop(stopStrictSession)
	default:
		s.noteResponse()
	}

	// The rejection of a third-party resource of a page causes no ban, but it is still reported if
	// it signals a rate limit.
	isEvidence := !s.BestEffort || saysLimit
	if s.phase != lastTry && isEvidence {
		a.Suspect = s.suspicion(e, a.Step == AwaitVerdict)
	}
	return a
}

// afterUsedUpQuota gives the client a response which says that a quota is used up, and has it judged
// like a 429 with that wait.
func afterUsedUpQuota(e *Event) Action {
	a := stop(stopNoRetryNeeded)
	a.Suspect = &blocks.Rejection{Sign: site.UsedUpQuota, RetryAfter: e.RetryAfter, Guesses: 1}
	return a
}

// suspicion describes the rejection e so that package blocks can judge it. It lets blocks guess the
// cause instead of sending a control request, with two exceptions: the last try of a request that
// waits for its verdict, and an image that has too little time left for further tries.
func (s *State) suspicion(e *Event, awaited bool) *blocks.Rejection {
	b := &s.blocked
	b.sign = e.Sign
	b.retryAfter = e.RetryAfter
	if !e.SessionIsNew { // a new session must not return to the exits that it has left
		s.readmit()
	}
	if e.Sign.Outcome == site.Failed && s.movedForFailures {
		// The site itself is in trouble, so no tier does better. The page would otherwise be fetched
		// through the more expensive tier once the site is back.
		s.need.Tiers.Floor = 0
	}

	guesses := s.left(usualTries) - 1
	switch {
	case s.Decoration && e.Now.Add(e.RetryAfter).After(s.Deadline):
		guesses = 0
	case !awaited:
		guesses = 1
	}

	return &blocks.Rejection{
		Sign:       e.Sign,
		RetryAfter: e.RetryAfter,
		Guesses:    guesses,
		Last:       !awaited,
		NeedsProof: awaited && s.left(statedTries) < 2,
	}
}

func (s *State) afterVerdict(e *Event) Action {
	switch v := e.Verdict; {
	case s.hasMovedSessionUp(e) && v != blocks.ExitRefused:
		return stop(stopHigherTierFailed)
	case v == blocks.Undecided:
		return stop(stopNoVerdict)
	case e.Final:
		return stop(cmp.Or(Rule(e.LastTryRule), stopFinalVerdict))
	case v == blocks.ExitRefused && s.Binding == StrictSession && s.blocked.sign.Outcome == site.Refused:
		return stop(stopStrictSession)
	case s.showsDeadLink(e) && v != blocks.ExitRefused && !s.explores(e):
		return stop(stopDeadHost)
	case v == blocks.ExitRefused, e.pausesExit(), v == blocks.ProbablyOccasional:
		return s.afterExitsFault(e)
	case s.explores(e):
		return s.explore(e)
	case v == blocks.Occasional:
		return s.afterChance(e)
	}
	return s.afterForbidden(e)
}

// afterExitsFault handles a rejection for which the exit or the login is, or may turn out to be,
// the cause. Until the request's deadline, such a try does not count against maxTries, because it
// says nothing about the URL so far.
func (s *State) afterExitsFault(e *Event) Action {
	b := &s.blocked
	s.tries.charge(freeTries)
	if e.OnLogin {
		s.tries.refund(forbiddenTries)
		s.need.Tiers.Extra = 0
	}

	if !e.Now.Before(s.Deadline) || s.left(freeTries) < 0 {
		s.spend(e)
		if s.left(usualTries) <= 0 {
			return stop(stopNoFreeTries)
		}
	}

	var pause time.Duration
	rule, free := retryExitMayBeCause, s.tries.used(freeTries)
	switch {
	case e.Verdict == blocks.ExitRefused:
		// The site refuses this exit, which says nothing about the next exit, so no pause is
		// needed.
		rule = retryExitIsRefused
	case b.sign.HasRetryAfter && free >= quickEnds:
		// A site may keep asking for the same short wait for ever, so the pauses grow.
		rule = retryWaitIsStatedAgain
		pause = forFalseEnd.After(free - quickEnds)
	case e.Guest && free >= quickAsGuest:
		// The host only seems to belong to a hosting platform with a shared rate limit, and may
		// reject every client. The request therefore pauses, and requests for the platform's other
		// hosts test that limit instead.
		rule = retryPlatformMayLimit
		pause = forGuest.After(free - quickAsGuest)
	case free > quickFree:
		// The rate limit is probably not per address. The request pauses, so that it does not use
		// up its tries on a long list of exits.
		rule = retryManyRejections
		pause = forLimit.After((free - quickFree) / 3)
	case e.Verdict == blocks.ProbablyOccasional && s.tries.used(chanceTries) > 0 &&
		b.sign.Outcome == site.Limited && s.left(usualTries)-e.Strikes <= 2:
		// The next try may be the request's last, so the pause is long enough to outlast a limit on
		// requests per second.
		rule = retryLastAfterLimit
		pause = e.restOf(lastPause)
	case e.Strikes > 0 && e.Verdict != blocks.Paused:
		// Changing the exit without a pause has not helped.
		rule = retryQuickTryFailed
		pause = e.restOf(forRecovery.After(e.Strikes - 1))
	}
	return retryAt(s.resumeAfter(pause, e.Now), rule)
}

// afterChance handles a rejection for which chance or the URL is to blame (blocks.Occasional). It
// tries again after a short pause. It moves to a higher tier of proxies only after a refusal,
// because only then may that tier do better.
func (s *State) afterChance(e *Event) Action {
	b := &s.blocked
	pause := e.restOf(forLuck.After(s.tries.used(chanceTries) + e.Strikes))
	if b.sign.Outcome == site.Limited {
		// The rate limit may apply to only a part of the site, so the request waits as long as the
		// site has asked.
		pause = max(pause, b.retryAfter)
	}
	s.tries.charge(chanceTries)
	s.spend(e)

	left := s.left(usualTries) - e.Strikes + e.ExtraTries
	if left == 1 && b.sign.Outcome == site.Limited && e.Now.Add(lastPause).Before(s.Deadline) {
		pause = max(pause, e.restOf(lastPause))
	}

	resume := e.Now.Add(pause)
	if left <= 0 {
		return stop(stopNoTriesLeft)
	}
	if resume.After(s.Deadline) {
		return stop(stopPauseIsTooLong)
	}

	rule := retryMayBeChance
	if left <= e.ExtraTries {
		rule = retryExtraTry
	}

	mayBeNetwork := b.sign.Outcome == site.Refused && !b.sign.HasRetryAfter && e.ExtraTries == 0
	movesUp := mayBeNetwork && e.HasDearer && left == 1
	if !movesUp {
		return retryAt(resume, rule)
	}
	if !e.ExitNotCleared {
		// The exit was not the cause, so the URL counts as forbidden, and gets only one try in the
		// higher, more expensive tier.
		s.need.Tiers.Extra |= policy.Above(e.Tier)
	}
	return retryAt(resume, s.moveUp(e, retryNetworkMayBeRefused).Rule)
}

// afterForbidden decides what to do after a refusal for which the URL, rather than the exit, may be
// to blame.
func (s *State) afterForbidden(e *Event) Action {
	b := &s.blocked
	extra := s.need.Tiers.Extra.Has(e.Tier)
	if e.Verdict == blocks.Forbidden {
		s.need.Tiers.Extra |= policy.Above(e.Tier)
		s.tries.charge(forbiddenTries)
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
	s.tries.charge(tierTries)
	s.spend(e)
	s.need.Wait = exits.NoWait

	left := s.left(usualTries) + excused
	if left <= 0 || extra {
		groupMayBeBlocked := e.Verdict == blocks.Unknown && e.Unpromising
		if groupMayBeBlocked && s.mayMoveSessionUp(e, b.sign) {
			s.sessionTier, s.sessionLeft = sessionMovedUp, e.Tier
			return s.moveUp(e, retrySessionMovesUp)
		}
		if extra {
			return stop(stopForbidden)
		}
		return stop(stopNoTriesLeft)
	}

	later := s.resumeAfter(forRecovery.After(s.spent()-1), e.Now)
	tierHasFailed := e.Unpromising || s.tries.used(tierTries) >= triesPerTier
	staysInTier := !e.HasDearer || mayBeLimit
	switch {
	case s.inSession() && s.left(forbiddenTries) > 0:
		// The session tries again later: another request may soon find a page that shows whether
		// the exit is refused, and a control request may have got past a rate limit by luck.
		s.need.Wait = exits.WaitForAny
		return retryAt(later, retrySessionKeepsExit)
	case s.inSession(), s.Binding == Login && e.Verdict == blocks.Forbidden:
	// A forbidden URL is no reason to move a session. A logged-in request would only get the login
	// form through another exit.
	case tierHasFailed && !staysInTier, e.HasDearer && left == 1:
		// A site can forbid a URL to a whole network, so a higher tier gets at least the last try.
		s.tries.refund(tierTries)
		b.leftWorkingGroup = e.SiteHasWorked && !e.Unpromising
		return s.moveUp(e, retryNetworkMayBeRefused)
	case s.left(forbiddenTries) <= 0:
	// The URL is forbidden through every exit that was worth trying.
	case e.Verdict == blocks.Unknown && staysInTier:
		// The rejection may be a rate limit that the control requests have run into too, so the
		// retry is delayed.
		if s.left(usualTries) <= 0 {
			return retryAt(later, retryExtraTry)
		}
		return retryAt(later, retryMayBeLimit)
	default:
		return retryBy(retryURLMayBeForbidden)
	}
	return stop(stopForbidden)
}
