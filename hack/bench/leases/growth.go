package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/election"
)

// scenario is a state of the fleet and the ledger, together with a request. In each scenario, the
// cost of an acquisition must not grow with the fleet. The scenarios run in their listed order on
// one ledger, whose proxies allow one lease each.
type scenario struct {
	name    string
	query   lease.Query
	prepare func(context.Context, *lease.Ledger, *fleet.Store) error
	refused bool
}

const coolTarget = "cold.example"

func scenarios() []scenario {
	return []scenario{
		{name: "no_selector"},
		{name: "one_percent", query: lease.Query{Selector: map[string]string{"percent": "1"}}},
		{name: "empty_intersection", query: lease.Query{Selector: map[string]string{"half": "0", "other": "1"}}, refused: true},
		{name: "cooling_99", query: lease.Query{Target: coolTarget}, prepare: startCooldowns},
		{name: "half_full", prepare: func(ctx context.Context, l *lease.Ledger, s *fleet.Store) error { return fill(ctx, l, s.Len()/2) }},
		{name: "all_full", prepare: func(ctx context.Context, l *lease.Ledger, s *fleet.Store) error { return fill(ctx, l, s.Len()) }, refused: true},
	}
}

func leaseRequest(q lease.Query, ttl time.Duration) lease.Request {
	return lease.Request{Query: q, TTL: ttl, Principal: "bench"}
}

// startCooldowns puts 99% of the fleet into a cooldown for the target.
func startCooldowns(ctx context.Context, l *lease.Ledger, s *fleet.Store) error {
	for range s.Len() * 99 / 100 {
		got, err := l.Acquire(ctx, leaseRequest(lease.Query{Target: coolTarget}, time.Hour))
		if err != nil {
			return err
		}
		if err := errors.Join(l.Report(ctx, got.ID, lease.Report{Principal: got.Principal, Result: lease.ResultBanned}), l.Release(got.ID, got.Principal)); err != nil {
			return err
		}
	}
	return nil
}

// fill acquires leases until the number of live leases reaches most.
func fill(ctx context.Context, l *lease.Ledger, most int) error {
	for l.Live() < most {
		if _, err := l.Acquire(ctx, leaseRequest(lease.Query{}, 12*time.Hour)); err != nil {
			return err
		}
	}
	return nil
}

// task is the command for a growth process. It names a scenario, says whether to prepare it first,
// and gives the CPU time for which to run it.
type task struct {
	Scenario int
	Prepare  bool
	CPU      time.Duration
}

// cost is the response to a task. Its values are per acquisition and release.
type cost struct {
	CPU    time.Duration
	Allocs float64
}

// runGrowthRole runs a process that acquires and releases leases in a fleet of n proxies. It ends
// when its standard input is closed.
func runGrowthRole(ctx context.Context, n int) error {
	store := newFleet(n, 0, 1)
	ledger, err := lease.New(lease.Options{Fleet: store, Clock: clock.RealClock{}, MaxLive: 2 * n, MaxCooldowns: 3 * n, MayGrant: election.LeadingFor(24 * time.Hour).Serves})
	if err != nil {
		return err
	}

	step := 0
	churn := func() { changeVerdict(store, step); step++ }
	return harness.Obey(harness.Nothing{}, func(t task) (cost, error) {
		s := scenarios()[t.Scenario]
		if t.Prepare && s.prepare != nil {
			if err := s.prepare(ctx, ledger, store); err != nil {
				return cost{}, fmt.Errorf("preparing %s: %w", s.name, err)
			}
		}
		// A garbage collection of the large fleet would take longer than all runs of the scenario
		// in which it happens, so it is done beforehand.
		if t.Prepare {
			runtime.GC()
		}
		return s.measure(ctx, ledger, churn, t.CPU)
	})
}

// measure acquires and releases one lease at a time. A rejected acquisition counts as both. A
// verdict changes before every tenth acquisition, and the cost includes that change. Every proxy is
// healthy again at the end of a batch.
func (s *scenario) measure(ctx context.Context, l *lease.Ledger, churn func(), atLeast time.Duration) (c cost, err error) {
	const batch = 1000
	before, times := meters(), 0
	for start := harness.CPUTime(); times == 0 || harness.CPUTime()-start < atLeast; times += batch {
		for i := range batch {
			if i%10 == 0 {
				churn()
			}
			if err := s.once(ctx, l); err != nil {
				return c, fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}

	after := meters()
	c.CPU = (after.CPU - before.CPU) / time.Duration(times)
	c.Allocs = float64(after.Mallocs-before.Mallocs) / float64(times)
	return c, nil
}

func (s *scenario) once(ctx context.Context, l *lease.Ledger) error {
	got, err := l.Acquire(ctx, leaseRequest(s.query, time.Hour))
	switch {
	case err == nil && s.refused:
		return errors.New("granted what cannot be")
	case err == nil:
		return l.Release(got.ID, got.Principal)
	case s.refused:
		if _, ok := errors.AsType[*lease.NoMatchError](err); ok {
			return nil
		}
	}
	return err
}
