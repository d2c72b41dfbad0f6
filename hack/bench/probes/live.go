package main

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
)

// longestPause is the longest time from the start of one probe of a live target until the next is
// due. It is the interval plus the engine's jitter.
const longestPause = interval + interval/10

// latenessReport describes the probes that have begun since the last report. Times are in milliseconds.
type latenessReport struct {
	P50, P99, Max float64
	// Live and LiveFailed count the probes of live targets. Overdue counts those that should have
	// begun and have not.
	Live, LiveFailed, Overdue int
	// DeadFailed counts the probes of dead targets that failed, as expected.
	DeadFailed int
	CPU        time.Duration
}

// latenessRecorder is a prober that records how late each probe begins, for the targets that stay
// alive.
type latenessRecorder struct {
	health.Prober
	mu   sync.Mutex
	late []time.Duration
	// began is when the last probe of each target began.
	began          []time.Time
	latenessReport latenessReport
	cpu            time.Duration
}

// Probe implements health.Prober.
func (w *latenessRecorder) Probe(ctx context.Context, t health.Target) health.Result {
	now := time.Now()
	i, err := indexOf(t.Key)
	if err != nil {
		return health.Result{Inconclusive: true}
	}

	live := failureModeOf(i) == staysUp
	if live {
		w.mu.Lock()
		w.late = append(w.late, max(0, now.Sub(t.Due)))
		w.began[i] = now
		w.mu.Unlock()
	}

	r := w.Prober.Probe(ctx, t)
	if !r.OK {
		w.mu.Lock()
		defer w.mu.Unlock()
		if live {
			w.latenessReport.LiveFailed++
		} else {
			w.latenessReport.DeadFailed++
		}
	}
	return r
}

// report returns what was recorded since the last report. A probe that should have begun by now
// counts with its delay so far. Leaving out the targets that the engine never reached would make it
// look better than it is.
func (w *latenessRecorder) report() latenessReport {
	w.mu.Lock()
	late, out, now := w.late, w.latenessReport, time.Now()
	w.late, w.latenessReport = nil, latenessReport{}
	out.Live = len(late)
	for i, began := range w.began {
		if over := now.Sub(began) - longestPause; over > 0 && failureModeOf(i) == staysUp {
			late, out.Overdue = append(late, over), out.Overdue+1
		}
	}
	w.mu.Unlock()

	cpu := harness.CPUTime()
	out.CPU, w.cpu = cpu-w.cpu, cpu
	if len(late) > 0 {
		slices.Sort(late)
		ms := func(i int) float64 { return float64(late[i].Microseconds()) / 1000 }
		out.P50, out.P99, out.Max = ms(len(late)/2), ms(len(late)*99/100), ms(len(late)-1)
	}
	return out
}

// probeFleet runs an engine that is configured as in the operator, and probes over real connections.
func probeFleet(ctx context.Context, arg string) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r, err := parseRoute(arg)
	if err != nil {
		return err
	}

	store := newFleet(fleetSize, probeEvery(interval, r.CA), r)
	recorder, err := metrics.New(prometheus.NewRegistry(), store, func() lease.Stats { return lease.Stats{} })
	if err != nil {
		return err
	}
	w := &latenessRecorder{Prober: health.NewProber(health.ProberOptions{DialPolicy: upstream.RefuseInternal(nil)}), began: make([]time.Time, fleetSize)}
	e, err := health.New(health.Options{Store: store, Prober: w, Clock: clock.RealClock{}, Metrics: recorder})
	if err != nil {
		return err
	}

	// The first probe is due within the interval.
	for i := range w.began {
		w.began[i] = time.Now().Add(interval - longestPause)
	}
	w.cpu = harness.CPUTime()
	go func() { _ = e.Start(ctx) }()
	return harness.Obey(harness.Nothing{}, func(harness.Nothing) (latenessReport, error) { return w.report(), nil })
}
