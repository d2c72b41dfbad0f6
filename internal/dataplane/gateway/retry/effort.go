package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

const (
	// briefTries is how many exits of a tier a brief effort tries if the host may refuse only some addresses, and briefRetries if only
	// chance could help. briefConnections is for a connection that fails.
	briefTries, briefRetries, briefConnections = 4, 2, 3
	// maxExplored bounds the exits that one request tries at a site that has served none so far.
	// If the site accepts a fifth of a list, that finds a working exit for 99 requests in 100.
	maxExplored = 20
)

// briefEffort is about the tries of a request that a broad crawl has no time for.
type briefEffort struct {
	// tries counts the tries in tier, and is 0 unless the effort has been brief.
	tries int
	tier  policy.Tier
	// waitedForRoom says that the request has had its extra try for a proxy that may have been full.
	waitedForRoom bool
	// awaitedFirstPage says that the request has waited for the other tries at its host, which it does only once.
	awaitedFirstPage bool
}

// isBrief reports whether e is a failure or a rejection for which the host is not worth a pause or a control request.
func (s *State) isBrief(e *Event) bool {
	if e.Effort == breadth.Full || !s.inspected() {
		return false
	}
	// A session that moves up pays for all of its pages, so the cause of its refusal is worth a verdict.
	if s.sessionTier.hasAskedForVerdict() || s.sessionTier.mayMoveUp(e, e.Sign, s.Path) {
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
	case e.Effort == breadth.Single:
		return 1
	case e.Sign == site.Timeout, e.Fault.Cause == transport.TimedOut, e.Fault.Cause == transport.HandshakeTimedOut:
		// Second tries have had their chance, and the client has waited long enough.
		return 1
	case e.Kind == Failed && e.Fault.Cause != transport.Untrusted:
		return briefConnections
	case e.Tier == 0 && e.HostRejections+1 >= briefTries:
		// The other URLs of the host have tried enough exits.
		return briefRetries
	case blocks.MayBeBan(e.Sign):
		return briefTries
	}
	return briefRetries
}

// tryBriefly counts e, and says whether another exit follows at once.
func (s *State) tryBriefly(e *Event) (_ Action, goesOn bool) {
	if s.brief.tier != e.Tier {
		s.brief = briefEffort{tier: e.Tier, awaitedFirstPage: s.brief.awaitedFirstPage}
	}
	s.blocked.wait = exits.NoWait
	if e.MadeRoom && e.Effort == breadth.Brief && !s.brief.waitedForRoom { // the refusal may have been the proxy's
		s.brief.waitedForRoom = true
		return Action{Step: Retry, next: sameExits, NotBefore: e.Now.Add(forLuck.first)}, true
	}
	s.brief.tries++
	if blocks.IsRobots(s.Path) { // it is often forbidden to everybody, so it is no reason for a control request in a tier that costs more
		s.blocked.extra |= policy.Above(e.Tier)
	}
	if s.brief.tries < briefLimit(e) && !s.blocked.extra.Has(e.Tier) {
		if e.Sign.Final || s.brief.awaitedFirstPage {
			return Action{Step: Retry}, true
		}
		// A busy host can turn requests away with any sign except a challenge.
		s.brief.awaitedFirstPage = true
		return Action{Step: AwaitFirstPage}, true
	}
	// A host can refuse a whole network.
	return Action{Step: Retry, next: higherTier}, e.Effort == breadth.Brief && e.HasDearer && blocks.MayBeBan(e.Sign)
}

// afterBriefRejection ends with the host's own response.
func (s *State) afterBriefRejection(e *Event) Action {
	a, goesOn := s.tryBriefly(e)
	movesSession := e.SessionHasBetterExit && blocks.MayBeBan(e.Sign)
	keepsExit := s.inSession() && !movesSession
	sessionHasRetried := keepsExit && s.brief.tries >= briefRetries
	if !goesOn || !s.mayRepeat(e.MaxTries) || sessionHasRetried {
		return Action{Step: Relay}
	}
	s.blocked.responses++
	s.failures = failures{}
	a.PassExit = a.next != sameExits && !keepsExit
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

// persistence says how often the transport repeats a connection that the proxy cannot open. Most such hosts are dead, so only the last
// connection of a brief effort asks whether the proxy is merely full.
func (s *State) persistence(effort breadth.Effort) transport.Persistence {
	switch {
	case effort == breadth.Full, s.inSession():
		return transport.RepeatAll
	case effort == breadth.Brief && s.brief.tries+1 >= briefConnections:
		return transport.RepeatForRoom
	}
	return transport.RepeatNone
}

// endsBriefEffort reports whether the step after e ends a brief effort without a page.
func (s *State) endsBriefEffort(e *Event, step Step) bool {
	isLast := step == Relay || step == Replay || step == Fail
	isJudgedBriefly := s.sessionTier.hasAskedForVerdict() && e.Effort == breadth.Brief
	wasBrief := s.brief.tries > 0 || isJudgedBriefly
	return wasBrief && isLast && e.Kind != Normal
}

// reach returns which exits a brief effort of the request can try.
func (s *State) reach() breadth.Reach {
	if s.inSession() || s.Repeat != Always {
		return breadth.OwnExit
	}
	return breadth.AnyExit
}

// mayExplore reports whether the request goes on to an exit that the site has not rejected, beyond its maxTries. The site may accept only a
// few addresses, and the request may be all that its client has. Where a higher tier is at hand, the usual rules get the page sooner.
func (s *State) mayExplore(e *Event) bool {
	if s.blocked.explored >= maxExplored || !e.Now.Before(s.Deadline) {
		return false
	}
	if s.blocked.extra.Has(e.Tier) || s.blocked.leftWorkingGroup { // the URL is the likely cause, and each try here costs more
		return false
	}
	if s.inSession() {
		hasTriesLeft := e.Effort == breadth.Full || s.blocked.explored < briefTries
		return e.SessionHasBetterExit && e.Verdict != blocks.Forbidden && hasTriesLeft
	}
	return e.CanExplore && !e.HasDearer && s.Binding == Unbound
}

// explores is mayExplore after a verdict, unless that has shown the URL to be the cause.
func (s *State) explores(e *Event) bool {
	isUnexplained := e.Verdict != blocks.Forbidden || e.ExitNotCleared && !e.NoSearch
	return isUnexplained && blocks.MayBeBan(s.blocked.sign) && s.mayExplore(e)
}

// exploresAfter is mayExplore after a connection that the site may have turned away.
func (s *State) exploresAfter(t *failedTry) bool {
	// Only a reset shows that the site is up, and a site that is down moves no session.
	turnedAway := t.cause == failure.SiteReset
	if !s.inSession() {
		turnedAway = turnedAway || t.Sign == site.NoConnection
	}
	return t.Kind == Failed && turnedAway && !t.isFinal() && !t.ClientLeft && s.mayExplore(&t.Event)
}

// exploreAfter is explore after such a connection.
func (s *State) exploreAfter(t *failedTry) Action {
	s.failures.last = t.cause
	a := s.explore(&t.Event)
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
