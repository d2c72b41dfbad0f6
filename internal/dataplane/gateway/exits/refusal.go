package exits

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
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

// costBars says which of the available proxies of a request are out of its reach because of what they cost.
type costBars struct {
	// budget keeps the request from one of them, unless it is nil. tier says that its Site does.
	budget *accounting.BudgetAccount
	tier   bool
	// others says that neither applies to some proxy.
	others bool
}

func (r *request) costBars(now time.Time) (b costBars) {
	for k := range r.m.view.kinds(r.client) {
		switch closed := k.coverage.Closed(r.client.Principal, now); {
		case !k.available || k.tier < r.floor || slices.Contains(r.query.Barred, k.namespace):
		case !r.mayUseTier(k.namespace, k.tier):
			b.tier = true
		case closed != nil:
			b.budget = cmp.Or(b.budget, closed)
		default:
			b.others = true
		}
	}
	return b
}

// unpaid rejects a request that needs a spent Budget, and lets it wait for one that only lacks an allowance.
func (c *chooser) unpaid(a *accounting.BudgetAccount) choice {
	switch refusal := overBudget(a, c.now); {
	case refusal.Budget.State == budget.Spent:
		return rejectWith(refusal)
	case !refusal.Budget.Reported:
		return waitFor(c.v.changed, callTimeout, refusal)
	default:
		return waitFor(c.v.changed, 0, refusal)
	}
}

// nothingMatches says what a request does for which the operator has no proxy, not even a busy one.
func (c *chooser) nothingMatches(call *leaseCall) choice {
	switch b := c.r.costBars(c.now); {
	case b.budget != nil:
		return c.unpaid(b.budget)
	case call.budgeted && b.others: // the Budget has refilled meanwhile
		return waitFor(call.changed, 0, because(NothingFree))
	case b.tier:
		return rejectWith(because(AboveMaxTier))
	}
	return rejectWith(because(NothingMatches))
}

// alone says what a request does that has found no proxy while the operator is away. It waits at most for changed.
func (c *chooser) alone(changed <-chan struct{}) choice {
	if b := c.r.costBars(c.now); b.budget != nil && !b.others {
		return c.unpaid(b.budget)
	}
	return waitFor(changed, 0, because(NotReady))
}

// explainShortage says why no proxy is free. It names a Budget that keeps the request from one, or the vendor's reason if all are exhausted.
func (s *Search) explainShortage() *Refusal {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	now := s.m.o.Clock.Now()
	if b := s.costBars(now); b.budget != nil {
		return overBudget(b.budget, now)
	}
	for k := range s.m.view.kinds(s.client) {
		if !k.exhausted {
			return because(NothingFree)
		}
	}
	for p := range s.m.view.classOf(s.client).exhausted {
		if s.client.wants(p) {
			return &Refusal{Reason: AccountExhausted, Detail: p.spec.Name + ": " + p.spec.Exhausted}
		}
	}
	return because(NothingFree)
}
