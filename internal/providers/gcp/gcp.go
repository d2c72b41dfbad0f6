package gcp

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
)

// visibility is how long an accepted creation may stay invisible to reads. New VMs usually appear
// within seconds, but the API gives no guarantee, so the value is generous.
const visibility = time.Minute

// memory is how long the API is assumed to remember a request ID. Compute Engine documents no
// figure. An hour is what several other Google Cloud APIs guarantee, and the minimum for which
// Compute Engine keeps the finished operation that carries the ID:
// https://cloud.google.com/compute/docs/instances/viewing-compute-operations
const memory = time.Hour

var idForm = regexp.MustCompile(`^projects/([^/]+)/zones/([a-z0-9-]{1,63})/instances/(proxy-[a-z2-7]{16})$`)

// Provider runs virtual machines on Compute Engine. It is safe for concurrent use, also by several
// operator processes.
type Provider struct {
	provider.Provider // implemented by package cloudvm, which calls the type driver below

	name   string
	config Config
	api    *service
	owner  provider.Owner
	window provider.Window
	rule   rule
	quotas quotas
	heard  heard
}

var (
	_ provider.Provider = (*Provider)(nil)
	_ provider.Checker  = (*Provider)(nil)
	_ provider.Scoper   = (*Provider)(nil)
	_ io.Closer         = (*Provider)(nil)
)

// Settings holds the process-wide options that apply to all gcp providers.
type Settings struct {
	// LogPayloads adds request and response bodies to the V(5) log. Instance metadata is redacted.
	LogPayloads bool
}

// New returns a Compute Engine provider for the configuration in opts. It neither connects to the
// API nor loads credentials.
func New(ctx context.Context, opts provider.Options) (provider.Provider, error) {
	return Settings{}.New(ctx, opts)
}

// New is like the package-level New, but applies these settings.
func (o Settings) New(ctx context.Context, opts provider.Options) (provider.Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	for _, value := range []string{opts.Owner.Installation, opts.Owner.Cluster} {
		if !labelValue.MatchString(value) {
			return nil, opts.Block.Errorf("", "installation or cluster ID %q is not a valid label value", value)
		}
	}

	s, err := newService(c, o)
	if err != nil {
		return nil, opts.Block.Errorf("endpoint", "%v", err)
	}

	opts.Window.Visibility = visibility
	p := &Provider{
		name:   opts.Name,
		config: c,
		api:    s,
		owner:  opts.Owner,
		window: opts.Window,
		rule:   newRule(opts.Owner, opts.Name, c),
	}

	restricted := c.AddressType == internal || c.Firewall.Manage || len(c.Firewall.ExistingSourceRanges) > 0
	p.Provider = cloudvm.NewProtocol(Type, opts, driver{p}, restricted)
	cloudvm.LogWarning(ctx, p.name, c.rangesWarning())
	return p, nil
}

// driver implements cloudvm.Driver.
type driver struct{ *Provider }

// Close closes idle connections to the API. The VMs keep running.
func (p *Provider) Close() error {
	p.api.close()
	return nil
}

// place is a parsed instance ID: the project, zone and name of a VM.
type place struct{ project, zone, name string }

func (l place) String() string {
	return "projects/" + l.project + "/zones/" + l.zone + "/instances/" + l.name
}

// regionOf returns a zone's region.
func regionOf(zone string) string {
	if m := zoneName.FindStringSubmatch(zone); m != nil {
		return m[1]
	}
	return ""
}

// placeOf parses an instance ID. It fails if the ID is malformed or outside the configured project
// and regions.
func (p *Provider) placeOf(id string) (place, error) {
	mismatch := func(format string, args ...any) (place, error) { return place{}, fmt.Errorf(format, args...) }
	m := idForm.FindStringSubmatch(id)
	switch {
	case m == nil:
		return mismatch("the ID does not identify a VM of this operator")
	case m[1] != p.config.Project:
		return mismatch("project %q differs from the provider's project %q", m[1], p.config.Project)
	case !p.inRegions(m[2]):
		return mismatch("zone %q is outside the provider's regions: %s", m[2], strings.Join(p.config.Regions, ", "))
	}
	return place{m[1], m[2], m[3]}, nil
}

func (p *Provider) inRegions(zone string) bool {
	return len(p.config.Regions) == 0 || slices.Contains(p.config.Regions, regionOf(zone))
}

// Target returns the project for every instance, because quotas and API outages apply to a whole
// project.
func (p *Provider) Target(provider.Ref) string { return p.config.Project }

// InScope implements provider.Scoper.
func (p *Provider) InScope(id string) error {
	return cloudvm.InScope(driver{p}, p.name, cloudvm.OpGet, id)
}

func (p driver) InScope(id string) error {
	_, err := p.placeOf(id)
	return err
}

// Sites returns nil, because an ID already names the project, and the project is the same through
// every endpoint.
func (p *Provider) Sites(string) []string { return nil }
