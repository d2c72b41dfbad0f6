// Package preflight runs the checks that `epx doctor --provider` requests. The checks run inside
// the operator.
package preflight

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

const (
	// timeout limits one run of the checks. It is shorter than the write timeout of the operator's
	// HTTP API.
	timeout = 40 * time.Second
	// maxTargets is the maximum number of backends that a report shows.
	maxTargets = 64

	subjectHealth    provider.Subject = "health"
	subjectLeftovers provider.Subject = "leftovers"
)

// The errors of Run.
var (
	ErrUnknownProvider = errors.New("there is no such provider")
	ErrBusy            = errors.New("another check is running")
)

// Request says what to check.
type Request struct {
	Provider string
	provider.PreflightRequest
	// ProxyUID, if set, replaces the usual checks with a single check that the backend lists no
	// instance of that Proxy.
	ProxyUID string
}

// Report is the result of a run.
type Report struct {
	// Type is the provider's type.
	Type string
	// Account is the name of the cloud account or project, which messages can contain. It is empty
	// for other backends.
	Account  string
	Findings provider.Findings
}

// Runner runs one check at a time. It is safe for concurrent use.
type Runner struct {
	// Lookup finds a provider by its name.
	Lookup func(name string) (registry.Handle, bool)

	running sync.Mutex
}

// Run runs the checks, and blocks for at most 40 seconds. Failures of the backend are reported as
// findings, not as an error.
func (r *Runner) Run(ctx context.Context, req Request) (Report, error) {
	h, ok := r.Lookup(req.Provider)
	if !ok {
		return Report{}, ErrUnknownProvider
	}
	if !r.running.TryLock() {
		return Report{}, ErrBusy
	}
	defer r.running.Unlock()

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	report := Report{Type: h.Type}
	cloud, isCloud := instrument.As[provider.Preflighter](h.Provider)
	if t, ok := instrument.As[provider.Targeter](h.Provider); ok && isCloud {
		report.Account, _, _ = strings.Cut(t.Target(provider.Ref{}), "/")
	}

	switch {
	case req.ProxyUID != "":
		report.Findings = leftovers(ctx, h.Provider, req.ProxyUID)
	case isCloud:
		found := cloud.Preflight(ctx, req.PreflightRequest)
		if slices.ContainsFunc(found, passedCredentials) {
			found = append(found, health(ctx, h.Provider)...)
		}
		report.Findings = complete(found, req.Placement != provider.Placement{})
	default:
		report.Findings = health(ctx, h.Provider)
	}

	for i := range report.Findings {
		report.Findings[i].Message = message.Clean(report.Findings[i].Message)
	}
	return report, nil
}

func passedCredentials(f provider.Finding) bool {
	return f.Subject == provider.SubjectCredentials && f.Result == provider.ResultOK
}

// complete sorts the findings of a cloud provider, and adds an "unchecked" finding for every
// subject that has no finding.
func complete(found provider.Findings, placed bool) provider.Findings {
	always := []provider.Subject{
		provider.SubjectCredentials, provider.SubjectPermissions,
		provider.SubjectFirewall, provider.SubjectQuota,
	}

	located := []provider.Subject{
		provider.SubjectLocation, provider.SubjectMachineType,
		provider.SubjectStock, provider.SubjectImage, provider.SubjectPrice,
	}

	accepted := slices.ContainsFunc(found, passedCredentials)
	for _, subject := range slices.Concat(always, located) {
		switch {
		case slices.ContainsFunc(found, func(f provider.Finding) bool { return f.Subject == subject }):
		case accepted && !placed:
			found.Skip(subject, "this needs a placement")
		default:
			found.Skip(subject, "another check failed")
		}
	}

	order := slices.Concat(always, []provider.Subject{provider.SubjectNetwork, provider.SubjectPlacement},
		located, []provider.Subject{subjectHealth})
	slices.SortStableFunc(found, func(a, b provider.Finding) int {
		return cmp.Compare(slices.Index(order, a.Subject), slices.Index(order, b.Subject))
	})
	return found
}

// health runs the provider's health check. Backends that fail come first.
func health(ctx context.Context, p provider.Provider) (f provider.Findings) {
	var targets []provider.TargetStatus
	if checker, ok := instrument.As[provider.Checker](p); ok {
		targets = checker.Check(ctx)
	}

	var ready provider.Findings
	for _, t := range targets {
		switch warning, warns := strings.CutPrefix(t.Message, provider.WarningPrefix); {
		case !t.Ready:
			f.Fail(subjectHealth, "%s: %s", t.Target, cmp.Or(t.Message, t.Reason))
		case warns:
			ready.Warn(subjectHealth, "%s: %s", t.Target, warning)
		default:
			ready.Pass(subjectHealth, "%s is reachable", t.Target)
		}
	}

	f = append(f, ready...)
	switch {
	case len(f) == 0:
		f.Skip(subjectHealth, "the provider reports no backend")
	case len(f) > maxTargets:
		f = f[:maxTargets]
		f.Skip(subjectHealth, "%d more backends are not shown", len(targets)-maxTargets)
	}
	return f
}

// leftovers checks that the backend lists no instance of the Proxy with that uid. It calls the
// undecorated provider, because the concurrency limit in the decorators can reject a list while the
// operator's own list is running.
func leftovers(ctx context.Context, p provider.Provider, uid string) (f provider.Findings) {
	if inner, ok := instrument.As[interface {
		provider.Provider
		provider.Checker
	}](p); ok {
		p = inner
	}

	listing, err := p.ListByTag(ctx)
	i := slices.IndexFunc(listing.Instances, func(inst provider.Instance) bool { return inst.Marks.UID == uid })
	switch {
	case err != nil:
		f.Error(subjectLeftovers, err)
	case i >= 0:
		f.Fail(subjectLeftovers, "%s still exists", listing.Instances[i].ID)
	case len(listing.Unread) > 0:
		f.Fail(subjectLeftovers, "the list is incomplete, because %s could not be read",
			strings.Join(listing.Unread, ", "))
	default:
		f.Pass(subjectLeftovers, "the cloud lists no instance of the Proxy")
	}
	return f
}
