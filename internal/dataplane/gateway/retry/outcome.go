package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// Outcome is what has come of a try, or of waiting.
type Outcome struct {
	Kind Kind
	// The remaining fields are unset for Opened and Normal, and all but ClientLeft and Refusal for NoExit.
	Now        time.Time
	ClientLeft bool
	// MaxTries is that of the try's Site.
	MaxTries int
	Tier     policy.Tier
	Rank     exits.Rank

	// Refusal is set for NoExit.
	Refusal *message.Failure
	// Fault is set for Failed and BrokenOff. Cut says that the gateway has ended the try, and Aborted is as in message.Client.
	Fault   transport.Fault
	Cut     bool
	Aborted *message.Failure
	// Informed is set for Limited and Blocked as in message.Response, and Limit and RetryAfter for Limited.
	Informed   bool
	Limit      exits.Limit
	RetryAfter time.Duration
	// Verdict is set for Judged. It is blocks.Undecided if there was none in time.
	Verdict blocks.Verdict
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
	// Opened is a tunnel, and Normal any response that is not blocked.
	Opened
	Normal
	Limited
	// Blocked is a response that may mean a ban. Judged follows once it is clear what it means.
	Blocked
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
	// VerifyLimit asks for a control request that shows whether a rate limit is only for the URL.
	VerifyLimit bool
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
