package cloudvm

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const routineCheck provider.Routine = "check"

// routineShares is the fraction of a provider's request rate that each kind of periodic work may
// use, however short its interval is. The rest is always left for creations, polls, deletions and
// preflight checks.
var routineShares = map[provider.Routine]float64{
	provider.RoutineDrift: 0.5,
	provider.RoutineSweep: 0.1,
	routineCheck:          0.1,
}

const (
	// routineBurst is the fraction of the token bucket that each kind of periodic work may use in a
	// burst. All kinds together use less than half of the bucket, which is the point at which polls
	// are postponed.
	routineBurst = 0.1
	// idleAfter is how long after its last periodic work a provider still counts as a user of its
	// cloud account.
	idleAfter = 10 * time.Minute
)

// accounts tracks which providers use the same cloud account. These providers split routineShares
// between them, because the cloud has one rate limit for the account. The zero value is ready to
// use, and it is safe for concurrent use.
type accounts struct {
	mu       sync.Mutex
	lastUsed map[accountUser]time.Time
}

type accountUser struct{ target, name string }

// use records that a provider is active, and returns the number of active providers that use the
// same cloud account.
func (a *accounts) use(user accountUser, now time.Time) (users int) {
	a.mu.Lock()
	defer a.mu.Unlock()

	if a.lastUsed == nil {
		a.lastUsed = map[accountUser]time.Time{}
	}
	a.lastUsed[user] = now
	maps.DeleteFunc(a.lastUsed, func(_ accountUser, at time.Time) bool { return now.Sub(at) > idleAfter })

	for other := range a.lastUsed {
		if other.target == user.target {
			users++
		}
	}
	return users
}

// rations limits the periodic work of one provider to its shares of the request rate. Like the rate
// limiter, it runs on real time.
type rations struct {
	limiter  *rate.Limiter
	accounts *accounts
	user     accountUser

	mu sync.Mutex
	// paidAt is, for each kind of work, the time at which its share of the request rate will have
	// covered the requests sent so far.
	paidAt map[provider.Routine]time.Time
}

type chargeKey struct{}

// admit returns a context whose requests count against the share of kind, and how long the work
// should wait before it starts. Work is admitted as a whole, so a list with many pages is never cut
// short. Such a list delays the next list for longer instead.
func (r *rations) admit(ctx context.Context, kind provider.Routine) (_ context.Context, wait time.Duration) {
	share, routine := routineShares[kind]
	if !routine || r.limiter.Limit() == rate.Inf {
		return ctx, 0
	}

	now := time.Now()
	perRequest := float64(time.Second) / (share * float64(r.limiter.Limit()))
	lead := time.Duration(perRequest * routineBurst * float64(r.limiter.Burst()))
	cost := time.Duration(perRequest * float64(r.accounts.use(r.user, now)))
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.paidAt[kind].Before(now) {
		r.paidAt[kind] = now
	}
	return context.WithValue(ctx, chargeKey{}, func() { r.charge(kind, cost) }), r.paidAt[kind].Sub(now) - lead
}

func (r *rations) charge(kind provider.Routine, cost time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.paidAt[kind] = r.paidAt[kind].Add(cost)
}

// postponed returns the error for a call that sent no request in order to stay within the rate limit.
func postponed(wait time.Duration) error {
	return Classified(provider.ErrTransient, errors.New("waiting for the provider's share of the cloud's rate limit")).
		WithReason(provider.ReasonBusy).WithRetryAfter(max(wait, time.Second))
}
