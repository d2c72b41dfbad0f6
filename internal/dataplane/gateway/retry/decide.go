package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

const (
	// maxFailedExits bounds the exits that may fail one request in a row, and also the tries that the gateway itself cuts.
	maxFailedExits = 3
	// maxUnserved bounds the IDs that one request tries although their vendor has no exit for them.
	maxUnserved = 5
	// connectTimeouts is how many dial timeouts those tries may take together. responseTimeouts is for how many a request that can be
	// repeated waits for a response before it tries another exit.
	connectTimeouts, responseTimeouts = 2, 2
	// maxForbidden is through how many exits a URL is tried although their controls are normal. The second try gets past a random 403.
	maxForbidden = 2
	// triesPerTier is after how many tries that have failed, or were blocked without refusing an exit, a request moves up a tier. Some
	// sites drop the packets of whole networks.
	triesPerTier = 2
	// limitsBeforeBackoff is from which of its rate limits on a request waits twice as long each time, whatever the site asks for.
	limitsBeforeBackoff = 4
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
	case Blocked:
		a = s.afterBlock(&o)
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
}

func (s *State) afterFailure(o *Outcome) Action {
	t := s.describe(o)
	if o.Kind == BrokenOff { // some sites end every response too early, and some clients accept that
		s.blocked.responses++
		s.phase = owingResponse
	}
	if o.Fault.Cause == transport.TimedOut && t.sent && t.repeatable && s.boundsResponse(o.MaxTries) {
		s.slow = true
		s.phase = owingResponse
	}
	wait := exits.NoWait
	// The request waits for another exit only if nothing suggests that the site is down.
	broke := t.cause == failure.SiteReset || t.cause == failure.SiteHandshake
	if s.inspected() && (broke || t.blame == exits.BlameProxy || t.blame == exits.BlameNobody) {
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
	case scoutFirst:
		s.failures.scoutFor = t.cause
	}
	a.Cause = t.cause
	a.Blame = t.blame
	return a
}

// describe also counts the try against the Site's maxTries, unless the site cannot have got it.
func (s *State) describe(o *Outcome) failedTry {
	f := &o.Fault
	t := failedTry{Outcome: o, sent: f.Progress >= transport.Sent, late: s.failures.deadline.Sub(o.Now) < s.DialTimeout/3}
	t.repeatable = f.Progress != transport.Answered && (s.Repeat == Always || s.Repeat == IfUnanswered && !s.inspected())
	t.cause, t.blame = diagnose(&t, s.inspected())
	closedWhileIdle := f.Reused && f.Cause != transport.TimedOut
	t.spent = s.inspected() && t.sent && !o.Cut && !closedWhileIdle && !s.blocked.spend(o.MaxTries)
	return t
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
	case s.inspected() && t.sent && !t.blame.Certain():
		if !t.spent && !s.inSession() {
			return otherExit
		}
	case f.exits+1 >= maxFailedExits, t.late, s.Binding == StrictSession:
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

// afterLimit makes the request itself wait for the pause after every second limit, because the limit may not be per address.
func (s *State) afterLimit(o *Outcome) Action {
	b, pause := &s.blocked, o.Limit.Pause
	if o.Limit.OnlyURL {
		pause = blocks.Pause(o.RetryAfter, b.limited/2)
	}
	// The first limit is always believed. Without a test of later ones, a URL that always gets 429 could keep every exit paused.
	doubtful := o.Limit.Began && o.MaxTries > 1 && (b.limited > 1 || b.limited == 1 && pause >= longPause)
	b.limited++
	if !s.inSession() && b.limited%2 == 1 {
		pause = 0
	}
	if b.limited >= limitsBeforeBackoff { // the site may repeat the same short Retry-After for ever
		pause = max(pause, blocks.Pause(0, b.limited-limitsBeforeBackoff))
	}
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

func (s *State) afterBlock(o *Outcome) Action {
	if !s.mayRepeat(o.Informed, o.MaxTries) || s.Binding == StrictSession {
		return Action{Step: Relay}
	}
	s.noteResponse()
	return Action{Step: AwaitVerdict}
}

// noteResponse follows a response that is withheld. It has shown that the site can be reached, so the earlier failures count no more.
func (s *State) noteResponse() {
	s.blocked.responses++
	s.failures = failures{}
}

func (s *State) afterVerdict(o *Outcome) Action {
	b := &s.blocked
	extra := b.extra().Has(o.Tier)
	if o.Verdict == blocks.Forbidden && b.forbidden == 0 {
		b.forbiddenIn = o.Tier
	}
	if o.Verdict == blocks.Forbidden {
		b.forbidden++
	}
	if o.Verdict != blocks.Refused {
		b.inTier++
	}
	b.wait = exits.NoWait
	switch {
	case o.Verdict == blocks.Undecided:
	case o.Verdict == blocks.Refused:
		// A refused exit says nothing about the URL, so the try is free for as long as the request may wait.
		if o.Now.Before(s.Deadline) || b.spend(o.MaxTries) {
			b.wait = exits.WaitForAny
			return Action{Step: Retry}
		}
	case !b.spend(o.MaxTries) || s.inSession() || extra:
	case o.Rank.HasDearer && (o.Rank.Unpromising || b.inTier >= triesPerTier || b.spent+1 == o.MaxTries):
		b.inTier = 0
		return Action{Step: Retry, MoveUp: true}
	case b.forbidden < maxForbidden:
		return Action{Step: Retry}
	}
	return s.giveUp(o, failure.NothingFree)
}
