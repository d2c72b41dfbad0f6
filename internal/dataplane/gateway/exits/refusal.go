package exits

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
)

// Refusal says why a request gets no exit.
type Refusal struct {
	Reason Reason
	// RetryAfter is set for RateLimited, SiteDown and VendorLimited, Budget for OverBudget, and Detail
	// for AccountExhausted. NothingMatches has a Detail if the selector's country is the cause.
	RetryAfter time.Duration
	Budget     accounting.BudgetStatus
	Detail     string
	// CrawlDelay is set if that is the cause of RateLimited.
	CrawlDelay time.Duration
	// Advice says with which other Need the request could get an exit. Tier is set for HigherTier.
	Advice Advice
	Tier   policy.Tier
}

// Advice is what the request has found out while it has looked for an exit.
type Advice uint8

// The kinds of advice.
const (
	NoAdvice Advice = iota
	// LastResort means that the site refuses every exit for longer than the request may wait.
	LastResort
	// HigherTier means that the queue for Refusal.Tier is too long, and that a higher tier has an exit.
	HigherTier
	// WaitAfterAll means that an exit which the request has passed may be to blame, and not the
	// URL. The request has not waited.
	WaitAfterAll
)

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
	// PricedPerRequest means that the request may not use its only proxies, because they have a
	// price per request.
	PricedPerRequest
	// VendorLimited means that a vendor's own limit lasts for longer than the request may wait.
	VendorLimited
)

func because(r Reason) *Refusal { return &Refusal{Reason: r} }

func advising(a Advice) *Refusal { return &Refusal{Reason: NothingFree, Advice: a} }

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

// costBars says which of the available proxies of a request are out of its reach because of what
// they cost.
type costBars struct {
	// budget keeps the request from one of those proxies, unless it is nil. tier says that the
	// request's Site does so.
	budget *accounting.BudgetAccount
	tier   bool
	// unavailable is a Budget that is closed for a proxy which is not available. It pauses the
	// probes that could change that.
	unavailable *accounting.BudgetAccount
	// perRequest says that the price per request of a proxy does so.
	perRequest bool
	// others says that none of this applies to some proxy.
	others bool
}

func (c *candidates) costBars() (b costBars) {
	for k := range c.m.view.Kinds(c.client) {
		switch closed := k.Coverage.Closed(c.client.Principal, c.now); {
		case k.Tier < c.need.Tiers.Floor, slices.Contains(c.request.Barred, k.Namespace):
		case !k.Available:
			b.unavailable = cmp.Or(b.unavailable, closed)
		case !c.mayUseTier(k.Namespace, k.Tier):
			b.tier = true
		case isTooCostly(c, k):
			b.perRequest = true
		case closed != nil:
			b.budget = cmp.Or(b.budget, closed)
		default:
			b.others = true
		}
	}
	return b
}

// awaitBudget rejects a request that needs a spent Budget, and lets it wait for a Budget that only
// lacks an allowance.
func (c *chooser) awaitBudget(a *accounting.BudgetAccount) choice {
	switch refusal := overBudget(a, c.now); {
	case refusal.Budget.State == budget.Spent:
		return rejectWith(refusal)
	case !refusal.Budget.Reported:
		return c.awaitChange(callTimeout, refusal)
	default:
		return c.awaitChange(0, refusal)
	}
}

// nothingMatches says what a request does for which the operator has no proxy, not even a busy one.
func (c *chooser) nothingMatches(call *leaseCall, countryHint string) choice {
	switch b := c.costBars(); {
	case b.budget != nil:
		return c.awaitBudget(b.budget)
	case call.budgeted && b.others: // the Budget has refilled meanwhile
		return waitFor(call.changed, 0, because(NothingFree))
	case b.perRequest:
		return rejectWith(because(PricedPerRequest))
	case b.tier:
		return rejectWith(because(AboveMaxTier))
	case b.unavailable != nil:
		return c.awaitBudget(b.unavailable)
	}
	return rejectWith(&Refusal{Reason: NothingMatches, Detail: countryHint})
}

// alone says what a request does that has found no proxy while the operator is away. It chooses
// again when changed is closed.
func (c *chooser) alone(changed <-chan struct{}) choice {
	if b := c.costBars(); b.budget != nil && !b.others {
		return c.awaitBudget(b.budget)
	}
	return waitFor(changed, 0, because(NotReady))
}

// explainShortage says why no proxy is free. It names a Budget that keeps the request from a proxy,
// or else the vendor's reason if the accounts of all proxies are exhausted.
func (s *Search) explainShortage() *Refusal {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()

	c := s.chooser.at(s.m.o.Clock.Now())
	switch b := c.costBars(); {
	case b.budget != nil:
		return overBudget(b.budget, c.now)
	case b.unavailable != nil && !b.others && b.unavailable.Status(c.now).State == budget.Spent:
		return overBudget(b.unavailable, c.now)
	}

	for k := range s.m.view.Kinds(c.client) {
		if !k.Exhausted {
			return because(NothingFree)
		}
	}

	for p := range s.m.view.ClassOf(c.client).Exhausted() {
		if c.client.Wants(p) {
			return &Refusal{Reason: AccountExhausted, Detail: p.Spec.Name + ": " + p.Spec.Exhausted}
		}
	}
	return because(NothingFree)
}
