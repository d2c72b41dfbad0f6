package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
)

// State is everything that the retry rules remember about a request and its earlier tries.
type State struct {
	Request
	tries tryList
	// need is what the next try asks of its exit.
	need        exits.Need
	phase       phase
	failures    failures
	blocked     blockedTries
	late        lateTries
	brief       briefEffort
	sessionTier sessionTier
	outage      proxyOutage
	doubted     doubtedPages
	// firstErrorPage is when the first of the errorPages arrived.
	firstErrorPage time.Time
	// unexplained is a copy of exits.Assessment.Unexplained.
	unexplained int
	// kept says that a response that was held back from the client is in memory, and can still be
	// delivered.
	kept bool
	// slow says that a try has got no response in time. Later tries may take longer, because the
	// page may just be slow.
	slow bool
	// sessionLeft is the tier from which the session has moved up.
	sessionLeft policy.Tier
	// movedForFailures says that the request has left its last tier because it got no response there.
	movedForFailures bool
	// linkIsTested says that steerLink has had its one chance.
	linkIsTested bool
}

// phase says what the client gets if no try succeeds.
type phase uint8

const (
	// trying is the normal phase. If no try succeeds, the client gets the response that was held
	// back, or else an error.
	trying phase = iota
	// owingResponse means that the gateway cannot give the client the last response, because that
	// response did not fit in memory, broke off or did not come in time. If the tries are given up,
	// one final try follows as a last resort.
	owingResponse
	// lastTry means that the client gets whatever the next try brings.
	lastTry
)

// failures says what the tries that have failed since a request's last response mean for its next.
type failures struct {
	// last is the error that the client gets if the request is given up after these failures.
	last *message.Failure
	// again says that the exits that have already failed get the request again at once if there is
	// no other exit.
	again bool
	// deadline is when the time for the request's failing connections is used up.
	deadline time.Time
}

func (s *State) forgetFailures() {
	s.failures, s.need.Wait = failures{}, exits.WaitForAny
	s.tries.refund(failedTries | cutTries)
}

// noteResponse records that a rejection is held back from the client. The site has responded, so the
// earlier failures to reach it no longer count.
func (s *State) noteResponse() {
	s.need.Responded = true
	s.forgetFailures()
}

// blockedTries says what the tries of a request that have reached the site mean for its next.
type blockedTries struct {
	// sign says in which way the site has last rejected the request.
	sign site.Sign
	// retryAfter is the wait that the site has asked for in its last rejection.
	retryAfter time.Duration
	// statedEnd is when that wait ends. It is zero if the site has stated none.
	statedEnd time.Time
	// leftWorkingGroup says that the request has moved to a higher tier from a group of exits that
	// the site does not refuse in general.
	leftWorkingGroup bool
}

// NewState returns the state before the first try.
func NewState(r Request) State {
	s := State{Request: r, need: exits.Need{Wait: exits.WaitForAny}}
	if r.Binding == Pinned {
		s.phase, s.need.LastResort = lastTry, true
	}
	return s
}

// endTunnelTest ends the search for another exit that reaches the site. That search may have moved to
// higher tiers, but the session has not.
func (s *State) endTunnelTest() {
	if s.need.TunnelTest {
		s.need.TunnelTest, s.need.Tiers.Floor = false, 0
	}
}

// inspected reports whether the gateway classifies the response to the next try. It does not for a
// tunnel test, which only checks whether another exit reaches the site.
func (s *State) inspected() bool { return s.Inspected && !s.need.TunnelTest }

// inSession reports whether the next try belongs to a session. A tunnel test, which only checks
// whether another exit reaches the site, does not.
func (s *State) inSession() bool {
	hasSession := s.Binding == Session || s.Binding == StrictSession
	return hasSession && !s.need.TunnelTest
}

// needBeside returns what a second try asks of its exit, beside a try in the given tier. dead is as in
// tries.Result. A second try is only worth an exit that is available at once and costs the same.
func (s *State) needBeside(tier policy.Tier, dead []*exits.Try) exits.Need {
	racing := *s
	racing.addDead(dead)
	need := racing.need
	need.Wait = exits.NoWait
	need.Responded = true
	need.Returns = false
	need.Tiers.Floor = tier
	need.Tiers.Dearer = policy.Above(tier)
	return need
}

// attempt returns the limits for the try that begins now, as a transport.Attempt without a route.
// The total time for all tries counts from the start of the first try that fails.
func (s *State) attempt(now time.Time) transport.Attempt {
	f, first := &s.failures, s.tries.used(failedTries&^randomFailures) == 0
	if first {
		f.deadline = now.Add(connectTimeouts * s.DialTimeout)
	}
	return transport.Attempt{
		ConnectTimeout: min(max(f.deadline.Sub(now), s.DialTimeout/3), s.DialTimeout),
		Reuse:          s.left(staleConnections) > 0,
		Spare:          first,
		ExpectsRefusal: s.outage.hostIsForbidden,
	}
}

// checksSilence reports whether the gateway checks the exit when a try gets no response for a long
// time. That is only worthwhile if the request could be sent again.
func (s *State) checksSilence() bool {
	return s.inspected() && s.mayRepeat() && !s.slow
}

// mayAskPeer reports whether a plain request may try a second exit after a proxy's error page. The
// client gets the next error page as it is.
func (s *State) mayAskPeer() bool { return s.Binding == Unbound && s.tries.used(failedExits) == 0 }

// mayResend reports whether the request may be sent again if it gets no whole response.
func (s *State) mayResend() bool {
	return s.Repeat == Always && s.phase != lastTry && s.MaxTries > 1
}

// mayRepeat reports whether a rejection may be held back from the client, so that the request can
// be sent again.
func (s *State) mayRepeat() bool { return s.mayResend() && !s.BestEffort }

// whyNotRepeated returns the rule for passing a rejection on to the client because mayRepeat is
// false.
func (s *State) whyNotRepeated() Rule {
	switch {
	case s.Repeat != Always:
		return stopNotRepeatable
	case s.phase == lastTry:
		return stopLastTry
	case s.BestEffort:
		return stopThirdParty
	}
	return stopNoTriesLeft
}

// withheld records that a response was held back from the client. whole says whether that response or
// an earlier one is in memory.
func (s *State) withheld(whole bool) {
	s.phase = owingResponse
	if whole {
		s.phase = trying
		s.kept = true
	}
}
