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
	// RetryAfter is set for the reasons RateLimited, SiteDown and VendorLimited.
	RetryAfter time.Duration
	// Budget is set for the reason OverBudget.
	Budget accounting.BudgetStatus
	// Detail is set for the reason AccountExhausted, and for NothingMatches if the selector's
	// country is the cause.
	Detail string
	// CrawlDelay is set if the Crawl-delay of a robots.txt is the cause of RateLimited.
	CrawlDelay time.Duration
	// Advice says how the request could change its Need to get an exit.
	Advice Advice
	// Tier is the tier whose queue is too long. It is set for the advice HigherTier.
	Tier policy.Tier
}

// Advice tells the caller how a refused request could still get an exit, from what the search has
// found out.
type Advice uint8

// The values of Advice say how a refused request could still get an exit.
const (
	NoAdvice Advice = iota
	// LastResort means that the site refuses every exit for longer than the request may wait.
	LastResort
	// HigherTier means that the request would wait too long for an exit of Refusal.Tier, and that a
	// higher tier has an exit.
	HigherTier
	// WaitAfterAll means that the request has not waited for an exit but should, because an exit
	// that has refused it may be to blame, and not the URL.
	WaitAfterAll
)

// Reason is the kind of a Refusal.
type Reason uint8

// The values of Reason say why a request gets no exit.
const (
	// NothingFree means that every matching proxy is at capacity, in cooldown or unavailable.
	NothingFree Reason = iota
	NothingMatches
	// NotReady means that the request needs the operator, which cannot be reached.
	NotReady
	InvalidCredentials
	// TooManySessions means that the principal has reached the gateway's limit on sessions.
	TooManySessions
	// TooManyLeases means that the operator's limit on leases has been reached.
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
	// AccountExhausted means that the vendors of all matching proxies have reported that their
	// accounts are exhausted.
	AccountExhausted
	// HostNotAllowed means that the principal's list of allowed hosts has changed while the request
	// waited, and now excludes its host.
	HostNotAllowed
	// PricedPerRequest means that the request may not use its only proxies, because they have a
	// price per request.
	PricedPerRequest
	// VendorLimited means that a proxy vendor's own rate limit lasts for longer than the request
	// may wait.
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

// operatorReasons maps the operator's refusals to reasons. A refusal that only a newer operator
// knows maps to the zero value, NothingFree.
var operatorReasons = map[gatewayapi.Refusal]Reason{
	gatewayapi.SessionMismatch: SessionMismatch,
	gatewayapi.SessionLost:     SessionLost,
	gatewayapi.Overloaded:      TooManyLeases,
}

// costBars says which of the available proxies of a request are out of its reach because of what
// they cost.
type costBars struct {
	// budget is a Budget that keeps the request from an available proxy, or nil.
	budget *accounting.BudgetAccount
	// tier says that the request's Site keeps it from the tier of an available proxy.
	tier bool
	// unavailable is a Budget that allows no further spending and covers a proxy which is not
	// available, or nil. Such a Budget pauses the probes that could make the proxy available.
	unavailable *accounting.BudgetAccount
	// perRequest says that a price per request keeps the request from an available proxy.
	perRequest bool
	// others says that some available proxy is not excluded by a Budget, by its tier or by a price
	// per request.
	others bool
}

func (c *candidates) costBars() (b costBars) {
	for k := range c.m.view.Kinds(c.client) {
		switch closed := k.Coverage.Closed(c.client.Payer(), c.now); {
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

// awaitBudget rejects a request that needs a spent Budget, and lets the request wait if the Budget
// is not spent but only lacks an allowance from the operator.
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

// nothingMatches decides what a request does if the operator has no proxy for it, not even a busy proxy.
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

// withoutOperator decides what a request does if it has found no proxy and the operator cannot be
// reached. The request chooses again when changed is closed.
func (c *chooser) withoutOperator(changed <-chan struct{}) choice {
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
