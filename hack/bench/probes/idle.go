package main

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/metrics"
)

const (
	fleetSize = 10_000
	interval  = 30 * time.Second
	// noLatency is the latency that noProbe reports.
	noLatency = 50 * time.Millisecond
)

// noProbe is a prober that only counts its calls.
type noProbe struct{ count atomic.Int64 }

// Probe implements health.Prober.
func (p *noProbe) Probe(context.Context, health.Target) health.Result {
	p.count.Add(1)
	return health.Result{OK: true, Reason: v1alpha1.ReasonProbeSucceeded, Latency: noLatency}
}

// meter has the CPU time that an engine has used, and the number of probes that it has begun.
type meter struct {
	CPU    time.Duration
	Probes int64
}

// probeNothing runs an engine with noProbe, the operator's own metrics and the real clock.
func probeNothing(ctx context.Context) error {
	store, prober := newFleet(fleetSize, probeEvery(interval, nil), unusedRoute), &noProbe{}
	recorder, err := metrics.New(prometheus.NewRegistry(), store, func() lease.Stats { return lease.Stats{} })
	if err != nil {
		return err
	}
	e, err := health.New(health.Options{Store: store, Prober: prober, Clock: clock.RealClock{}, Metrics: recorder})
	if err != nil {
		return err
	}

	go func() { _ = e.Start(ctx) }()
	// The engine has finished starting once it runs probes.
	for prober.count.Load() < fleetSize/100 {
		<-time.After(10 * time.Millisecond)
	}

	return harness.Obey(meter{}, func(harness.Nothing) (meter, error) {
		return meter{CPU: harness.CPUTime(), Probes: prober.count.Load()}, nil
	})
}
