package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// Outcome is what has come of a try, or of waiting.
type Outcome struct {
	Kind Kind
	// The remaining fields are unset for Opened and Normal, and all but Now, ClientLeft and Refusal for NoExit.
	Now        time.Time
	ClientLeft bool
	// MaxTries is that of the try's Site.
	MaxTries int
	Tier     policy.Tier
	Rank     exits.Rank
	// Listed says that the proxy is an entry of a list.
	Listed bool

	// Refusal is set for NoExit.
	Refusal *message.Failure
	// Fault is set for Failed and BrokenOff. Cut says that the gateway has ended the try, and Aborted is as in message.Client.
	Fault   transport.Fault
	Cut     bool
	Aborted *message.Failure
	// Sign is set for Rejected, and for a failure of an inspected request that the site may have caused.
	Sign site.Sign
	// RetryAfter is set for Rejected.
	RetryAfter time.Duration
	// Judgement is set for Judged. Its verdict is blocks.Undecided if there was none in time.
	blocks.Judgement
}

// Kind is the kind of an Outcome.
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

// Action is what follows an Outcome.
type Action struct {
	Step Step
	// NotBefore is when a Retry may begin, or zero. Response is what the client gets for Fail.
	NotBefore time.Time
	Response  *message.Failure
	// MoveUp keeps further tries above the tier of this one.
	MoveUp bool
	// SameExits lets the exits that have failed be tried again.
	SameExits bool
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
