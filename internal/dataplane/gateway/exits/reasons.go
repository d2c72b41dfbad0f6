package exits

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"

// Reason says why a request waits for an exit, or gets none. Its value is the name that users see,
// and hack/reference publishes the comments below.
type Reason string

// For these reasons a request can wait. It fails if they outlast its wait.
const (
	// NothingFree means that every matching proxy is at capacity, in cooldown or unavailable, or has
	// failed this request.
	NothingFree Reason = "Exit/none-is-free"
	// LeasePending means that the request or its session has asked the operator for a lease, which
	// takes longer while all capped proxies are busy.
	LeasePending Reason = "Exit/lease-is-pending"
	// Checking means that a control request is testing an exit that the request could use.
	Checking Reason = "Exit/is-being-checked"
	// AllBlocked means that the site refuses all the exits that the request could use.
	AllBlocked Reason = "Exit/all-are-refused"
	// Paused means that the request's exits are paused for its site.
	Paused Reason = "Exit/is-paused"
	// SiteDown means that the site fails through every exit.
	SiteDown Reason = "Exit/site-is-down"
	// RateLimited means that the request is queued for a stated or learned rate, or for a Crawl-delay.
	RateLimited Reason = "Exit/site-is-paced"
	// LoginLimited means that the site limits the request's cookies or credentials, through any exit.
	LoginLimited Reason = "Exit/login-is-limited"
	// VendorLimited means that the proxy's vendor has applied a rate limit of its own.
	VendorLimited Reason = "Exit/vendor-is-limited"
	// NoPageYet means that a host of a broad crawl has served no page, and has other tries under way.
	NoPageYet Reason = "Exit/host-has-not-served"
	// OverBudget means that a Budget is spent, or the gateway has no allowance from it yet.
	OverBudget Reason = "Exit/over-budget"
	// NotReady means that the request needs the operator, which cannot be reached.
	NotReady Reason = "Exit/operator-is-unreachable"
)

// For these reasons a request gets no exit, and does not wait.
const (
	// NothingMatches means that no proxy matches the selector.
	NothingMatches Reason = "Exit/none-matches"
	// InvalidCredentials means that the principal's token is not valid any more.
	InvalidCredentials Reason = "Exit/credentials-are-invalid"
	// HostNotAllowed means that the principal's list of allowed hosts has changed while the request
	// waited, and now excludes its host.
	HostNotAllowed Reason = "Exit/host-is-not-allowed"
	// TooManySessions means that the principal has reached the gateway's limit on sessions.
	TooManySessions Reason = "Exit/too-many-sessions"
	// TooManyLeases means that the operator's limit on leases has been reached.
	TooManyLeases Reason = "Exit/too-many-leases"
	// SessionMismatch means that the session was started with another selector.
	SessionMismatch Reason = "Exit/session-has-other-selector"
	// SessionLost means that a strict session has lost its exit.
	SessionLost Reason = "Exit/session-is-lost"
	// PinUnknown means that the pinned proxy does not exist, or the client may not use it.
	PinUnknown Reason = "Exit/pin-is-unknown"
	// PinUnavailable means that the pinned proxy is not available.
	PinUnavailable Reason = "Exit/pin-is-unavailable"
	// AboveMaxTier means that every matching proxy is in a higher tier than the host's Site allows.
	AboveMaxTier Reason = "Exit/above-max-tier"
	// Barred means that a Site keeps the request from the namespace of its session's exit.
	Barred Reason = "Exit/namespace-is-barred"
	// AccountExhausted means that the vendors of all matching proxies have reported that their
	// accounts are exhausted.
	AccountExhausted Reason = "Exit/account-is-exhausted"
	// PricedPerRequest means that the request may not use its only proxies, because they have a
	// price per request.
	PricedPerRequest Reason = "Exit/priced-per-request"
)

// waits has a row for each Reason for which a request can wait.
var waits = map[Reason]struct {
	// cause is what the list of waiting requests shows.
	cause gatewayapi.WaitCause
	// isImminent says that the result is on its way, so the request waits up to callTimeout longer.
	isImminent bool
	// isShortage says that a Budget or an exhausted account can be the deeper cause.
	isShortage bool
}{
	NothingFree:   {cause: gatewayapi.ForExit, isShortage: true},
	LeasePending:  {cause: gatewayapi.ForExit, isShortage: true, isImminent: true},
	Checking:      {cause: gatewayapi.ForPause, isShortage: true, isImminent: true},
	AllBlocked:    {cause: gatewayapi.ForExit, isShortage: true},
	Paused:        {cause: gatewayapi.ForPause},
	SiteDown:      {cause: gatewayapi.ForPause},
	RateLimited:   {cause: gatewayapi.ForPause},
	LoginLimited:  {cause: gatewayapi.ForPause},
	VendorLimited: {cause: gatewayapi.ForPause},
	NoPageYet:     {cause: gatewayapi.ForPause},
	OverBudget:    {cause: gatewayapi.ForBudget},
	NotReady:      {cause: gatewayapi.ForOperator},
}
