package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// maxFailedExits bounds the exits that may fail one request in a row, and also the tries that the gateway itself cuts.
	maxFailedExits = 3
	// maxUnserved bounds the IDs that one request tries although their vendor has no exit for them.
	maxUnserved = 5
	// connectTimeouts is how many dial timeouts those tries may take together.
	connectTimeouts = 2
	// maxForbidden is through how many exits a URL is tried although their controls are normal. The second try gets past a random 403.
	maxForbidden = 2
	// triesPerTier is after how many tries that have failed, or were blocked without refusing an exit, a request moves up a tier. Some
	// sites drop the packets of whole networks.
	triesPerTier = 2
	// limitsBeforeBackoff is from which of its rate limits on a request waits twice as long each time, whatever the site asks for.
	limitsBeforeBackoff = 4
	// firstBackoff is the first of those pauses. shortPause is the first before a try that may just have more luck, and doubles too.
	firstBackoff, shortPause = 2 * time.Second, 250 * time.Millisecond
	// maxPresumed is how often a request is taken to have met a limit without a control request.
	maxPresumed = 3
	// maxCrowded bounds the tries that are free because the site rejects many requests by chance just then.
	maxCrowded = 3
	// maxFree bounds the tries that do not count against maxTries, because their exit was the cause.
	maxFree = 24
	// longPause is a pause that is worth a control request.
	longPause = 10 * time.Second
)

// Decide says what follows o for a request in the state s. All rules for retries are in this file, and diagnose says what a
// failure means.
func Decide(s State, o Outcome) (State, Action) {
	var a Action
	switch o.Kind {
	case NoExit:
		a = s.afterRefusal(&o)
	case Failed, BrokenOff:
		a = s.afterFailure(&o)
	case Opened, Normal:
		a = s.afterSuccess()
	case Limited:
		a = s.afterLimit(&o)
	case Rejected:
		a = s.afterRejection(&o)
	case Judged:
		a = s.afterVerdict(&o)
	}
	return s, a
}

// giveUp ends the tries, with response unless the site has given a better one.
func (s *State) giveUp(o *Outcome, response *message.Failure) Action {
	response = cmp.Or(s.failures.scoutFor, response)
	s.failures.scoutFor = nil
	switch {
	case s.phase == owingResponse && !o.ClientLeft:
		s.phase = lastResort
		s.failures = failures{}
		s.blocked.wait = exits.NoWait
		return Action{Step: LastResort}
	case s.kept && o.Fault.Progress != transport.Answered:
		return Action{Step: Replay}
	}
	return Action{Step: Fail, Response: response}
}

func (s *State) afterRefusal(o *Outcome) Action {
	if o.Refusal.Code == failure.CodeBudgetExhausted { // it may be why the last try was cut
		return s.giveUp(o, o.Refusal)
	}
	if pause := s.failures.retry; pause > 0 && !o.ClientLeft && !s.scouting() && o.Now.Add(pause).Before(s.Deadline) {
		s.failures.retry = 0
		return Action{Step: Retry, SameExits: true, NotBefore: o.Now.Add(pause)}
	}
	return s.giveUp(o, cmp.Or(s.failures.last, o.Refusal))
}

func (s *State) afterSuccess() Action {
	if s.scouting() { // the site is up, so the session moves
		s.failures.scoutFor = nil
		return Action{Step: Retry}
	}
	return Action{Step: Relay}
}

// remedy is what could help after a failure.
type remedy uint8

const (
	noRemedy remedy = iota
	// sameExit tries again over a new connection, through any exit that suits.
	sameExit
	// otherExit tries another exit, and moves the session to it if there is one.
	otherExit
	// scoutFirst looks for another exit that reaches the site, and moves the session only if there is one. A site that is down
	// therefore moves no session.
	scoutFirst
)

// failedTry is a failure with what follows from the state of its request.
type failedTry struct {
	*Outcome
	cause *message.Failure
	blame exits.Blame
	// sent says that the site may have the request, and repeatable that it may get it again.
	sent, repeatable bool
	// spent says that the request has been sent as often as its Site allows, and late that too little time is left for another try.
	spent, late bool
	// unreachable says that an inspected request without a session cannot reach its site, and nothing is known about that.
	unreachable bool
}

func (s *State) afterFailure(o *Outcome) Action {
	if o.Kind == Failed && o.Sign.Outcome == site.Unreachable && o.Rank.Watched && s.phase != lastResort && !s.BestEffort {
		return s.afterUnreachable(o)
	}
	t := s.describe(o)
	if o.Kind == BrokenOff { // some sites end every response too early, and some clients accept that
		s.blocked.responses++
		s.phase = owingResponse
	}
	if o.Fault.Cause == transport.TimedOut && t.sent && t.repeatable && s.checksSilence(o.MaxTries) {
		s.slow = true
		s.phase = owingResponse
	}
	wait := exits.NoWait
	// The request waits for another exit only if nothing suggests that the site is down.
	broke := t.cause == failure.SiteReset || t.cause == failure.SiteHandshake
	if s.inspected() && !s.BestEffort && (broke || t.blame == exits.BlameProxy || t.blame == exits.BlameNobody) {
		wait = exits.WaitIfUntried
	}
	help := s.remedy(&t)
	s.failures.add(&t, help, wait)
	a := Action{Step: Retry}
	switch help {
	case noRemedy:
		a = s.giveUp(o, t.cause)
	case sameExit:
	case otherExit:
		a.MoveUp = s.failures.exits >= triesPerTier && o.Rank.HasDearer
		if t.unreachable && !a.MoveUp && s.failures.exits > 1 && o.Now.Add(s.failures.retry).Before(s.Deadline) {
			a.NotBefore = o.Now.Add(s.failures.retry)
		}
	case scoutFirst:
		s.failures.scoutFor = t.cause
	}
	a.Cause = t.cause
	a.Blame = t.blame
	return a
}

func (s *State) assess(o *Outcome) failedTry {
	f := &o.Fault
	t := failedTry{Outcome: o, sent: f.Progress >= transport.Sent, late: s.failures.deadline.Sub(o.Now) < s.DialTimeout/3}
	t.repeatable = f.Progress != transport.Answered && (s.Repeat == Always || s.Repeat == IfUnanswered && !s.inspected())
	t.cause, t.blame = diagnose(&t, s.inspected())
	return t
}

// describe is assess, and counts the try against the Site's maxTries unless the site cannot have been the cause.
func (s *State) describe(o *Outcome) failedTry {
	t, f := s.assess(o), &o.Fault
	closedWhileIdle := f.Reused && f.Cause != transport.TimedOut
	unexplained := o.Kind == Failed && (o.Sign == site.NoConnection || o.Sign == site.Reset) && t.blame == exits.BlameUnclear
	t.unreachable = unexplained && !s.inSession() && !s.BestEffort
	t.spent = s.inspected() && (t.sent || t.unreachable) && !o.Cut && !closedWhileIdle && !s.blocked.spend(o.MaxTries)
	return t
}

// afterUnreachable has control requests find out why a site that has worked cannot be reached.
func (s *State) afterUnreachable(o *Outcome) Action {
	t := s.assess(o)
	a := Action{Step: AwaitVerdict}
	if t.sent && !t.repeatable || o.ClientLeft || o.MaxTries == 1 {
		a = s.giveUp(o, t.cause)
	} else {
		s.failures = failures{last: t.cause, wait: exits.WaitForAny}
	}
	a.Suspect = s.suspicion(o, a.Step == AwaitVerdict)
	a.Cause = t.cause
	return a
}

// remedy can correct the blame of t.
func (s *State) remedy(t *failedTry) remedy {
	f := &s.failures
	switch {
	case t.ClientLeft, t.Aborted != nil, t.sent && !t.repeatable, t.blame == exits.BlameSite, s.Binding == Pinned && t.blame != exits.BlameNobody:
	case t.blame == exits.BlameNobody:
		if f.cuts+1 < maxFailedExits {
			return sameExit
		}
	case t.blame == exits.BlameID && f.unserved+1 < maxUnserved && !t.late:
		return sameExit
	case t.cause == failure.SiteReset && s.inSession() && !t.spent:
		// A new connection through the same exit shows whether the proxy has died, and then moves the session.
		t.blame = exits.BlameNobody
		return sameExit
	case s.inspected() && (t.sent || t.unreachable) && !t.blame.Certain():
		if !t.spent && !s.inSession() {
			return otherExit
		}
	case f.exits+1 >= maxFailedExits, t.late, s.Binding == StrictSession:
	case s.BestEffort && s.inSession() && t.blame != exits.BlameProxy: // the exit may still work for the page itself
	case !s.inSession(), t.blame.Certain():
		return otherExit
	case s.Mode == Tunnel || s.Mode == InspectedInTunnel:
		return scoutFirst
	}
	return noRemedy
}

// add counts t, and says whether the next try waits for an exit.
func (f *failures) add(t *failedTry, help remedy, wait exits.Wait) {
	f.wait = wait
	f.retry = 0
	if t.unreachable && help == otherExit {
		f.retry = shortPause << min(f.exits, 4)
	}
	if t.blame == exits.BlameNobody {
		f.stale = true
		if t.Cut {
			f.cuts++
		}
		if t.Cut && t.sent { // the client has been waiting already
			f.last = t.cause
		}
		return
	}
	if t.blame == exits.BlameID {
		f.unserved++
		if help == sameExit {
			return
		}
		t.blame = exits.BlameAllIDs
	}
	f.exits++
	f.last = t.cause
}

// backoff returns the pause that a request owes for its limits, because a site may repeat the same short Retry-After for ever.
func (b *blockedTries) backoff() time.Duration {
	if b.limited < limitsBeforeBackoff {
		return 0
	}
	return firstBackoff << min(b.limited-limitsBeforeBackoff, 8)
}

// afterLimit makes the request itself wait for the pause after every second limit, because the limit may not be per address.
func (s *State) afterLimit(o *Outcome) Action {
	b, pause := &s.blocked, o.Limit.Pause
	if o.Limit.OnlyURL {
		pause = max(blocks.Pause(o.RetryAfter, b.limited/2), time.Second)
	}
	// The first limit of a page is always believed. Without a test of later ones, a URL that always gets 429 could keep every exit paused.
	doubtful := o.Limit.Began && o.MaxTries > 1 && (b.limited > 1 || (b.limited == 1 || s.Decoration) && pause >= longPause)
	b.limited++
	if !s.inSession() && b.limited%2 == 1 {
		pause = 0
	}
	pause = max(pause, b.backoff())
	a := Action{Step: Retry, VerifyLimit: doubtful}
	switch late := pause > 0 && o.Now.Add(pause).After(s.Deadline); {
	case !s.mayRepeat(o.Informed, o.MaxTries), late && !o.Rank.HasDearer:
		a.Step = Relay
		return a
	case late:
		a.MoveUp = true
		b.wait = exits.NoWait
	default:
		a.NotBefore = o.Now.Add(pause)
		b.wait = exits.WaitForAny
	}
	s.noteResponse()
	return a
}

func (s *State) afterRejection(o *Outcome) Action {
	a := Action{Step: AwaitVerdict}
	if !s.mayRepeat(o.Informed, o.MaxTries) || s.Binding == StrictSession && o.Sign.Outcome == site.Refused {
		a.Step = Relay
	} else {
		s.noteResponse()
	}
	if s.phase != lastResort && !s.BestEffort {
		a.Suspect = s.suspicion(o, a.Step == AwaitVerdict)
	}
	return a
}

// suspicion spares a control request on every second failure, but never on the last try of a request that is awaited.
func (s *State) suspicion(o *Outcome, awaited bool) *exits.Suspicion {
	b := &s.blocked
	b.sign = o.Sign
	return &exits.Suspicion{Sign: o.Sign, MayGuess: !awaited || b.occasional%2 == 0 && b.spent+1 < o.MaxTries, MayPresume: awaited && b.presumed < maxPresumed}
}

// noteResponse follows a response that is withheld. It has shown that the site can be reached, so the earlier failures count no more.
func (s *State) noteResponse() {
	s.blocked.responses++
	s.failures = failures{}
}

func (s *State) afterVerdict(o *Outcome) Action {
	switch o.Verdict {
	case blocks.Undecided:
		return s.abandon(o)
	case blocks.Refused, blocks.Held, blocks.Presumed:
		return s.afterExitsFault(o)
	case blocks.Occasional:
		return s.afterChance(o)
	default:
		return s.afterForbidden(o)
	}
}

func (s *State) abandon(o *Outcome) Action {
	return s.giveUp(o, cmp.Or(s.failures.last, failure.NothingFree))
}

// afterExitsFault makes the try free for as long as the request may wait, because it says nothing about the URL.
func (s *State) afterExitsFault(o *Outcome) Action {
	b := &s.blocked
	b.free++
	b.wait = exits.WaitForAny
	if o.Verdict == blocks.Presumed {
		b.presumed++
	}
	if o.Verdict != blocks.Refused {
		b.limited++
	}
	a := Action{Step: Retry}
	if pause := b.backoff(); o.Verdict != blocks.Refused && pause > 0 {
		a.NotBefore = timing.Earliest(o.Now.Add(min(pause, longPause)), s.Deadline)
	}
	if free := o.Now.Before(s.Deadline) && b.free <= maxFree; !free && !b.spend(o.MaxTries) {
		return s.abandon(o)
	}
	return a
}

// afterChance tries again after a short pause. Only a refusal may be better in a higher tier.
func (s *State) afterChance(o *Outcome) Action {
	b := &s.blocked
	resume := o.Now.Add(shortPause << min(b.occasional, 4))
	b.occasional++
	b.wait = exits.WaitForAny
	free := o.Rank.Crowded && b.occasional-b.spent <= maxCrowded
	if !free && !b.spend(o.MaxTries) || resume.After(s.Deadline) {
		return s.abandon(o)
	}
	return Action{Step: Retry, NotBefore: resume, MoveUp: b.sign.Outcome == site.Refused && o.Rank.HasDearer && b.spent+1 == o.MaxTries}
}

// afterForbidden follows a refusal for which the URL may be to blame.
func (s *State) afterForbidden(o *Outcome) Action {
	b := &s.blocked
	extra := b.extra().Has(o.Tier)
	if o.Verdict == blocks.Forbidden && b.forbidden == 0 {
		b.forbiddenIn = o.Tier
	}
	if o.Verdict == blocks.Forbidden {
		b.forbidden++
	}
	b.inTier++
	b.wait = exits.NoWait
	switch {
	case !b.spend(o.MaxTries) || s.inSession() || extra:
	case s.Binding == Login && o.Verdict == blocks.Forbidden: // another exit could only get the login form
	case o.Rank.HasDearer && (o.Rank.Unpromising || b.inTier >= triesPerTier || b.spent+1 == o.MaxTries):
		b.inTier = 0
		return Action{Step: Retry, MoveUp: true}
	case o.Verdict == blocks.Unknown && b.forbidden < maxForbidden && !o.Rank.HasDearer: // it may be a limit that the controls have met too
		return Action{Step: Retry, NotBefore: timing.Earliest(o.Now.Add(shortPause<<min(b.spent-1, 4)), s.Deadline)}
	case b.forbidden < maxForbidden:
		return Action{Step: Retry}
	}
	return s.abandon(o)
}
