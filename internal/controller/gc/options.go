package gc

import (
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/utils/clock"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// Defaults of Options.
const (
	DefaultInterval    = 10 * time.Minute
	DefaultMinAge      = 10 * time.Minute
	DefaultCallTimeout = 30 * time.Second
)

// Providers lists the configured providers.
type Providers interface {
	All() []registry.Handle
}

// The operations whose failures are passed to Recorder.CollectionFailed.
const (
	OpList    = "list"    // listing a provider's instances
	OpProxies = "proxies" // listing the Proxies, which is not specific to a provider
	OpRead    = "read"    // rereading an orphan's Proxy just before the deletion
	OpDelete  = "delete"  // deleting an orphan
)

// Recorder records the collector's metrics. It is called concurrently and must not block.
type Recorder interface {
	// OrphanDeleted is called for every deletion that a backend has accepted.
	OrphanDeleted(provider string)
	// CollectionFailed counts a failed operation; provider is empty for OpProxies.
	CollectionFailed(provider, op string)
	// BreakerHeld records how many orphans the circuit breaker keeps from being deleted, and the digest
	// that identifies that set. The values 0 and "" mean that the breaker no longer blocks any deletion.
	BreakerHeld(provider string, orphans int, digest string)
	// Orphans records how many of the provider's instances had no Proxy in the last sweep,
	// including instances that may not be deleted yet.
	Orphans(provider string, found int)
	// ProviderGone is called when a provider has been removed from the configuration.
	ProviderGone(provider string)
	// Swept records the end time and the duration of a sweep. It is not called for a skipped sweep.
	Swept(at time.Time, took time.Duration)
}

// Events publishes Events; the manager's recorders for events.k8s.io satisfy it.
type Events interface {
	Eventf(regarding, related runtime.Object, eventtype, reason, action, note string, args ...any)
}

// Options configure a Collector. Providers, Live, Clock and Owner are required.
type Options struct {
	Providers Providers
	// Live reads Proxies and approval annotations. It must read from the API server and never from
	// a cache, because a Proxy that is missing from a stale cache would get its instance deleted.
	Live  client.Reader
	Clock clock.WithTicker
	// Owner is the installation whose instances are collected.
	Owner provider.Owner

	// Interval is the time from the end of one sweep to the start of the next, and also the timeout
	// of a sweep. The default is 10m.
	Interval time.Duration
	// MinAge is how old an instance must be before it may be deleted. The default is 10m.
	MinAge time.Duration
	// CallTimeout bounds each call to a backend and each read from the API server; 30s by default.
	CallTimeout time.Duration

	// DryRun makes the collector log what it would delete, without deleting anything.
	DryRun bool
	// Namespace is the namespace to which the operator is restricted, or empty for all namespaces.
	// A restricted operator collects orphans only if AllowNamespaced is set, and then only
	// instances whose ownership labels name that namespace.
	Namespace       string
	AllowNamespaced bool
	// Approve, if set, is the digest of a set of orphans that the circuit breaker has blocked, and
	// allows deleting that set. AnnotationApprove does the same without a restart.
	Approve string

	// Paused reports whether the operator must change no instance now. It can be nil.
	Paused func() bool

	// Metrics and Events may be nil.
	Metrics Recorder
	Events  Events
}

// complete checks o and fills in the defaults.
func (o *Options) complete() error {
	var errs []error
	if o.Providers == nil {
		errs = append(errs, errors.New("Providers is required"))
	}
	if o.Live == nil {
		errs = append(errs, errors.New("Live is required"))
	}
	if o.Clock == nil {
		errs = append(errs, errors.New("Clock is required"))
	}
	if err := o.Owner.Validate(); err != nil {
		errs = append(errs, fmt.Errorf("Owner: %w", err))
	}

	duration := func(name string, value *time.Duration, byDefault time.Duration) {
		if *value < 0 {
			errs = append(errs, fmt.Errorf("%s is %s, must not be negative", name, *value))
		}
		if *value == 0 {
			*value = byDefault
		}
	}
	duration("Interval", &o.Interval, DefaultInterval)
	duration("MinAge", &o.MinAge, DefaultMinAge)
	duration("CallTimeout", &o.CallTimeout, DefaultCallTimeout)
	if o.Namespace != "" && len(validation.IsDNS1123Label(o.Namespace)) > 0 {
		errs = append(errs, fmt.Errorf("Namespace %q is not the name of a namespace", o.Namespace))
	}

	if o.Approve != "" && !digestForm.MatchString(o.Approve) {
		errs = append(errs,
			fmt.Errorf("Approve %q is not a digest: use the 16 hex digits from the OrphanBreakerOpen Event", o.Approve))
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

func (unrecorded) OrphanDeleted(string)            {}
func (unrecorded) CollectionFailed(string, string) {}
func (unrecorded) BreakerHeld(string, int, string) {}
func (unrecorded) Orphans(string, int)             {}
func (unrecorded) ProviderGone(string)             {}
func (unrecorded) Swept(time.Time, time.Duration)  {}

type unpublished struct{}

func (unpublished) Eventf(_, _ runtime.Object, _, _, _, _ string, _ ...any) {}
