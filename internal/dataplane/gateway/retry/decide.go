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
	// maxForged bounds the exits that may show one request a bad certificate for a site that has worked.
	maxForged = 6
	// connectTimeouts is how many dial timeouts those tries may take together.
	connectTimeouts = 2
	// maxForbidden is through how many exits a URL is tried although their controls are normal. The second try gets past a random 403.
	maxForbidden = 2
	// triesPerTier is after how many tries that have failed, or were blocked without refusing an exit, a request moves up a tier. Some
	// sites drop the packets of whole networks.
	triesPerTier = 2
	// shortPause is the first before a try that may just have more luck. Each further one is twice as long.
	shortPause = 250 * time.Millisecond
	// lastPause precedes the last try of a request that is told to slow down. Otherwise all its tries could fall into one second's quota.
	lastPause = 1250 * time.Millisecond
	// maxFree bounds the tries that do not count against maxTries, because their exit or their login was the cause.
	// The first quickFree of them follow each other at once, or quickEnds if the site has stated an end.
	maxFree, quickFree, quickEnds = 32, 8, 4
)

// Decide says what follows o for a request in the state s. The rules for failures are in this file and chance.go, and those for rejections
// in decide_rejections.go. diagnose says what a failure means.
func Decide(s State, o Outcome) (State, Action) {
	var a Action
	if o.Rank.Watched { // the tries from before the site had ever worked say nothing about the URL
		s.blocked.spent -= s.blocked.early
		s.blocked.early = 0
	}
	spent := s.blocked.spent
	switch o.Kind {
	case NoExit:
		a = s.afterRefusal(&o)
	case Failed, BrokenOff:
		a = s.afterFailure(&o)
	case Opened, Normal:
		a.Step = Relay
		if s.scouting() { // the site is up, so the session moves
			s.failures.scoutFor = nil
			a.Step = Retry
		}
	case Rejected:
		a = s.afterRejection(&o)
	case Judged:
		a = s.afterVerdict(&o)
	}
	if !o.Rank.Watched && o.Verdict != blocks.Forbidden && o.Verdict != blocks.Unknown {
		s.blocked.early += s.blocked.spent - spent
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
		s.failures.again = false
		return Action{Step: Retry, SameExits: true, NotBefore: o.Now.Add(pause)}
	}
	if s.failures.again && !o.ClientLeft && !s.scouting() {
		s.failures.again = false
		return Action{Step: Retry, SameExits: true}
	}
	return s.giveUp(o, cmp.Or(s.failures.last, o.Refusal))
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
	// outlasts says that an inspected request has met a broken entry of a list, and goes on while it may wait. Its vendor may have renewed all.
	outlasts bool
}

// mayBeForged reports whether the try has met a bad certificate at a site that has worked.
func (t *failedTry) mayBeForged() bool { return t.blame == exits.BlameCertificate && t.Rank.Watched }

func (s *State) afterFailure(o *Outcome) Action {
	if o.Kind == BrokenOff { // some sites end every response too early, and some clients accept that
		s.blocked.responses++
		s.phase = owingResponse
	}
	if o.Ordinary {
		return s.afterOrdinary(o)
	}
	if o.Kind == Failed && o.Sign.Outcome == site.Unreachable && o.Rank.Watched && s.phase != lastResort && !s.BestEffort {
		return s.afterUnreachable(o)
	}
	t := s.describe(o)

	if o.Fault.Cause == transport.TimedOut && t.sent && t.repeatable && s.checksSilence(o.MaxTries) {
		s.slow = true
		s.phase = owingResponse
	}
	wait := exits.NoWait
	// The request waits for another exit only if nothing suggests that the site is down.
	broke := t.cause == failure.SiteReset || t.cause == failure.SiteHandshake || t.mayBeForged()
	if !s.BestEffort && (t.blame == exits.BlameRoute || s.inspected() && (broke || t.blame == exits.BlameProxy || t.blame == exits.BlameNobody)) {
		wait = exits.WaitIfUntried
	}
	help := s.remedy(&t)
	s.failures.add(&t, help, wait)
	a := Action{Step: Retry}
	switch help {
	case noRemedy:
		a = s.giveUp(o, t.cause)
	case sameExit:
		if t.cause == failure.SiteReset && s.blocked.spent > 1 && !o.Rank.Watched {
			a.NotBefore = timing.Earliest(o.Now.Add(2*shortPause<<min(s.blocked.spent-2, 4)), s.Deadline)
		}
	case otherExit:
		a.MoveUp = s.failures.exits >= triesPerTier && o.Rank.HasDearer && t.blame != exits.BlameCertificate
		pause := shortPause << min(max(s.blocked.spent-1, 0), 4)
		if t.unreachable && !a.MoveUp && s.blocked.spent > 1 && o.Now.Add(pause).Before(s.Deadline) {
			a.NotBefore = o.Now.Add(pause)
		}
		if t.outlasts && s.failures.exits >= maxFailedExits {
			a.NotBefore = timing.Earliest(o.Now.Add(shortPause<<min(s.failures.exits-maxFailedExits, 3)), s.Deadline)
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
	if t.blame == exits.BlameRoute && t.repeatable { // any other request may have been sent, because a site can imitate the proxy's response
		t.sent = false
	}
	return t
}

// describe is assess, and counts the try against the Site's maxTries unless the site cannot have been the cause.
func (s *State) describe(o *Outcome) failedTry {
	t, f := s.assess(o), &o.Fault
	closedWhileIdle := f.Reused && f.Cause != transport.TimedOut
	unexplained := o.Kind == Failed && (o.Sign == site.NoConnection || o.Sign == site.Reset) && t.blame == exits.BlameUnclear
	t.unreachable = unexplained && !s.inSession() && !s.BestEffort
	t.outlasts = o.Listed && s.inspected() && t.blame == exits.BlameProxy && !s.BestEffort && s.Binding < StrictSession && !t.late && o.Now.Before(s.Deadline)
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
	case t.blame == exits.BlameRoute && f.unroutable < maxFree && !t.late && !s.inSession():
		return sameExit
	case t.cause == failure.SiteReset && s.inSession() && !t.spent:
		// A new connection through the same exit shows whether the proxy has died, and then moves the session.
		t.blame = exits.BlameNobody
		return sameExit
	case s.inspected() && (t.sent || t.unreachable) && !t.blame.Certain():
		if !t.spent && !s.inSession() {
			return otherExit
		}
	case t.outlasts, t.mayBeForged() && f.exits+1 < maxForged && !t.late && !s.inSession():
		return otherExit
	case f.exits+1 >= maxFailedExits, t.late, s.Binding == StrictSession:
	case s.BestEffort && s.inSession() && t.blame != exits.BlameProxy: // the exit may still work for the page itself
	case !s.inSession(), t.blame.Certain():
		return otherExit
	case s.Mode == Tunnel, s.Mode == InspectedInTunnel, t.blame == exits.BlameRoute:
		return scoutFirst
	}
	return noRemedy
}

// add counts t, and says whether the next try waits for an exit.
func (f *failures) add(t *failedTry, help remedy, wait exits.Wait) {
	f.wait = wait
	f.again = help == otherExit && t.isWorthRepeating()
	f.retry = 0
	if (t.unreachable || t.outlasts) && help == otherExit {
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
	f.last = t.cause
	if t.blame == exits.BlameRoute && f.unroutable < maxFree {
		f.unroutable++
	} else {
		f.exits++
	}
}
