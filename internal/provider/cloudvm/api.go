package cloudvm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

// Settings let tests run a provider without sockets and without waiting. The operator leaves the
// exported fields unset.
type Settings struct {
	// Transport replaces the network.
	Transport http.RoundTripper
	// Unthrottled turns the rate limiters off, which run on real time.
	Unthrottled bool

	// accounts is shared by the providers of one Factory.
	accounts *accounts
}

// Budget is a token bucket for requests.
type Budget struct {
	Burst     int
	PerSecond float64
}

// Limiter returns a full bucket of that size.
func (s Settings) Limiter(b Budget) *rate.Limiter {
	if s.Unthrottled {
		return rate.NewLimiter(rate.Inf, 0)
	}
	return rate.NewLimiter(rate.Limit(b.PerSecond), b.Burst)
}

// Account is the cloud-specific part of an API: it loads and verifies credentials, and interprets
// the errors of the SDK.
type Account interface {
	// Credentials returns the current credentials. It is called for every request.
	Credentials(ctx context.Context) (Credentials, error)
	// Verify asks the cloud, through API.Do, whether the credentials belong to the configured
	// account, and returns WrongAccount if they do not. In another account, all lists would be
	// empty, and the instances would appear to be gone.
	Verify(ctx context.Context) error
	// Explain returns the code and message in an error of the SDK. class is nil if the HTTP status
	// should decide it.
	Explain(err error) (code, message string, class error)
}

// API sends the requests of one provider. For every request, it supplies verified credentials,
// applies the rate limit, records a span, writes a log line and classifies the error.
type API struct {
	// Client is the HTTP client for the SDK. It works only inside Do.
	Client *http.Client

	account  Account
	limiter  *rate.Limiter
	accounts *accounts
	verified atomic.Pointer[Credentials]
	// cutOff is set if the last request was denied or got no response.
	cutOff atomic.Bool
}

// NewAPI returns an API whose request rate is limited to budget. It does not connect.
func NewAPI(s Settings, account Account, budget Budget) *API {
	return &API{Client: newClient(s.Transport), account: account, limiter: s.Limiter(budget), accounts: s.accounts}
}

// Request describes one request to the cloud.
type Request struct {
	// Name begins error messages, for example "list servers".
	Name string
	// Write is set for a request that changes something. Its rejection concerns one Proxy, not the
	// whole provider.
	Write bool
	// Limiter, if set, replaces the API's rate limiter, for a request that the cloud limits separately.
	Limiter *rate.Limiter
}

// Do runs send, which must make exactly one request with the context that it gets. Do waits for the
// rate limiter, at most until ctx ends. Its errors are of the kind that a Driver returns.
func (a *API) Do(ctx context.Context, r Request, send func(context.Context) error) error {
	if r.Write && ctx.Value(readOnlyKey{}) != nil {
		return &withheldError{r.Name}
	}

	ctx, err := a.authenticate(ctx)
	if err != nil {
		if errors.Is(provider.Class(err), provider.ErrDenied) {
			a.cutOff.Store(true)
		}
		return err
	}

	if r.Limiter == nil {
		r.Limiter = a.limiter
	}
	if err := r.Limiter.Wait(ctx); err != nil {
		if ctx.Err() == nil {
			err = errors.New("the request was not sent, because the provider has used up its share of the cloud's rate limit")
		}
		return Classified(provider.ErrTransient, fmt.Errorf("%s: %w", r.Name, err))
	}

	if charge, routine := ctx.Value(chargeKey{}).(func()); routine {
		charge()
	}
	x := &exchange{}
	if err := send(context.WithValue(ctx, exchangeKey{}, x)); err != nil {
		e := a.classify(ctx, r, x, err)
		a.cutOff.Store(x.unanswered || errors.Is(e.Class, provider.ErrDenied))
		calllog.Logger(ctx).V(1).Info("API call failed", "request", r.Name, "class",
			provider.ClassName(e), "error", provider.Cause(e))
		return e
	}

	a.cutOff.Store(false)
	calllog.Logger(ctx).V(2).Info("API call", "request", r.Name)
	return nil
}

// authenticate returns ctx with the current credentials, after verifying them if they have changed.
func (a *API) authenticate(ctx context.Context) (context.Context, error) {
	if CredentialsFrom(ctx) != (Credentials{}) {
		return ctx, nil // This request is part of Verify.
	}

	c, err := a.account.Credentials(ctx)
	if ctx.Err() != nil {
		return nil, Classified(provider.ErrTransient, ctx.Err())
	}
	if err != nil {
		return nil, Classified(provider.ErrDenied,
			errors.New(calllog.Redact(ctx, "loading the credentials: "+err.Error())))
	}

	ctx = calllog.Hiding(context.WithValue(ctx, credentialsKey{}, c),
		message.NewSecrets([]string{c.Secret, c.Token}, nil))
	if last := a.verified.Load(); last == nil || *last != c {
		if err := a.account.Verify(ctx); err != nil {
			return nil, err
		}
		a.verified.Store(&c)
	}
	return ctx, nil
}

// Spare reports whether more than half of the rate limiter's tokens are left. Polls and background
// work run only then, so that they cannot delay a creation, a deletion or a list.
func (a *API) Spare() bool { return a.shortfall() <= 0 }

func (a *API) shortfall() float64 {
	if a.limiter.Limit() == rate.Inf {
		return 0
	}
	return float64(a.limiter.Burst())/2 + 1 - a.limiter.Tokens()
}
