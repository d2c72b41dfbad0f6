package health

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
)

// Defaults of Options.
const (
	DefaultWorkers           = 64
	DefaultSlowWorkers       = 1024
	DefaultTick              = time.Second
	DefaultMinReportInterval = time.Minute
)

// Recorder receives the metrics of probes. Its methods are called with the engine's lock held, so
// they must neither block nor call the engine.
type Recorder interface {
	// ObserveProbe is called for every probe whose result is used.
	ObserveProbe(namespace, name string, took time.Duration, ok bool, reason string)
	// Forget drops a proxy's metrics. No ObserveProbe follows unless the proxy is probed again.
	Forget(namespace, name string)
}

// TargetRefusalRecorder is an optional interface of a Recorder. It counts the probes to which the
// probe URL responded with 401, 403 or 429. ObserveProbe is called for those probes too.
type TargetRefusalRecorder interface {
	ObserveTargetRefusal(namespace, name string)
}

// SharedCauseRecorder is an optional interface of a Recorder. It receives the number of probe URLs
// whose proxies keep their health because of a confirmed shared outage.
type SharedCauseRecorder interface {
	SetSharedCauses(urls int)
}

// Options configure an Engine. Store and Prober are required, everything else has a default.
type Options struct {
	Store  *fleet.Store
	Prober Prober
	Clock  clock.WithTicker
	// Workers bounds the concurrent probes of working proxies during their first second.
	Workers int
	// SlowWorkers bounds the concurrent probes that take longer than a second, and the probes of
	// failing proxies.
	SlowWorkers int
	// Tick is the longest time that the scheduling loop sleeps. It wakes earlier when a probe is
	// due, but its timer is never shorter than a twentieth of Tick.
	Tick time.Duration
	// MinReportInterval is the minimum time between two published verdicts about a proxy whose
	// health does not change.
	MinReportInterval time.Duration
	// ProvisioningTimeout is how long after its request a Managed proxy's instance may still be
	// booting. Its probes do not back off meanwhile, unless it has been Healthy. The default is 0.
	ProvisioningTimeout time.Duration
	Metrics             Recorder
	Meter               Meter
	Logger              logr.Logger
	// OnTransition is called after the store has a new verdict, and when the verdict in the status
	// no longer applies. It is called without a lock, and must not block.
	OnTransition func(key types.NamespacedName)
	// OnLatency is called instead of OnTransition if the new verdict only corrects the latency of a
	// healthy proxy. Like OnTransition, it is called without a lock and must not block. The default
	// is OnTransition.
	OnLatency func(key types.NamespacedName)
	// JudgeURL is the control URL. It is fetched without a proxy, to tell whether most proxies fail
	// for a shared reason. An empty value turns that off. See CheckJudgeURL.
	JudgeURL string
	// Fetch fetches JudgeURL, and blocks until it has a result or ctx ends. The default requires a
	// 2xx response within ten seconds.
	Fetch func(ctx context.Context, url string) error
	// Rand spreads probes over time. The caller must not use it after New.
	Rand *rand.Rand
}

func (o *Options) complete() error {
	var errs []error
	if o.Store == nil {
		errs = append(errs, errors.New("Store is required"))
	}
	if o.Prober == nil {
		errs = append(errs, errors.New("Prober is required"))
	}

	positive := func(name string, value, byDefault int64) int64 {
		if value < 0 {
			errs = append(errs, fmt.Errorf("%s is %d, must not be negative", name, value))
		}
		if value == 0 {
			return byDefault
		}
		return value
	}
	o.Workers = int(positive("Workers", int64(o.Workers), DefaultWorkers))
	o.SlowWorkers = int(positive("SlowWorkers", int64(o.SlowWorkers), DefaultSlowWorkers))
	// Probes of silent proxies would otherwise take the open files that requests need.
	o.SlowWorkers = min(o.SlowWorkers, openfiles.Limit()/4)
	o.Tick = time.Duration(positive("Tick", int64(o.Tick), int64(DefaultTick)))
	o.MinReportInterval = time.Duration(positive("MinReportInterval",
		int64(o.MinReportInterval), int64(DefaultMinReportInterval)))
	if o.JudgeURL != "" {
		if err := CheckJudgeURL(o.JudgeURL); err != nil {
			errs = append(errs, fmt.Errorf("JudgeURL: %w", err))
		}
	}

	if o.Fetch == nil {
		o.Fetch = fetchDirectly
	}
	if o.Clock == nil {
		o.Clock = clock.RealClock{}
	}
	if o.Metrics == nil {
		o.Metrics = noRecorder{}
	}
	if o.Meter == nil {
		o.Meter = noMeter{}
	}
	if o.OnTransition == nil {
		o.OnTransition = func(types.NamespacedName) {}
	}
	if o.OnLatency == nil {
		o.OnLatency = o.OnTransition
	}
	if o.Rand == nil {
		o.Rand = rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) //nolint:gosec // it only spreads load
	}

	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("health engine: %w", err)
	}
	return nil
}

type noRecorder struct{}

func (noRecorder) ObserveProbe(_, _ string, _ time.Duration, _ bool, _ string) {}
func (noRecorder) Forget(_, _ string)                                          {}
