package cloudvm

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/calllog"
)

// Inspector is implemented by a Cloud that adds its own checks to Preflight.
type Inspector interface {
	// Inspect adds findings to f, and changes nothing in the cloud. When it is called, the credentials
	// have been accepted, and the placement is valid or the zero value. A managed firewall has already
	// been checked, and FirewallID(ctx) returns its ID if it matches the configuration.
	Inspect(ctx context.Context, req provider.PreflightRequest, f *provider.Findings)
}

var _ provider.Preflighter = (*Provider)(nil)

// Preflight implements provider.Preflighter.
func (p *Provider) Preflight(ctx context.Context, req provider.PreflightRequest) (f provider.Findings) {
	ctx = calllog.Begin(ctx, p.driver.spec.Type, p.name, "preflight", "")
	if err := p.driver.spec.API.awaitSpare(ctx); err != nil {
		f.Error(provider.SubjectCredentials, err)
		return f
	}

	if err := p.driver.Probe(ctx); Response(err).Status == http.StatusForbidden {
		f.Error(provider.SubjectPermissions, err)
		return f
	} else if err != nil {
		f.Error(provider.SubjectCredentials, err)
		return f
	}

	f.Pass(provider.SubjectCredentials, "the cloud accepts them, and they belong to the configured account")
	if req.Placement != (provider.Placement{}) {
		if _, err := p.driver.Cloud.Plan(provider.CreateRequest{Placement: req.Placement}); err != nil {
			f.Error(provider.SubjectPlacement, err)
			req.Placement = provider.Placement{}
		}
	}

	if p.driver.firewall != nil {
		ctx = context.WithValue(ctx, firewallKey{}, p.inspectFirewall(ctx, req.Port, &f))
	}
	if cloud, ok := p.driver.Cloud.(Inspector); ok {
		cloud.Inspect(ctx, req, &f)
	}

	if !slices.ContainsFunc(f, func(found provider.Finding) bool { return found.Subject == provider.SubjectFirewall }) {
		f.Skip(provider.SubjectFirewall,
			"the operator does not manage it; your own rules must admit the operator and the gateways to port %d",
			req.Port)
	}
	return f
}

// inspectFirewall does a dry run of the firewall synchronization, which stops at the first request that
// would change something. It returns the firewall's ID if no change is needed, and "" otherwise.
func (p *Provider) inspectFirewall(ctx context.Context, port int32, f *provider.Findings) string {
	const subject = provider.SubjectFirewall
	rules := p.driver.firewall.rules
	id, err := p.driver.SyncFirewall(context.WithValue(ctx, readOnlyKey{}, true), rules)
	change, differs := errors.AsType[*withheldError](err)
	lastFailure := p.driver.warning.Load()
	switch {
	case !slices.Contains(rules.Ports, port):
		f.Fail(subject, "%v", closedPort(port, rules.Ports))
	case f.AdmitsNobody(rules.Sources):
	case differs && lastFailure != nil && *lastFailure != "":
		f.Fail(subject, "%s", *lastFailure)
	case differs:
		f.Warn(subject,
			"%s is not as configured yet; the operator will try to correct that (%s) before it creates a VM",
			rules.Name, change.request)
	case err != nil:
		f.Error(subject, err)
	default:
		f.Pass(subject, "%s admits %v to port %d", rules.Name, rules.Sources, port)
	}

	if err != nil {
		return ""
	}
	return id
}

// readOnlyKey marks a context in which API.Do sends no request that changes something.
type readOnlyKey struct{}

// withheldError is what API.Do returns for a write request that it did not send because the context
// is read-only.
type withheldError struct{ request string }

func (e *withheldError) Error() string { return e.request + ": a check changes nothing" }

// awaitSpare waits until half of the rate limiter's tokens are available, so that repeated
// preflight checks cannot delay a creation or a deletion.
func (a *API) awaitSpare(ctx context.Context) error {
	const longest = 20 * time.Second
	missing := a.shortfall()
	if missing <= 0 {
		return nil
	}

	wait := time.Duration(missing / float64(a.limiter.Limit()) * float64(time.Second))
	if wait > longest {
		return fmt.Errorf("the provider has used up its share of the cloud's rate limit; try again in %s",
			wait.Round(time.Second))
	}

	select {
	case <-time.After(wait):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
