package retry

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

func (s *State) afterRejection(o *Outcome) Action {
	a := Action{Step: AwaitVerdict}
	if !s.mayRepeat(o.MaxTries) || s.Binding == StrictSession && o.Sign.Outcome == site.Refused && !o.Sign.NamesEnd {
		a.Step = Relay
	} else { // the site can be reached, so the earlier failures count no more
		s.blocked.responses++
		s.failures = failures{}
	}
	if s.phase != lastResort && (!s.BestEffort || o.Sign.Outcome == site.Limited || o.Sign.NamesEnd) {
		a.Suspect = s.suspicion(o, a.Step == AwaitVerdict)
	}
	return a
}

// suspicion spares control requests, but not on the last try of a request that is awaited. An image has too little time for further tries.
func (s *State) suspicion(o *Outcome, awaited bool) *blocks.Rejection {
	b := &s.blocked
	b.sign = o.Sign
	b.retryAfter = o.RetryAfter
	guesses := o.MaxTries - b.spent - 1
	switch {
	case s.Decoration && o.Now.Add(o.RetryAfter).After(s.Deadline):
		guesses = 0
	case !awaited:
		guesses = 1
	}
	return &blocks.Rejection{Sign: o.Sign, RetryAfter: o.RetryAfter, Guesses: guesses, Last: !awaited}
}

func (s *State) afterVerdict(o *Outcome) Action {
	switch v := o.Verdict; {
	case v == blocks.Undecided, v == blocks.ExitRefused && s.Binding == StrictSession && s.blocked.sign.Outcome == site.Refused:
		return s.abandon(o)
	case v == blocks.ExitRefused, v == blocks.Paused, v == blocks.Presumed, v == blocks.Guessed:
		return s.afterExitsFault(o)
	case v == blocks.Occasional:
		return s.afterChance(o)
	}
	return s.afterForbidden(o)
}

func (s *State) abandon(o *Outcome) Action {
	return s.giveUp(o, cmp.Or(s.failures.last, failure.NothingFree))
}

// afterExitsFault makes the try free for as long as the request may wait, because it says nothing about the URL so far.
func (s *State) afterExitsFault(o *Outcome) Action {
	b := &s.blocked
	b.free++
	if o.OnLogin {
		b.forbidden = 0
		b.extra = 0
	}
	b.wait = exits.WaitForAny
	if free := o.Now.Before(s.Deadline) && b.free <= maxFree; !free && !b.spend(o.MaxTries) {
		return s.abandon(o)
	}
	var pause time.Duration
	switch {
	case o.Verdict == blocks.ExitRefused:
	case b.sign.NamesEnd && b.free >= quickEnds: // a site may state the same near end for ever
		pause = shortPause << min(3+b.free-quickEnds, 5)
	case b.free > quickFree: // the limit is probably not per address, and a long list must not use up the tries
		pause = shortPause << min((b.free-quickFree)/3, 5)
	case o.Verdict == blocks.Guessed && b.byChance > 0 && b.sign.Outcome == site.Limited && b.spent+o.Strikes+2 >= o.MaxTries:
		pause = o.restOf(lastPause)
	case o.Strikes > 0 && o.Verdict != blocks.Paused: // the next exit alone has not helped
		pause = o.restOf(shortPause << min(o.Strikes-1, 4))
	}
	return Action{Step: Retry, NotBefore: timing.Earliest(o.Now.Add(pause), s.Deadline)}
}

// afterChance tries again after a short pause. Only a refusal may be better in a higher tier.
func (s *State) afterChance(o *Outcome) Action {
	b := &s.blocked
	pause := o.restOf(shortPause << min(b.byChance+o.Strikes, 3))
	if b.sign.Outcome == site.Limited { // the limit may be on a part of the site
		pause = max(pause, b.retryAfter)
	}
	b.byChance++
	b.spent++
	b.wait = exits.WaitForAny
	left := o.MaxTries - b.spent - o.Strikes + o.Excused
	if left == 1 && b.sign.Outcome == site.Limited && o.Now.Add(lastPause).Before(s.Deadline) {
		pause = max(pause, o.restOf(lastPause))
	}
	switch resume := o.Now.Add(pause); {
	case left <= 0 && o.Untried && b.spent < maxFree && o.Now.Before(s.Deadline):
		return Action{Step: Retry}
	case left <= 0, resume.After(s.Deadline):
		return s.abandon(o)
	default:
		return Action{Step: Retry, NotBefore: resume, MoveUp: b.sign.Outcome == site.Refused && !b.sign.NamesEnd && o.Rank.HasDearer && left == 1 && o.Excused == 0}
	}
}

// afterForbidden follows a refusal for which the URL may be to blame.
func (s *State) afterForbidden(o *Outcome) Action {
	b := &s.blocked
	extra := b.extra.Has(o.Tier)
	if o.Verdict == blocks.Forbidden {
		b.extra |= policy.Above(o.Tier)
		b.forbidden++
	}
	rejectsMany := o.Excused > 0 && o.Rank.Watched && !o.Rank.Unpromising && !s.HasBody
	mayBeLimit, excused := o.Verdict == blocks.Unknown && (b.sign.NamesEnd || rejectsMany), 0
	if mayBeLimit && !o.Rank.HasDearer {
		excused = o.Excused
	}
	b.inTier++
	b.wait = exits.NoWait
	switch {
	case !b.spend(o.MaxTries+excused) || extra:
	case s.inSession() && o.Verdict == blocks.Unknown: // another exit may soon find a page that shows whether this one is refused
		b.wait = exits.WaitForAny
		return Action{Step: Retry, NotBefore: timing.Earliest(o.Now.Add(shortPause<<min(b.spent-1, 4)), s.Deadline)}
	case s.inSession():
	case s.Binding == Login && o.Verdict == blocks.Forbidden: // another exit could only get the login form
	case o.Rank.HasDearer && (!mayBeLimit && (o.Rank.Unpromising || b.inTier >= triesPerTier) || b.spent+1 == o.MaxTries):
		b.inTier = 0
		return Action{Step: Retry, MoveUp: true}
	case o.Verdict == blocks.Unknown && b.forbidden < maxForbidden && (!o.Rank.HasDearer || mayBeLimit): // it may be a limit that the controls have met too
		return Action{Step: Retry, NotBefore: timing.Earliest(o.Now.Add(shortPause<<min(b.spent-1, 4)), s.Deadline)}
	case b.forbidden < maxForbidden:
		return Action{Step: Retry}
	}
	return s.abandon(o)
}
