package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/election"
)

// servePair runs the process with two equal APIs that have short timeouts. It responds to each
// command with its CPU time so far.
func servePair(ctx context.Context) error {
	var addrs [2]string
	for i := range addrs {
		store := newFleet(fleetSize, smallPool, 0)
		leading := election.LeadingFor(24 * time.Hour).Serves
		ledger, err := lease.New(lease.Options{Fleet: store, Clock: clock.RealClock{}, MayGrant: leading})
		if err != nil {
			return err
		}
		if addrs[i], err = listen(ctx, "besieged", store, ledger, leading, referenceList{}); err != nil {
			return err
		}
		go changeVerdicts(ctx, store)
	}

	return harness.Obey(addrs, func(harness.Nothing) (time.Duration, error) { return harness.CPUTime(), nil })
}

// apiPair controls the process of servePair.
type apiPair struct {
	process            *harness.Role
	disturbed, control pairedAPI
}

// pairedAPI is one API of a pair, with its own load generator.
type pairedAPI struct {
	addr string
	load *harness.Role
}

// pairTurn holds the p99 of an acquire on each API during one turn, and the CPU time of their process.
type pairTurn struct{ disturbedP99, controlP99, cpu time.Duration }

// startPair starts the processes, and exhausts the small pool of both APIs.
func startPair(ctx context.Context) (*apiPair, error) {
	var addrs [2]string
	process, err := harness.StartRole(ctx, &addrs, "besieged")
	if err != nil {
		return nil, err
	}
	p := &apiPair{process: process}

	// The setup has its own load generator, because an API may close its idle connections before
	// the first turn.
	setup, err := start(ctx, "load")
	if err != nil {
		return nil, err
	}

	for i, api := range []*pairedAPI{&p.disturbed, &p.control} {
		api.addr = addrs[i]
		if err := setup.Tell(order{Addr: api.addr, Op: opHold, Conns: clients, Count: smallPool, For: time.Minute}, &result{}); err != nil {
			return nil, err
		}
		if api.load, err = start(ctx, "load"); err != nil {
			return nil, err
		}
	}
	return p, setup.End()
}

// turn sends the same arrivals to both APIs at once.
func (p *apiPair) turn(seed uint64) (t pairTurn, _ error) {
	var before, after time.Duration
	if err := p.process.Tell(harness.Nothing{}, &before); err != nil {
		return t, err
	}

	var both errgroup.Group
	both.Go(func() (err error) {
		t.disturbedP99, err = p.disturbed.p99(seed)
		return err
	})
	both.Go(func() (err error) {
		t.controlP99, err = p.control.p99(seed)
		return err
	})
	if err := both.Wait(); err != nil {
		return t, err
	}

	err := p.process.Tell(harness.Nothing{}, &after)
	t.cpu = after - before
	return t, err
}

func (p *apiPair) end() error {
	return errors.Join(p.disturbed.load.End(), p.control.load.End(), p.process.End())
}

func (a pairedAPI) p99(seed uint64) (time.Duration, error) {
	o := order{Addr: a.addr, Op: opPair, Conns: clients, For: turnLength, Rate: goodClientRate, Seed: seed, Lists: listsPerSecond}
	var r result
	if err := a.load.Tell(o, &r); err != nil {
		return 0, err
	}
	if len(r.Latencies) == 0 {
		return 0, fmt.Errorf("no lease was acquired in %s", turnLength)
	}
	return harness.P99(r.Latencies), nil
}
