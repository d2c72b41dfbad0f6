package cloudvm

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Cloud is a Driver that sends its requests through an API.
type Cloud interface {
	Driver
	// Probe makes the cheapest request that needs the same permissions as List.
	Probe(ctx context.Context) error
	// SyncFirewall creates the firewall or corrects its rules, and returns its ID. It changes
	// nothing that is already right.
	SyncFirewall(ctx context.Context, want Rules) (id string, err error)
}

// Warner is a Cloud that can notice a problem with its machines.
type Warner interface {
	// Warning returns a text for TargetStatus.Warn, or "". It sends no request.
	Warning() string
}

// Spec holds the cloud-specific arguments of New.
type Spec struct {
	// Type is the provider type, and Target names the account or project in health reports.
	Type, Target string
	Cloud        Cloud
	API          *API
	// Firewall must have been validated with Firewall.Check.
	Firewall Firewall
	// Visibility is the longest time for which an accepted creation can stay invisible.
	Visibility time.Duration
	// SendOnce is set for a cloud with neither idempotency tokens nor unique names. See
	// provider.SingleSender.
	SendOnce bool
}

// Provider runs machines on a Cloud. It is safe for concurrent use, also by several operator processes.
type Provider struct {
	provider.Provider

	name    string
	timeout time.Duration
	driver  *managed
	// lastProbe is the previous health result. Check returns it again while health checks have used
	// up their share of the rate limit.
	lastProbe atomic.Pointer[probeResult]
}

var (
	_ provider.Checker      = (*Provider)(nil)
	_ provider.Scoper       = (*Provider)(nil)
	_ provider.Targeter     = (*Provider)(nil)
	_ provider.SingleSender = (*Provider)(nil)
)

// New returns the provider of one configuration entry. It does not connect.
func New(opts provider.Options, s Spec) *Provider {
	opts.Window.Visibility = s.Visibility
	d := &managed{Cloud: s.Cloud, spec: s, clock: opts.Window.Clock}
	d.rations = &rations{
		limiter: s.API.limiter, accounts: cmp.Or(s.API.accounts, &accounts{}), user: accountUser{s.Target, opts.Name},
		paidAt: map[provider.Routine]time.Time{},
	}

	if s.Firewall.Manage {
		d.firewall = newFirewall(s.Firewall, opts)
	}
	restricted := s.Firewall.Manage || len(s.Firewall.ExistingSourceRanges) > 0
	return &Provider{
		Provider: NewProtocol(s.Type, opts, d, restricted),
		name:     opts.Name,
		timeout:  opts.Window.CallTimeout,
		driver:   d,
	}
}

// Constructor builds the provider of one configuration entry.
type Constructor func(provider.Options, Settings) (provider.Provider, error)

// Factory returns a registry.Factory that calls build with the operator's settings.
func Factory(build Constructor) func(context.Context, provider.Options) (provider.Provider, error) {
	settings := Settings{accounts: &accounts{}}
	return func(ctx context.Context, opts provider.Options) (provider.Provider, error) {
		built, err := build(opts, settings)
		if p, ok := built.(*Provider); ok {
			LogWarning(ctx, p.name, p.driver.spec.Firewall.warning())
		}
		return built, err
	}
}

// Target implements provider.Targeter.
func (p *Provider) Target(provider.Ref) string { return p.driver.spec.Target }

// InScope implements provider.Scoper.
func (p *Provider) InScope(id string) error { return InScope(p.driver, p.name, OpGet, id) }

// Sites returns nothing, because an ID names its account and the credentials are verified against it.
func (p *Provider) Sites(string) []string { return nil }

// SendsOnce implements provider.SingleSender.
func (p *Provider) SendsOnce() bool { return p.driver.spec.SendOnce }

// Close closes idle connections.
func (p *Provider) Close() error {
	p.driver.spec.API.Client.CloseIdleConnections()
	return nil
}

// managed wraps a Cloud. It maintains the firewall, and postpones polls and periodic lists to stay
// within the rate limit.
type managed struct {
	Cloud
	spec     Spec
	clock    clock.PassiveClock
	rations  *rations
	firewall *firewall // nil unless the operator manages the firewall
	// warning is why the firewall could not be synchronized after the last list.
	warning atomic.Pointer[string]
}

func (m *managed) Plan(req provider.CreateRequest) (string, error) {
	if m.firewall != nil && !slices.Contains(m.firewall.rules.Ports, req.Port) {
		return "", closedPort(req.Port, m.firewall.rules.Ports)
	}
	return m.Cloud.Plan(req)
}

func closedPort(port int32, open []int32) error {
	return fmt.Errorf("port %d is not in the provider's firewall.ports %v; use one of those ports (spec.port, or --port in epx), or add it to that list",
		port, open)
}

// Find postpones a Get while fewer than half of the rate limiter's tokens are left. It returns an
// error with a delay and does not block, so that the reconciler can requeue the Proxy without tying
// up a worker.
func (m *managed) Find(ctx context.Context, op Op, ref provider.Ref) (Found, error) {
	if missing := m.spec.API.shortfall(); op == OpGet && missing > 0 {
		wait := time.Duration(missing / float64(m.spec.API.limiter.Limit()) * float64(time.Second))
		return Found{}, postponed(wait)
	}
	return m.Cloud.Find(ctx, op, ref)
}

// Prepare synchronizes the firewall first, so that no machine starts without it. It skips that step
// if the firewall was synchronized within the last minute.
func (m *managed) Prepare(
	ctx context.Context, req provider.CreateRequest, ref provider.Ref,
) (func(context.Context) error, error) {
	if m.firewall != nil {
		id, err := m.firewall.ensure(ctx, m.Cloud, m.clock.Now(), time.Minute)
		if err != nil {
			return nil, err
		}
		ctx = context.WithValue(ctx, firewallKey{}, id)
	}
	return m.Cloud.Prepare(ctx, req, ref)
}

// List also corrects the firewall. If the correction fails, the list still succeeds, and Check
// reports the failure as a warning.
func (m *managed) List(ctx context.Context) (provider.Listing, error) {
	ctx, wait := m.rations.admit(ctx, provider.RoutineOf(ctx))
	if wait > 0 {
		return provider.Listing{}, postponed(wait)
	}

	listing, err := m.Cloud.List(ctx)
	if err == nil && m.firewall != nil {
		warning := ""
		if _, err := m.firewall.ensure(ctx, m.Cloud, m.clock.Now(), resyncInterval); err != nil {
			warning = "the firewall could not be updated: " + provider.Cause(err)
		}
		m.warning.Store(&warning)
	}
	return listing, err
}
