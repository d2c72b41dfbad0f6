package exits

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// Refusal says why a request gets no exit.
type Refusal struct {
	Reason Reason
	// RetryAfter is set for RateLimited and SiteDown, Budget for OverBudget, and Detail for AccountExhausted.
	RetryAfter time.Duration
	Budget     accounting.BudgetStatus
	Detail     string
	// CrawlDelay is set if that is the cause of RateLimited.
	CrawlDelay time.Duration
}

// Reason is the kind of a Refusal.
type Reason uint8

// The reasons.
const (
	// NothingFree means that every matching proxy is at capacity, in cooldown or unavailable.
	NothingFree Reason = iota
	NothingMatches
	// NotReady means that the operator is needed and away.
	NotReady
	InvalidCredentials
	// TooManySessions is about the gateway's limit, and TooManyLeases about the operator's.
	TooManySessions
	TooManyLeases
	SessionMismatch
	SessionLost
	PinUnknown
	PinUnavailable
	AboveMaxTier
	// Barred means that the exit of the session is in a namespace of Query.Barred.
	Barred
	RateLimited
	// SiteDown means that the site has failed through every exit for longer than the request may wait.
	SiteDown
	OverBudget
	// AccountExhausted means that the vendors of all matching proxies have said so.
	AccountExhausted
	// HostNotAllowed means that the hosts of the principal have changed while the request waited.
	HostNotAllowed
)

func because(r Reason) *Refusal { return &Refusal{Reason: r} }

func rateLimited(after time.Duration) *Refusal {
	return &Refusal{Reason: RateLimited, RetryAfter: after}
}

func overBudget(a *accounting.BudgetAccount, now time.Time) *Refusal {
	return &Refusal{Reason: OverBudget, Budget: a.Status(now)}
}

// operatorReasons gives NothingFree for a refusal that only a newer operator has.
var operatorReasons = map[gatewayapi.Refusal]Reason{
	gatewayapi.SessionMismatch: SessionMismatch,
	gatewayapi.SessionLost:     SessionLost,
	gatewayapi.Overloaded:      TooManyLeases,
}
