package retry

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

const (
	// briefTries is how many exits of a tier a request tries in a broad crawl (a few URLs from each
	// of many hosts), if the host may refuse only some addresses.
	briefTries = 4
	// briefRetries is how many exits of a tier a request tries in a broad crawl (a few URLs from
	// each of many hosts), if a retry could only help by chance.
	briefRetries = 2
	// briefConnections is how many exits of a tier a request tries in a broad crawl (a few URLs
	// from each of many hosts), if its connections fail.
	briefConnections = 3
)

// briefEffort is the state of a request that gets only a few quick tries, because it is part of a
// broad crawl (a few URLs from each of many hosts), which has no time for failing hosts.
type briefEffort struct {
	// tier is that of the request's quickTries.
	tier policy.Tier
	// waitedForRoom says that the request has used its one extra try for a proxy that may have
	// reached its connection limit.
	waitedForRoom bool
	// awaitedFirstPage says that the request has waited for the outcome of other requests' tries at
	// the same host. It does so only once.
	awaitedFirstPage bool
}

// isBrief reports whether the failure or rejection e gets only a brief effort: a few quick tries,
// because the host is not worth a pause or a control request.
func (s *State) isBrief(e *Event) bool {
	if e.Effort == breadth.Full || !s.inspected() {
		return false
	}

	// A session that moves to a higher tier pays more for all of its pages, so it is worth finding
	// out why the session was refused.
	if s.sessionHasVerdict() || s.mayMoveSessionUp(e, e.Sign) {
		return false
	}
	if e.Kind != Failed || s.inSession() {
		return e.Kind == Rejected
	}
	return e.blame.IsInDoubt()
}

// briefLimit returns how many tries a request gets in the tier of e if it is only worth a few quick
// tries, as in a broad crawl.
func briefLimit(e *Event) int {
	switch {
	case e.Effort == breadth.Single:
		return 1
	case e.Sign == site.Timeout, e.Fault.Cause == transport.TimedOut, e.Fault.Cause == transport.HandshakeTimedOut:
		// A timeout is not retried in this tier: parallel second tries have already had their
		// chance, and the client has waited long enough.
		return 1
	case e.Kind == Failed && e.Fault.Cause != transport.Untrusted:
		return briefConnections
	case e.Tier == 0 && e.HostRejections+1 >= briefTries:
		// Requests for other URLs of this host have already tried enough exits.
		return briefRetries
	case blocks.MayBeBan(e.Sign):
		return briefTries
	}
	return briefRetries
}

// tryBriefly counts e as one of the few quick tries that a request gets in a broad crawl, and returns
// what follows.
func (s *State) tryBriefly(e *Event) Action {
	if s.brief.tier != e.Tier {
		s.brief = briefEffort{tier: e.Tier, awaitedFirstPage: s.brief.awaitedFirstPage}
		s.tries.refund(quickTries)
	}
	s.need.Wait = exits.NoWait
	if e.MadeRoom && e.Effort == breadth.Brief && !s.brief.waitedForRoom {
		// The proxy may have refused the connection because it was full, so the request gets one
		// extra try.
		s.brief.waitedForRoom = true
		s.readmit()
		return retryAt(e.Now.Add(forLuck.First), retryProxyWasFull)
	}

	s.tries.charge(quickTries)
	if blocks.IsRobots(s.Path) {
		// robots.txt is often forbidden to everybody, so its rejection does not justify a control
		// request in a tier that costs more.
		s.need.Tiers.Extra |= policy.Above(e.Tier)
	}

	if s.tries.used(quickTries) < briefLimit(e) && !s.need.Tiers.Extra.Has(e.Tier) {
		if e.Sign.Final || s.brief.awaitedFirstPage {
			return retryBy(retryBriefly)
		}
		// A busy host can reject requests in any way except with a challenge page, so the request
		// first waits to see whether the host serves another request.
		s.brief.awaitedFirstPage = true
		return Action{Step: AwaitFirstPage, Rule: retryAfterOtherRequests}
	}

	// A host can refuse a whole network, so a higher tier of proxies may still help.
	if e.Effort == breadth.Brief && e.HasDearer && blocks.MayBeBan(e.Sign) {
		return s.moveUp(e, retryNetworkMayBeRefused)
	}
	return stop(stopBriefEffort)
}

// afterBriefRejection handles the rejection of a request that gets only a few quick tries, as in a
// broad crawl. When those are used up, the client gets the host's own response.
func (s *State) afterBriefRejection(e *Event) Action {
	s.noteResponse()
	a := s.tryBriefly(e)
	movesSession := e.SessionHasBetterExit && blocks.MayBeBan(e.Sign)
	keepsExit := s.inSession() && !movesSession
	switch {
	case !s.mayRepeat():
		return stop(s.whyNotRepeated())
	case a.Step == giveUp, keepsExit && s.tries.used(quickTries) >= briefRetries:
		return stop(stopBriefEffort)
	}

	a.Passed = a.Rule != retryProxyWasFull && !keepsExit
	return a
}

func (s *State) afterBriefFailure(e *Event) Action {
	s.addFailure(e, exits.NoWait)
	s.failures.again = e.isWorthRepeating()
	a := s.tryBriefly(e)
	if e.late && a.Step != giveUp {
		return stop(stopConnectTime)
	}
	return a
}

// persistence says how often the transport repeats a connection that the proxy cannot open. In a
// broad crawl, most hosts with such failures are dead, so only a request's last connection checks
// whether the proxy has merely reached its connection limit.
func (s *State) persistence(effort breadth.Effort) transport.Persistence {
	switch {
	case effort == breadth.Full, s.inSession():
		return transport.RepeatAll
	case effort == breadth.Brief && s.tries.used(quickTries)+1 >= briefConnections:
		return transport.RepeatForRoom
	}
	return transport.RepeatNone
}

// endsBriefEffort reports whether step, which follows e, gives up a request that has had only a
// brief effort (a few quick tries) and has got no page.
func (s *State) endsBriefEffort(e *Event, step Step) bool {
	isJudgedBriefly := s.sessionHasVerdict() && e.Effort == breadth.Brief
	wasBrief := s.tries.used(quickTries) > 0 || isJudgedBriefly
	return wasBrief && step.endsRequest() && e.Kind != Normal
}

// reach says whether a brief effort (a few quick tries) for the request can use any exit, or only
// the request's own exit.
func (s *State) reach() breadth.Reach {
	if s.inSession() || s.Repeat != Always {
		return breadth.OwnExit
	}
	return breadth.AnyExit
}

// mayExplore reports whether the request may exceed its maxTries to try an exit that the site has
// not rejected yet. This is allowed because the site may accept only a few addresses, and the
// client may have no other request that could find them. If a higher tier of proxies is available,
// the usual rules get the page sooner.
func (s *State) mayExplore(e *Event) bool {
	if s.left(exploringTries) <= 0 || !e.Now.Before(s.Deadline) {
		return false
	}
	if s.need.Tiers.Extra.Has(e.Tier) || s.blocked.leftWorkingGroup {
		// The URL is the likely cause, and each try in this higher tier costs more.
		return false
	}
	if s.inSession() {
		hasTriesLeft := e.Effort == breadth.Full || s.tries.used(exploringTries) < briefTries
		return e.SessionHasBetterExit && e.Verdict != blocks.Forbidden && hasTriesLeft
	}
	return e.CanExplore && !e.HasDearer && s.Binding == Unbound
}

// explores reports whether, after the verdict e, the request tries a further exit that the site has
// not rejected yet (see mayExplore). It does not if the verdict has shown the URL to be the cause.
func (s *State) explores(e *Event) bool {
	isUnexplained := e.Verdict != blocks.Forbidden || e.ExitNotCleared && !e.NoSearch
	return isUnexplained && !e.MayBeDeadLink && blocks.MayBeBan(s.blocked.sign) && s.mayExplore(e)
}

// exploresAfter reports whether, after a connection that the site may have turned away, the request
// tries a further exit that the site has not rejected yet (see mayExplore).
func (s *State) exploresAfter(e *Event) bool {
	// For a session, only a connection reset counts, because only a reset shows that the site is
	// up. A session must not move when the site is down.
	turnedAway := e.cause == failure.SiteReset
	if !s.inSession() {
		turnedAway = turnedAway || e.Sign == site.NoConnection
	}
	return e.Kind == Failed && turnedAway && s.mayExplore(e)
}

// explore retries the request at once through an exit that the site has not rejected yet. It never
// spends the last two of the request's maxTries, which remain available with their pauses, in case
// the site fails only for a moment.
func (s *State) explore(e *Event) Action {
	s.tries.charge(exploringTries)
	if s.left(usualTries) > 2 {
		s.spend(e)
	}
	s.need.Wait = exits.NoWait
	return retryBy(retryUnseenExit)
}
