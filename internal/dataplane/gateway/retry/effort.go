package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// briefTries is how many exits of a tier a brief effort tries if the host may refuse only some addresses, and briefRetries if only
	// chance could help. A connection gets one try more than that, because it costs the host nothing.
	briefTries, briefRetries = 4, 2
	// maxExplored bounds the exits that one request tries at a site that has served none so far.
	maxExplored = 20
)

// briefEffort is about the tries of a request that a broad crawl has no time for.
type briefEffort struct {
	// tries counts those in tier, and is 0 unless the effort has been brief.
	tries int
	tier  policy.Tier
}

// isBrief reports whether e is a failure or a rejection for which the host is not worth a pause or a control request.
func (s *State) isBrief(e *Event) bool {
	if e.Rank.Effort == breadth.Full || !s.inspected() {
		return false
	}
	if e.Kind != Failed || s.inSession() {
		return e.Kind == Rejected
	}
	blame := s.assess(e).blame
	return blame == exits.BlameUnclear || blame == exits.BlameSuspected || blame == exits.BlameCertificate
}

// briefLimit returns how many tries a brief effort gets in the tier of e.
func briefLimit(e *Event) int {
	switch {
	case e.Rank.Effort == breadth.Single:
		return 1
	case e.Sign == site.Timeout, e.Fault.Cause == transport.TimedOut, e.Fault.Cause == transport.HandshakeTimedOut:
		// Second tries have had their chance, and the client has waited long enough.
		return 1
	case e.Sign.Outcome == site.Unreachable:
		return briefRetries + 1
	case blocks.MayBeBan(e.Sign):
		return briefTries
	}
	return briefRetries
}

// tryBriefly counts e, and says whether another exit follows at once.
func (s *State) tryBriefly(e *Event) (_ Action, goesOn bool) {
	if s.brief.tier != e.Tier {
		s.brief = briefEffort{tier: e.Tier}
	}
	s.brief.tries++
	s.blocked.wait = exits.NoWait
	if s.brief.tries < briefLimit(e) {
		return Action{Step: Retry}, true
	}
	// A host can refuse a whole network.
	return Action{Step: Retry, MoveUp: true}, e.Rank.Effort == breadth.Brief && e.Rank.HasDearer && blocks.MayBeBan(e.Sign)
}

// afterBriefRejection ends with the host's own response.
func (s *State) afterBriefRejection(e *Event) Action {
	a, goesOn := s.tryBriefly(e)
	if !goesOn || !s.mayRepeat(e.MaxTries) || s.inSession() {
		return Action{Step: Relay}
	}
	s.blocked.responses++
	s.failures = failures{}
	a.PassExit = true
	return a
}

func (s *State) afterBriefFailure(e *Event) Action {
	t := s.assess(e)
	s.failures.add(&t, otherExit, exits.NoWait)
	a, goesOn := s.tryBriefly(e)
	if !goesOn || t.isFinal() || t.ClientLeft || t.late {
		a = s.giveUp(e, t.cause)
	}
	a.Cause = t.cause
	a.Blame = t.blame
	return a
}

// endsBriefEffort reports whether the step after e ends a brief effort without a page.
func (s *State) endsBriefEffort(e *Event, step Step) bool {
	isLast := step == Relay || step == Replay || step == Fail
	return s.brief.tries > 0 && isLast && e.Kind != Normal
}

// mayExplore reports whether the request goes on to an exit that the site has not rejected, beyond its maxTries. The site may accept only a
// few addresses, and the request may be all that its client has. Where a higher tier is at hand, the usual rules get the page sooner.
func (s *State) mayExplore(e *Event) bool {
	if s.blocked.explored >= maxExplored || !e.Now.Before(s.Deadline) {
		return false
	}
	if s.inSession() {
		return e.Rank.MovesSession && e.Verdict != blocks.Forbidden
	}
	return e.Rank.CanExplore && !e.Rank.HasDearer && s.Binding == Unbound
}

// explores is mayExplore after a verdict, unless that has shown the URL to be the cause.
func (s *State) explores(e *Event) bool {
	isUnexplained := e.Verdict != blocks.Forbidden || e.Unproven
	return isUnexplained && blocks.MayBeBan(s.blocked.sign) && s.mayExplore(e)
}

// exploresAfter is mayExplore after a connection that the site may have turned away.
func (s *State) exploresAfter(t *failedTry) bool {
	// Only a reset shows that the site is up, and a site that is down moves no session.
	turnedAway := t.Sign == site.Reset
	if !s.inSession() {
		turnedAway = turnedAway || t.Sign == site.NoConnection
	}
	return turnedAway && t.blame == exits.BlameUnclear && !t.isFinal() && !t.ClientLeft && s.mayExplore(t.Event)
}

// exploreAfter is explore after such a connection.
func (s *State) exploreAfter(t *failedTry) Action {
	s.failures.last = t.cause
	a := s.explore(t.Event)
	a.Cause = t.cause
	a.Blame = t.blame
	return a
}

// explore tries the next exit at once. It leaves the request its last two tries with their pauses, in case the site fails only for a moment.
func (s *State) explore(e *Event) Action {
	b := &s.blocked
	b.explored++
	if b.spent+2 < e.MaxTries {
		b.spent++
	}
	b.wait = exits.NoWait
	return Action{Step: Retry}
}
