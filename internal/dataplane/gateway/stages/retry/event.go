package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

// Event is the outcome of a try, or of waiting for an exit or a verdict. It is the input of Decide.
type Event struct {
	Kind       Kind
	Now        time.Time
	ClientLeft bool

	// Refusal is the error that says why the request has got no exit. It is set for the kind
	// NoExit.
	Refusal *message.Failure
	// Advice says how the request should look for an exit again. It is set for the kind NoExit. If
	// it is exits.HigherTier, Tier is set too.
	Advice exits.Advice

	// The fields from here on describe the try. They are set for the kinds Failed, BrokenOff,
	// Rejected and Judged.
	Try *exits.Try
	exits.Findings
	Tier policy.Tier
	// Listed says that the try's proxy is an entry of a proxy list.
	Listed bool
	// Rotating says that the try's proxy has many exits.
	Rotating bool
	// MayReturn says that the URL may be signed for the address of another exit, to which the
	// request could return: the exit that last served the client's connection, if that exit costs
	// no more.
	MayReturn bool
	// PerRequest says that the try's proxy has a price per request.
	PerRequest bool
	// Paid says that the try's proxy charges per request, and that the try has got as far as
	// reserving that price.
	Paid bool
	// MadeRoom says that unused connections were closed because the proxy may have refused the try
	// for lack of room, as in transport.Attempt.
	MadeRoom bool

	// Fault says how the try has failed. It is set for the kinds Failed and BrokenOff.
	Fault transport.Fault
	// Cut says that the gateway itself has ended the try.
	Cut bool
	// LostProxy says that the gateway has ended the try before its response, because its proxy
	// has failed its health probes or has accepted no new connection.
	LostProxy bool
	// Aborted is the response that the client gets because its front end has ended the request, or
	// nil, as in message.Client.
	Aborted *message.Failure
	// Sign says in which way the site has rejected the try. It is set for the kind Rejected, and
	// for Failed if the request is inspected and the site may have caused the failure.
	Sign site.Sign
	// NeedsProbe says that only a health probe of the proxy can tell whether the cause of the
	// failure is the proxy, or a host that has never worked.
	NeedsProbe bool
	// RetryAfter is how long the site has asked the client to wait. It is set for the kind
	// Rejected, and for Normal if the response says that a quota is used up.
	RetryAfter time.Duration
	// IsDoubted says that the response of the kind Rejected is only doubted (site.Doubt), and has no Sign.
	IsDoubted bool
	// MayBeErrorPage says that the response may be the proxy's own error page. It is set for the
	// kind Rejected.
	MayBeErrorPage bool
	// Explanation holds the verdict on a rejected try, and is set for the kind Judged. The verdict
	// is blocks.Undecided if none was reached in time.
	exits.Explanation
	// Took is how long the try and the verdict on its rejection have taken. It is set for the kinds
	// Rejected and Judged.
	Took time.Duration

	// diagnosis is set by Decide, for the kinds Failed and BrokenOff.
	diagnosis
}

// hasResponse reports whether the try is still open, with a response that the client can get.
func (e *Event) hasResponse() bool { return e.Kind == Opened || e.Kind == Normal || e.Kind == Rejected }

func (e *Event) isOverBudget() bool {
	return e.Kind == NoExit && e.Refusal.Code == failure.CodeBudgetExhausted
}

// wasInterrupted reports whether the gateway or the client has ended the try, so that its failure
// says nothing about the proxy or the site.
func (e *Event) wasInterrupted() bool { return e.Cut || e.Aborted != nil || e.ClientLeft }

// restOf returns what is left of a pause between two tries after subtracting the time that the last
// try and its verdict have taken. With a slow proxy, much of the pause has already passed from the
// site's point of view.
func (e *Event) restOf(pause time.Duration) time.Duration { return max(pause-e.Took, 0) }

// Kind is the kind of an Event.
type Kind uint8

// These are the kinds of Event, which say how a try or a wait has ended.
const (
	// NoExit means that the request has got no exit, so that there was no try.
	NoExit Kind = iota
	// Failed is a try that has got no response.
	Failed
	// BrokenOff is a try whose response has ended too early.
	BrokenOff
	// Opened is a try that has opened a tunnel.
	Opened
	// Normal is a try with any response that no further try could improve.
	Normal
	// Rejected is a try whose response is a rate limit, a refusal or a server error.
	Rejected
	// Judged is the event that follows a rejected or failed try once it is clear what the rejection
	// means, or why the site was unreachable.
	Judged
)

// Action is what the retry loop does after an Event. It is the result of Decide.
type Action struct {
	Step Step
	// Rule names the decision. It is empty for AwaitVerdict, which only puts the decision off.
	Rule Rule
	// NotBefore is the earliest time at which a Retry may begin, or zero.
	NotBefore time.Time
	// Response is the error that the client gets if Step is Fail.
	Response *message.Failure
	// Conclusion is what the try means for its exit.
	exits.Conclusion
	// Cause is the error that explains a failed try.
	Cause *message.Failure
}

// Step is what the retry loop does next.
type Step uint8

// These are the steps that the retry loop can take next.
const (
	// Fail gives the client the error in Action.Response.
	Fail Step = iota
	// Relay gives the client the response of the current try.
	Relay
	// Replay gives the client the response of an earlier try, which was held back in memory.
	Replay
	Retry
	AwaitVerdict
	// AwaitFirstPage waits for other requests' tries at the same host to end before the request is
	// retried.
	AwaitFirstPage
	// giveUp is what a rule asks for. Decide never returns it, because end turns it into another step.
	giveUp
)

func (s Step) endsRequest() bool { return s == Fail || s == Relay || s == Replay }

func (s Step) sendsAgain() bool { return s == Retry || s == AwaitFirstPage }
