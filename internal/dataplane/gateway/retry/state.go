package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/tries"
)

// State is what the earlier tries of a request have left.
type State struct {
	Request
	history     history
	phase       phase
	failures    failures
	blocked     blockedTries
	stated      statedTries
	paid        paidTries
	brief       briefEffort
	sessionTier sessionTier
	probeWait   probeWait
	outage      proxyOutage
	errorPages  errorPages
	// kept says that a withheld response is in memory.
	kept bool
	// slow says that a try has got no response in time. Later tries may take longer, because the page may just be slow.
	slow bool
	// waitsAfterAll says that the try which is being chosen waits for an exit, whatever the earlier tries suggest.
	waitsAfterAll bool
}

// phase says what the client gets if no try succeeds.
type phase uint8

const (
	// trying ends with the withheld response, or else with a failure.
	trying phase = iota
	// owingResponse means that the last response did not fit in memory, broke off or did not come in time. A last resort follows.
	owingResponse
	// lastTry means that the client gets whatever the next try brings.
	lastTry
	// lastResort is a lastTry through an exit of any standing.
	lastResort
)

func (p phase) isLast() bool { return p >= lastTry }

// failures is about the tries that have failed since the last response.
type failures struct {
	// exits counts the exits that have failed the request, unserved counts the IDs that a vendor had no exit for, and cuts counts the tries
	// that the gateway itself has ended.
	exits, unserved, cuts int
	// unroutable counts the exits that have no route to the site. They do not count among exits.
	unroutable int
	// last is what the client gets for those failures, and wait says whether the next try waits for an exit despite them.
	last *message.Failure
	wait exits.Wait
	// retry is the pause before the same exits get the request again, or 0 if they do not. It follows
	// a failure to reach a site that has never worked.
	retry time.Duration
	// again says that the same exits get the request again at once if there is no other exit.
	again bool
	// ordinary counts the failures that were put down to chance. They do not count among exits.
	ordinary int
	// repeats counts the other failures after which the request has kept its exit. They do not count among exits either.
	repeats int
	// stale says that an idle connection has turned out to be closed, so that the next try opens a new connection.
	stale bool
	// deadline is when the tries must be over.
	deadline time.Time
	// tunnelTestFor, unless it is nil, is the failure of a session's exit, because of which the tries look for another exit that reaches the site.
	tunnelTestFor *message.Failure
}

func (f *failures) counted() int { return f.exits + f.unserved + f.unroutable }

// tries counts all failed tries that the gateway has not ended itself.
func (f *failures) tries() int { return f.counted() + f.ordinary + f.repeats }

// mayCutAgain reports whether the request is still sent again after one more try that the gateway ends.
func (f *failures) mayCutAgain() bool { return f.cuts+1 < maxFailedExits }

// blockedTries is about the tries that have reached the site.
type blockedTries struct {
	// spent counts the tries that count against the Site's maxTries, free counts the others, and responses counts all tries with a response.
	spent, free, responses int
	// unanswered and broken count the missing responses and the incomplete bodies that were put down to chance.
	unanswered, broken int
	// early counts the spent tries from before the site had ever worked.
	early int
	// explored counts the tries after which the request has gone on to an exit that the site had not seen.
	explored int
	// forbidden counts the verdicts Forbidden, and byChance counts the other verdicts that have not blamed the exit.
	forbidden, byChance int
	// sign and retryAfter are those of the last rejection.
	sign       site.Sign
	retryAfter time.Duration
	// inTier counts the verdicts that have refused no exit since the request last moved up.
	inTier int
	// extra has the tiers above the one in which the URL was found to be forbidden. The URL gets one try there, because those tiers cost more.
	extra policy.Tiers
	// leftWorkingGroup says that the request has moved up from exits that the site does not refuse in general.
	leftWorkingGroup bool
	// wait says whether the next try waits for an exit.
	wait exits.Wait
}

// spend counts a try, and reports whether another may follow.
func (b *blockedTries) spend(maxTries int) bool {
	b.spent++
	return b.spent < maxTries
}

// NewState returns the state before the first try.
func NewState(r Request) State {
	s := State{Request: r, blocked: blockedTries{wait: exits.WaitForAny}}
	if r.Binding == Pinned {
		s.phase = lastResort
	}
	return s
}

func (s *State) testsTunnel() bool { return s.failures.tunnelTestFor != nil }

// inspected and inSession describe the next try. A tunnel test is neither.
func (s *State) inspected() bool { return s.Mode >= InspectedPlain && !s.testsTunnel() }
func (s *State) inSession() bool {
	hasSession := s.Binding == Session || s.Binding == StrictSession
	return hasSession && !s.testsTunnel()
}

func (s *State) nextTry() tryKind {
	return tryKind{inspected: s.inspected(), inSession: s.inSession(), tunnelTest: s.testsTunnel()}
}

// Need says which exit the next try needs. The caller must not change its lists.
func (s *State) Need() exits.Need {
	need := exits.Need{Wait: exits.WaitForAny, TunnelTest: s.testsTunnel(), Responded: s.blocked.responses > 0, LastResort: s.phase == lastResort}
	s.history.fill(&need)
	if s.inspected() {
		need.Wait = s.blocked.wait
		need.Tiers.Extra = s.blocked.extra
	}
	if s.failures.last != nil {
		need.Wait = min(need.Wait, s.failures.wait)
	}
	if s.outage.state == roundFailed {
		need.Wait = exits.NoWait
	}
	if s.waitsAfterAll {
		need.Wait = exits.WaitForAny
	}
	return need
}

// needBeside says which exit a second try needs, whose race is in that tier and has had those losses. A second try is only worth an exit
// that is free and costs the same.
func (s *State) needBeside(tier policy.Tier, losses []tries.Loss) exits.Need {
	racing := *s
	racing.history.addLosses(losses)
	need := racing.Need()
	need.Wait = exits.NoWait
	need.Responded = true
	need.Returns = false
	need.Tiers.Floor = tier
	need.Tiers.Dearer = policy.Above(tier)
	return need
}

// attempt returns the limits of the try that begins now, without its route. The time for all tries counts from the first one that fails.
func (s *State) attempt(now time.Time) transport.Attempt {
	f, first := &s.failures, s.failures.counted()+s.failures.repeats == 0
	if first {
		f.deadline = now.Add(connectTimeouts * s.DialTimeout)
	}
	return transport.Attempt{ConnectTimeout: min(max(f.deadline.Sub(now), s.DialTimeout/3), s.DialTimeout), Reuse: !f.stale, Spare: first}
}

// checksSilence reports whether silence is looked into, which is only worth it if the request could be sent again.
func (s *State) checksSilence(maxTries int) bool {
	return s.inspected() && s.mayRepeat(maxTries) && !s.slow
}

// mayAskPeer reports whether a plain request may try a second exit after a proxy's error page. The client gets the next error page as
// it is.
func (s *State) mayAskPeer() bool { return s.Binding == Unbound && s.failures.exits == 0 }

// mayResend reports whether the request may be sent again if it gets no whole response.
func (s *State) mayResend(maxTries int) bool {
	return s.Repeat == Always && !s.phase.isLast() && maxTries > 1
}

// mayRepeat reports whether a rejection may be kept from the client.
func (s *State) mayRepeat(maxTries int) bool { return s.mayResend(maxTries) && !s.BestEffort }

// withheld notes that a response was kept from the client, and whether all of it is in memory.
func (s *State) withheld(whole bool) {
	s.phase = owingResponse
	if whole {
		s.phase = trying
		s.kept = true
	}
}
