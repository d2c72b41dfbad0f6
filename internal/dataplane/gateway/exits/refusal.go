package exits

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

// Refusal says why a request gets no exit.
type Refusal struct {
	Reason Reason
	// RetryAfter is set for a pause, an outage and a rate limit.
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

func because(r Reason) *Refusal { return &Refusal{Reason: r} }

// operatorReasons maps the operator's refusals to reasons.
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
	status, deadline := a.Status(c.now), c.deadline
	if !status.Reported {
		deadline = deadline.Add(callTimeout)
	}
	return c.await(hold{Reason: OverBudget, Budget: status, deadline: deadline, neverWaits: status.State == budget.Spent})
}

// nothingMatches decides what a request does if the operator has no proxy for it, not even a busy proxy.
func (c *chooser) nothingMatches(call *leaseCall, countryHint string) choice {
	switch b := c.costBars(); {
	case b.budget != nil:
		return c.awaitBudget(b.budget)
	case call.budgeted && b.others: // the Budget has refilled meanwhile
		return c.waitFor(call.changed, NothingFree)
	case b.perRequest:
		return refuse(PricedPerRequest)
	case b.tier:
		return refuse(AboveMaxTier)
	case b.unavailable != nil:
		return c.awaitBudget(b.unavailable)
	}
	return choice{action: reject, refusal: &Refusal{Reason: NothingMatches, Detail: countryHint}}
}

// withoutOperator decides what a request does if it has found no proxy and the operator cannot be
// reached. The request chooses again when changed is closed.
func (c *chooser) withoutOperator(changed <-chan struct{}) choice {
	if b := c.costBars(); b.budget != nil && !b.others {
		return c.awaitBudget(b.budget)
	}
	return c.waitFor(changed, NotReady)
}

// explainShortage returns the deeper cause of a shortage of exits, or nil. That is a Budget which
// keeps the request from a proxy, or else the vendor's reason if the accounts of all proxies are
// exhausted.
func (c *candidates) explainShortage() *Refusal {
	switch b := c.costBars(); {
	case b.budget != nil:
		return &Refusal{Reason: OverBudget, Budget: b.budget.Status(c.now)}
	case b.unavailable != nil && !b.others && b.unavailable.Status(c.now).State == budget.Spent:
		return &Refusal{Reason: OverBudget, Budget: b.unavailable.Status(c.now)}
	}

	for k := range c.m.view.Kinds(c.client) {
		if !k.Exhausted {
			return nil
		}
	}

	for p := range c.m.view.ClassOf(c.client).Exhausted() {
		if c.client.Wants(p) {
			return &Refusal{Reason: AccountExhausted, Detail: p.Spec.Name + ": " + p.Spec.Exhausted}
		}
	}
	return nil
}
