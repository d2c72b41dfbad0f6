package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	runs = 5
	// clients is the usual number of connections that acquire leases at once. manyClients is their
	// number when a pool is exhausted.
	clients, manyClients = 16, 2000
	// refusalTurns is how many turns have granted requests, and also how many have rejected ones.
	// Each turn has refusalCalls requests.
	refusalTurns, refusalCalls = 4, 2 * manyClients
	listsPerSecond             = 5
	marshalTimes               = 50
	// turns is how many turns each server has in an open loop.
	turns = 8
	// In a run of lease_cpu_ratio, each server is loaded for cpuRun, in turns of cpuTurn. One list
	// in every turnsPerList turns keeps the same rate of lists as the idle cost includes.
	cpuRun, cpuTurn = 3 * time.Second, 50 * time.Millisecond
	turnsPerList    = int(time.Second / listsPerSecond / cpuTurn)
)

// server is a server process, with its address and the load generator that calls it.
type server struct {
	*harness.Role
	load *harness.Role
	addr string
	// idle is the cost of one second without lease calls.
	idle struct{ cpu, alloc float64 }
}

// window is the result of a load, and what it cost the server beyond the idle cost. cpu is in
// microseconds.
type window struct {
	result
	cpu, alloc float64
}

func (w *window) add(other window) {
	w.Ops += other.Ops
	w.Took += other.Took
	w.cpu += other.cpu
	w.alloc += other.alloc
}

// divide converts the costs into those of one operation. It fails if there were too few operations
// for a reliable figure.
func (w *window) divide(op string) error {
	if w.Ops < 100 && op != opList {
		return fmt.Errorf("%s: only %d operations", op, w.Ops)
	}
	if w.Ops == 0 || w.cpu <= 0 {
		return fmt.Errorf("%s: %d operations in %g µs of CPU", op, w.Ops, w.cpu)
	}
	w.cpu /= float64(w.Ops)
	w.alloc /= float64(w.Ops)
	return nil
}

func startServer(ctx context.Context, load *harness.Role, args ...string) (*server, error) {
	var ready reading
	p, err := harness.StartRole(ctx, &ready, args...)
	return &server{Role: p, load: load, addr: ready.Addr}, err
}

// do measures an order with the usual lists in the background.
func (s *server) do(o order) (window, error) {
	o.Lists = listsPerSecond
	return s.measure(o)
}

// measure executes an order, and reads the server's CPU time and allocations before and after it.
func (s *server) measure(o order) (w window, err error) {
	o.Addr = s.addr
	if o.For == 0 {
		o.For = time.Minute
	}

	var before, after reading
	if err := s.Tell(command{}, &before); err != nil {
		return w, err
	}
	if err := s.load.Tell(o, &w.result); err != nil {
		return w, err
	}
	if err := s.Tell(command{}, &after); err != nil {
		return w, err
	}

	seconds := w.Took.Seconds()
	w.cpu = float64((after.CPU - before.CPU).Microseconds()) - seconds*s.idle.cpu
	w.alloc = float64(after.Alloc-before.Alloc) - seconds*s.idle.alloc
	return w, nil
}

// each is like do, but returns the cost of one operation. It fails if too few were done.
func (s *server) each(o order) (window, error) {
	w, err := s.do(o)
	if err == nil {
		err = w.divide(o.Op)
	}
	return w, err
}

func (s *server) measureIdle() error {
	s.idle = struct{ cpu, alloc float64 }{}
	w, err := s.do(order{Op: opNone, For: harness.Longer(time.Second)})
	s.idle.cpu, s.idle.alloc = w.cpu/w.Took.Seconds(), w.alloc/w.Took.Seconds()
	return err
}

// measureServers records the figures that are measured on whole servers.
func measureServers(ctx context.Context, f harness.Figures) error {
	load, err := start(ctx, "load")
	if err != nil {
		return err
	}
	api, err := startServer(ctx, load, "api")
	if err != nil {
		return err
	}
	ref, err := startServer(ctx, load, "reference")
	if err != nil {
		return err
	}

	b := bench{Figures: f, api: api, ref: ref}
	if err := b.warm(); err != nil {
		return err
	}

	for i := range runs {
		for _, step := range []func(first int) error{b.idle, b.cpu, b.p99, b.lists, b.refusals} {
			if err := step(i % 2); err != nil {
				return fmt.Errorf("run %d: %w", i+1, err)
			}
		}
	}
	return errors.Join(load.End(), api.End(), ref.End())
}
