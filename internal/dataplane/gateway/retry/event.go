package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Event is the outcome of a try, or of waiting for an exit or a verdict. It is the input of Decide.
type Event struct {
	Kind       Kind
	Now        time.Time
	ClientLeft bool

	// Refusal and Advice are set for NoExit. With exits.HigherTier, Tier is set too.
	Refusal *message.Failure
	Advice  exits.Advice

	// The fields from here on describe the try. They are set for the kinds Failed, BrokenOff,
	// Rejected and Judged. For the kind Opened, only Try and Findings are set.
	Try *exits.Try
	exits.Findings
	// MaxTries is the maxTries of the try's Site, and StatesMaxTries says that the user has chosen it.
	MaxTries       int
	StatesMaxTries bool
	Tier           policy.Tier
	// Listed says that the proxy is an entry of a list, Rotating that it has many exits, and IPv6
	// that its exit has such an address.
	Listed, Rotating, IPv6 bool
	// MayReturn says that the URL may be signed for the address of another exit, to which the
	// request could return: the exit that last served the client's connection, if that exit costs
	// no more.
	MayReturn bool
	// PerRequest says that the proxy has a price per request, and Paid that the try has got as far
	// as reserving it.
	PerRequest, Paid bool
	// MadeRoom says that unused connections were closed because the proxy may have refused the try
	// for lack of room, as in transport.Attempt.
	MadeRoom bool

	// Fault is set for Failed and BrokenOff. Cut says that the gateway has ended the try, and
	// Aborted is as in message.Client.
	Fault   transport.Fault
	Cut     bool
	Aborted *message.Failure
	// Sign says in which way the site has rejected the try. It is set for the kind Rejected, and
	// for Failed if the request is inspected and the site may have caused the failure.
	Sign site.Sign
	// NeedsProbe says that only a health probe of the proxy can tell whether the cause of the
	// failure is the proxy, or a host that has never worked.
	NeedsProbe bool
	// RetryAfter and MayBeErrorPage are set for Rejected. The second says that the response may be
	// the proxy's own.
	RetryAfter     time.Duration
	MayBeErrorPage bool
	// Explanation holds the verdict on a rejected try, and is set for the kind Judged. The verdict
	// is blocks.Undecided if none was reached in time.
	exits.Explanation
	// Took is set for Judged. It is how long the try and its verdict have taken.
	Took time.Duration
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

// The kinds.
const (
	// NoExit means that the request has got no exit, so that there was no try.
	NoExit Kind = iota
	// Failed is a try without a response, and BrokenOff is a try whose response has ended too early.
	Failed
	BrokenOff
	// Opened is a tunnel, and Normal is any response that no further try could improve.
	Opened
	Normal
	// Rejected is a limit, a refusal or a server error. Judged follows once it is clear what that
	// means, or why the site was unreachable.
	Rejected
	Judged
	// HostServes and HostStillFails end the step AwaitFirstPage.
	HostServes
	HostStillFails
)

// Action is what the retry loop does after an Event. It is the result of Decide.
type Action struct {
	Step Step
	// NotBefore is when a Retry may begin, or zero. Response is what the client gets for Fail.
	NotBefore time.Time
	Response  *message.Failure
	// Suspect, Blame and PassExit are the exits.Conclusion of the try. Cause explains a try that
	// has failed.
	Suspect  *exits.Suspect
	Blame    exits.Blame
	PassExit bool
	Cause    *message.Failure

	// next changes the set of exits that the next try may use. It is applied to the request's
	// history after the current try has been added to that history.
	next nextExits
}

// Step is what the retry loop does next.
type Step uint8

// The steps.
const (
	// Fail gives the client Action.Response, Relay gives it the response of this try, and Replay
	// gives it the response that was withheld.
	Fail Step = iota
	Relay
	Replay
	Retry
	// LastResort is one final retry after the other rules have given the request up.
	LastResort
	// ChooseAgain looks for an exit again at once, because the request's requirements for an exit
	// (its Need) have changed.
	ChooseAgain
	AwaitVerdict
	// AwaitFirstPage waits for other requests' tries at the same host to end before the request is
	// retried.
	AwaitFirstPage
)

func (s Step) sendsAgain() bool { return s == Retry || s == LastResort || s == AwaitFirstPage }

// nextExits says how an Action changes the exits from which the next try may choose.
type nextExits uint8

const (
	// anyExit leaves the set of usable exits unchanged.
	anyExit nextExits = iota
	// sameExits readmits the proxies that have failed, and passedExits readmits the proxies that
	// have refused the request.
	sameExits
	passedExits
	// allExits allows the proxies that have failed the request and the proxies that have refused it
	// again, and also the lower tiers.
	allExits
	// higherTier leaves the tier of the try, and lowerTier undoes that for good.
	higherTier
	lowerTier
)
