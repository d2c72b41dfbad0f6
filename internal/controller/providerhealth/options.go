package providerhealth

import (
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// Defaults of Options.
const (
	DefaultInterval       = time.Minute
	DefaultReportInterval = 10 * time.Minute
	DefaultTimeout        = 30 * time.Second
)

// Providers gives access to the configured providers. *registry.Registry implements it.
type Providers interface {
	// All returns the providers, sorted by name.
	All() []registry.Handle
	// Lookup returns the provider with the given name.
	Lookup(name string) (registry.Handle, bool)
}

// Writer writes objects; a client.Client satisfies it.
type Writer interface {
	client.Writer
	client.StatusClient
}

// Recorder records the results of checks as metrics. Its methods must not block.
type Recorder interface {
	// TargetChecked records whether one backend of a provider is up, how long it took to respond,
	// and when it was checked.
	TargetChecked(provider, target string, up bool, took time.Duration, at time.Time)
	// TargetGone is called when a provider no longer has the given backend.
	TargetGone(provider, target string)
	// ProviderGone is called when a provider has been removed from the configuration.
	ProviderGone(provider string)
}

// Events publishes Events; the manager's recorders for events.k8s.io satisfy it.
type Events interface {
	Eventf(regarding, related runtime.Object, eventtype, reason, action, note string, args ...any)
}

// Options configure a Monitor. Providers, Live, Client, Clock and Owner are required.
type Options struct {
	Providers Providers
	// Live reads ProviderHealths from the API server and never from a cache.
	Live   client.Reader
	Client Writer
	Clock  clock.WithTicker
	// Owner is the installation whose objects are written and deleted.
	Owner provider.Owner

	// Interval is the time between two rounds of checks. The minimum is 1s and the default is 1m.
	Interval time.Duration
	// ReportInterval is how often a ProviderHealth is rewritten while nothing changes. The minimum
	// is 1s and the default is 10m.
	ReportInterval time.Duration
	// Timeout limits each check. The minimum is 100ms and the default is 30s. It is measured in
	// real time, not by Clock.
	Timeout time.Duration

	// OnChecked, if set, is called after each check with the sanitized results, sorted by backend.
	// If a Checker has not returned in time, all known backends have the reason CheckTimeout. It is
	// not called for providers without a Checker. It is called from one goroutine before anything
	// is written, and must not block.
	OnChecked func(h registry.Handle, statuses []provider.TargetStatus)
	// OnCheck, if set, is called when a check begins. The function that it returns is called with
	// the results, at the same time as OnChecked. While a Checker hangs, the same function is
	// called again in every round, because the timeout still belongs to the check that began
	// earlier. Neither function may block.
	OnCheck func(h registry.Handle) (done func([]provider.TargetStatus))
	// ConfigProblem, if set, returns why the current configuration file is not active for a provider, or
	// "" if it is active. The text must be deterministic and at most 512 bytes. A prefix such as "InUse:
	// " becomes the condition's reason, which otherwise is InvalidConfiguration. It must not block.
	ConfigProblem func(entry string) (problem string)
	// Secrets, if set, are redacted from all texts that checks and ConfigProblem return.
	Secrets *message.Secrets

	// Metrics and Events may be nil.
	Metrics Recorder
	Events  Events
}

// complete checks o and fills in the defaults.
func (o *Options) complete() error {
	var errs []error
	for _, m := range []struct {
		name    string
		missing bool
	}{
		{"Providers", o.Providers == nil},
		{"Live", o.Live == nil},
		{"Client", o.Client == nil},
		{"Clock", o.Clock == nil},
	} {
		if m.missing {
			errs = append(errs, fmt.Errorf("%s is required", m.name))
		}
	}

	if err := o.Owner.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("Owner: %w", err))
	}
	for _, d := range []struct {
		name             string
		value            *time.Duration
		byDefault, least time.Duration
	}{
		{"Interval", &o.Interval, DefaultInterval, time.Second},
		{"ReportInterval", &o.ReportInterval, DefaultReportInterval, time.Second},
		{"Timeout", &o.Timeout, DefaultTimeout, 100 * time.Millisecond},
	} {
		if *d.value == 0 {
			*d.value = d.byDefault
		}
		if *d.value < d.least {
			errs = append(errs, fmt.Errorf("%s is %s, must be at least %s", d.name, *d.value, d.least))
		}
	}

	if o.OnChecked == nil {
		o.OnChecked = func(registry.Handle, []provider.TargetStatus) {}
	}
	if o.OnCheck == nil {
		o.OnCheck = func(registry.Handle) func([]provider.TargetStatus) { return nil }
	}
	if o.ConfigProblem == nil {
		o.ConfigProblem = func(string) string { return "" }
	}
	if o.Metrics == nil {
		o.Metrics = unrecorded{}
	}
	if o.Events == nil {
		o.Events = unpublished{}
	}
	return errors.Join(errs...)
}

type unrecorded struct{}

func (unrecorded) TargetChecked(string, string, bool, time.Duration, time.Time) {}
func (unrecorded) TargetGone(string, string)                                    {}
func (unrecorded) ProviderGone(string)                                          {}

type unpublished struct{}

func (unpublished) Eventf(_, _ runtime.Object, _, _, _, _ string, _ ...any) {}
