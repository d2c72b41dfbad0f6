package main

import (
	"context"
	"crypto/x509"
	"errors"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

const (
	roleProber    = "prober"
	roleReference = "reference"
)

// round says how many probes a process should send. spent is the CPU time that it used for them.
type (
	round struct{ Probes int64 }
	spent struct{ CPU time.Duration }
)

// probeInRounds runs a process that probes on command, with internal/engine/health or with the
// reference.
func probeInRounds(ctx context.Context, role, arg string) error {
	r, err := parseRoute(arg)
	if err != nil {
		return err
	}
	once, err := proberOf(ctx, role, r)
	if err != nil {
		return err
	}

	return harness.Obey(harness.Nothing{}, func(r round) (spent, error) {
		before := harness.CPUTime()
		err := harness.Each(ctx, int(r.Probes), concurrency, func(int) error { return once() })
		return spent{CPU: harness.CPUTime() - before}, err
	})
}

// proberOf returns a function that sends one probe through a proxy that stays up.
func proberOf(ctx context.Context, role string, r route) (func() error, error) {
	p := newProxy(1, probeEvery(30*time.Second, r.CA), r)
	if role == roleProber {
		prober := health.NewProber(health.ProberOptions{DialPolicy: upstream.RefuseInternal(nil)})
		return func() error {
			if result := prober.Probe(ctx, health.TargetOf(p)); !result.OK {
				return errors.New(result.Message)
			}
			return nil
		}, nil
	}

	// These are the same roots that internal/engine/health builds from this bundle and caches.
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(r.CA) {
		return nil, errors.New("the origin's authority cannot be read")
	}

	address := p.Endpoint.Address()
	return func() error { return referenceProbe(address, originHost, roots, p.Probe.Timeout) }, nil
}
