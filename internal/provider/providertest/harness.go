package providertest

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Harness builds a fresh test environment for each rule. It must release what it starts with t.Cleanup.
type Harness func(t T) *Env

// Env gives the conformance suite control over a provider's backend. The first group of fields is
// required. The other fields are optional: a rule that needs a nil field is skipped with a message.
// Hooks that inject a failure return a function that undoes it, and may be called once per rule.
type Env struct {
	// Provider constructs a provider with the given name on the backend, as a newly started
	// operator would. Calling it again simulates a restart or, with another owner, a second
	// installation on the same backend.
	Provider func(name string, owner provider.Owner) provider.Provider
	// Owner is the installation that the provider under test belongs to.
	Owner provider.Owner
	// Request returns a valid request with a UID that was never used before. All requests of a rule
	// are in one scope (zone, host, namespace). The suite puts fake secrets into CloudInit and
	// Credentials, unless NoCloudInit or NoCredentials is set.
	Request func() provider.CreateRequest
	// Invalid are requests that can never be satisfied.
	Invalid []Invalid
	// ForeignIDs are well-formed IDs outside the provider's scope. MalformedIDs are strings that
	// are not valid IDs. The suite adds some malformed IDs of its own.
	ForeignIDs, MalformedIDs []string
	// Window must equal the window that the provider uses, including its Visibility and its clock.
	Window provider.Window
	// Wait lets a little time pass for the backend, and on Window.Clock if that is a fake; the
	// suite calls it between polls, at most Polls times (default 600) for one expectation.
	Wait  func(ctx context.Context) error
	Polls int
	// Steady is for how many further consecutive polls an instance must be Running before a rule
	// relies on it. Set it for a backend that can report Running and then revert. The default is 0.
	Steady int
	// Leftovers detects leaks by inspecting the backend directly, not through the provider. It
	// returns one line, beginning with the ID, for each existing resource that Create made or the
	// harness placed.
	Leftovers func(ctx context.Context) ([]string, error)

	// Limit is the timeout, in real time, for a call that has nothing to wait for. The default is 10 s.
	Limit time.Duration
	// Many is the number of instances that makes ListByTag read more than one page. The default is 3.
	Many int
	// NoCloudInit and NoCredentials mean that the provider rejects requests with cloud-init or with
	// credentials, respectively.
	NoCloudInit, NoCredentials bool

	// Advance moves Window.Clock forward by d.
	Advance func(d time.Duration)
	// HoldBoot keeps new instances from becoming Running until released.
	HoldBoot func() (release func())
	// HoldCreate pauses the next Create after it has begun and before its last call of
	// Window.CheckSend. reached is closed when the Create pauses.
	HoldCreate func() (reached <-chan struct{}, release func())
	// HoldGet pauses the next Get right before it reads the instance.
	HoldGet func() (reached <-chan struct{}, release func())
	// HoldSend pauses the next Create after it has checked for an existing instance and before the
	// backend acts on the request.
	HoldSend func() (reached <-chan struct{}, release func())
	// HoldDelete pauses the next Delete after it has found its instance and before the backend
	// removes anything.
	HoldDelete func() (reached <-chan struct{}, release func())
	// LoseAnswer makes the next creation take effect although its caller gets an error.
	LoseAnswer func()
	// ArriveLate makes the next creation reach the backend only after d, and its caller get an error.
	ArriveLate func(d time.Duration)
	// ShowLate makes the next creation visible only d after its acceptance.
	ShowLate func(d time.Duration)
	// FailLate makes the next creation fail after it was accepted, with an error of that class. If
	// leave is set, resources remain.
	FailLate func(class error, leave bool)
	// Place creates a resource with that ID directly on the backend, without this operator's
	// ownership labels. untouched reports whether the resource still exists unchanged.
	Place func(id string) (untouched func() bool)
	// Stop shuts the instance off, and Terminate ends it permanently. Confuse puts it into a state
	// that the provider does not know. Vanish removes it with all of its resources. LoseMain
	// removes its main resource and leaves another, such as a disk.
	Stop, Terminate, Confuse, Vanish, LoseMain func(id string)
	// BreakScope makes the scope in which id lies unreadable.
	BreakScope func(id string) (restore func())
	// ExhaustQuota uses up the backend's quota, so that no further instance can be created.
	ExhaustQuota func() (restore func())
	// Throttle makes the backend reject the next call of each kind with a retry delay of d.
	Throttle func(d time.Duration) (restore func())
	// Deny makes the backend reject the operator's own credentials.
	Deny func() (restore func())
	// CredentialRevision returns the revision of the credentials that the instance accepts.
	// Required of a provider.CredentialUpdater.
	CredentialRevision func(id string) string
}

// Invalid is a request that can never be satisfied, with the field and value that the error message
// must name.
type Invalid struct {
	Request provider.CreateRequest
	// Field and Value are spelled as in the error message, for example "placement.zone" and "nowhere".
	Field, Value string
}
