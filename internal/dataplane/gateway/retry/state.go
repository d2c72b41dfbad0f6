package retry

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Request is what the tries of a request have in common.
type Request struct {
	Mode    Mode
	Binding Binding
	// Repeat is for the current try.
	Repeat Repeat
	// Page is zero unless the request is inspected. With BestEffort, it gets the first response, and its failures are treated like a tunnel's.
	exits.Page
	// DialTimeout bounds one try to open a tunnel.
	DialTimeout time.Duration
}

// Mode says what the gateway does with a request.
type Mode uint8

// The modes. The first two are relayed without a look at the response.
const (
	Tunnel Mode = iota
	Plain
	InspectedPlain
	InspectedInTunnel
)

// Binding says how free a request is to change its exit.
type Binding uint8

// The bindings.
const (
	// Unbound may use any exit.
	Unbound Binding = iota
	// Login prefers the exit that has got its cookies.
	Login
	// Session keeps its exit while that works, and StrictSession always.
	Session
	StrictSession
	// Pinned is sent once, through one proxy.
	Pinned
)

// Repeat says when a request may be sent again.
type Repeat uint8

// The values of Repeat.
const (
	// Never is for a request that can have an effect, or whose body is gone.
	Never Repeat = iota
	// IfUnanswered is for a safe one with a body, unless that is inspected.
	IfUnanswered
	Always
)

// State is what the earlier tries of a request have left.
type State struct {
	Request
	phase       phase
	failures    failures
	blocked     blockedTries
	stated      statedTries
	brief       briefEffort
	sessionTier sessionTier
	// kept says that a withheld response is in memory.
	kept bool
	// slow says that a try has got no response in time. Later ones may take longer, because the page may just be slow.
	slow bool
}

// phase says what the client gets if no try succeeds.
type phase uint8

const (
	// trying ends with the withheld response, or else with a failure.
	trying phase = iota
	// owingResponse means that the last response did not fit in memory, broke off or did not come in time. A last resort follows.
	owingResponse
	// lastResort sends the request once more, through an exit of any standing, and the client gets whatever comes.
	lastResort
)

// failures is about the tries that have failed since the last response.
type failures struct {
	// exits counts those that have failed the request, unserved the IDs that a vendor had no exit for, and cuts the tries that the gateway
	// itself has ended.
	exits, unserved, cuts int
	// unroutable counts the exits that have no route to the site. They do not count among exits.
	unroutable int
	// last is what the client gets for them, and wait says whether the next try waits for an exit despite that.
	last *message.Failure
	wait exits.Wait
	// retry is set if the last was a broken entry of a list, or a site that has never worked being unreachable, and the request may go on. It is the
	// pause before the same exits get it again.
	retry time.Duration
	// again says that the same exits get the request again at once if there is no other.
	again bool
	// ordinary counts the failures that were put down to chance. They do not count among exits.
	ordinary int
	// stale says that an idle connection has turned out to be closed, so that the next try opens a new one.
	stale bool
	// deadline is when the tries must be over.
	deadline time.Time
	// tunnelTestFor, unless it is nil, is the failure of a session's exit, because of which the tries look for another that reaches the site.
	tunnelTestFor *message.Failure
}

func (f *failures) counted() int { return f.exits + f.unserved + f.unroutable }

// blockedTries is about the tries that have reached the site.
type blockedTries struct {
	// spent counts those that count against the Site's maxTries, free those that do not, and responses all that have got one.
	spent, free, responses int
	// unanswered and broken count the missing responses and the incomplete bodies that were put down to chance.
	unanswered, broken int
	// early counts those among spent from before the site had ever worked.
	early int
	// explored counts the tries after which the request has gone on to an exit that the site had not seen.
	explored int
	// forbidden counts that verdict, and byChance the others that have not blamed the exit.
	forbidden, byChance int
	// sign and retryAfter are those of the last rejection.
	sign       site.Sign
	retryAfter time.Duration
	// inTier counts the verdicts that have refused no exit since the request last moved up.
	inTier int
	// extra has the tiers above the one in which the URL was found to be forbidden. It gets one try there, because it costs more.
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

// Need says which exit the next try needs.
func (s *State) Need() exits.Need {
	need := exits.Need{Wait: exits.WaitForAny, TunnelTest: s.testsTunnel(), Responded: s.blocked.responses > 0}
	if s.inspected() {
		need.Wait = s.blocked.wait
		need.Extra = s.blocked.extra
	}
	if s.failures.last != nil {
		need.Wait = min(need.Wait, s.failures.wait)
	}
	return need
}

// attempt returns the limits of the try that begins now, without its route. The time for all tries counts from the first one that fails.
func (s *State) attempt(now time.Time) transport.Attempt {
	f, first := &s.failures, s.failures.counted() == 0
	if first {
		f.deadline = now.Add(connectTimeouts * s.DialTimeout)
	}
	return transport.Attempt{ConnectTimeout: min(max(f.deadline.Sub(now), s.DialTimeout/3), s.DialTimeout), Reuse: !f.stale, Spare: first}
}

// checksSilence reports whether silence is looked into, which is only worth it if the request could be sent again.
func (s *State) checksSilence(maxTries int) bool {
	return s.inspected() && s.mayRepeat(maxTries) && !s.slow
}

// mayAskPeer reports whether a plain request may try a second exit after a proxy's error page with that status. The client gets the
// next error page as it is.
func (s *State) mayAskPeer(status int) bool {
	return s.Binding == Unbound && s.Repeat == Always && s.failures.exits == 0 && status != http.StatusGatewayTimeout
}

// mayRepeat reports whether a response may be kept from the client.
func (s *State) mayRepeat(maxTries int) bool {
	return s.Repeat == Always && !s.BestEffort && s.phase != lastResort && maxTries > 1
}

// withheld notes that a response was kept from the client, and whether all of it is in memory.
func (s *State) withheld(whole bool) {
	s.phase = owingResponse
	if whole {
		s.phase = trying
		s.kept = true
	}
}

// Event is what has come of a try, or of waiting.
type Event struct {
	Kind Kind
	// The remaining fields are unset for Opened and Normal, and all but Now, ClientLeft and Refusal for NoExit.
	Now        time.Time
	ClientLeft bool
	// MaxTries is that of the try's Site, and StatesMaxTries says that the user has chosen it.
	MaxTries       int
	StatesMaxTries bool
	Tier           policy.Tier
	Rank           exits.Rank
	// Listed says that the proxy is an entry of a list, and Rotating that it has many exits.
	Listed, Rotating bool

	// Refusal is set for NoExit.
	Refusal *message.Failure
	// Fault is set for Failed and BrokenOff. Cut says that the gateway has ended the try, and Aborted is as in message.Client.
	Fault   transport.Fault
	Cut     bool
	Aborted *message.Failure
	// Ordinary says that the fault is put down to chance, because such proxies fail that often.
	Ordinary bool
	// MadeRoom is as in transport.Attempt.
	MadeRoom bool
	// Sign is set for Rejected, and for a failure of an inspected request that the site may have caused.
	Sign site.Sign
	// RetryAfter is set for Rejected.
	RetryAfter time.Duration
	// Judgement is set for Judged. Its verdict is blocks.Undecided if there was none in time.
	blocks.Judgement
	// Took is set for Judged. It is how long the try and its verdict have taken.
	Took time.Duration
}

// restOf returns what is left of a pause between two tries. Through a slow proxy, the site has had much of it already.
func (e *Event) restOf(pause time.Duration) time.Duration { return max(pause-e.Took, 0) }

// Kind is the kind of an Event.
type Kind uint8

// The kinds.
const (
	// NoExit means that there was no try.
	NoExit Kind = iota
	// Failed is a try without a response, and BrokenOff one whose response has ended too early.
	Failed
	BrokenOff
	// Opened is a tunnel, and Normal any response that no further try could improve.
	Opened
	Normal
	// Rejected is a limit, a refusal or a server error. Judged follows once it is clear what that means, or why the site was unreachable.
	Rejected
	Judged
)

// Action is what follows an Event.
type Action struct {
	Step Step
	// NotBefore is when a Retry may begin, or zero. Response is what the client gets for Fail.
	NotBefore time.Time
	Response  *message.Failure
	// MoveUp keeps further tries above the tier of this one.
	MoveUp bool
	// MoveDown undoes MoveUp, and keeps further tries out of the higher tiers.
	MoveDown bool
	// SameExits lets the exits that have failed be tried again.
	SameExits bool
	// PassExit keeps further tries from the exit of this one, although no verdict is asked for.
	PassExit bool
	// AwaitFirstPage lets the other tries at the host end first.
	AwaitFirstPage bool
	// Suspect, unless it is nil, asks what the try means for its exit.
	Suspect *blocks.Rejection
	// Cause and Blame explain a try that has failed.
	Cause *message.Failure
	Blame exits.Blame
}

// Step is what the loop does next.
type Step uint8

// The steps.
const (
	// Fail gives the client Action.Response, Relay the response of this try, and Replay the one that was withheld.
	Fail Step = iota
	Relay
	Replay
	Retry
	// LastResort is Retry through an exit of any standing.
	LastResort
	AwaitVerdict
)
