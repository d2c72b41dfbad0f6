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
	// clients is how many connections lease at one time, crowd how many do when a pool is exhausted.
	clients, crowd = 16, 2000
	// crowdTurns is how often the crowd asks crowdCalls times for what it gets, and as often for what it does not.
	crowdTurns, crowdCalls = 4, 2 * crowd
	listsPerSecond         = 5
	marshalTimes           = 50
	// turns is how often each server has its turn in an open loop.
	turns = 8
	// Each server is loaded for cpuRun in a run of lease_cpu_ratio, in turns of cpuTurn. One list in turnsPerList turns keeps the
	// rate of lists that the idle cost includes.
	cpuRun, cpuTurn = 3 * time.Second, 50 * time.Millisecond
	turnsPerList    = int(time.Second / listsPerSecond / cpuTurn)
)

// server is a server process and how the load generator reaches it.
type server struct {
	*harness.Role
	load *harness.Role
	addr string
	// idle is what a second without lease calls costs.
	idle struct{ cpu, alloc float64 }
}

// window is what a load did and what it cost the server beyond a run without it. CPU is in microseconds.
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

// divide turns the costs into those of one operation. It fails if too little was done to tell.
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

// do measures an order with the usual lists beside it.
func (s *server) do(o order) (window, error) {
	o.Lists = listsPerSecond
	return s.measure(o)
}

// measure carries out an order between two readings of the server's meters.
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

// each is do for orders that must get something done; what it cost is then that of one operation.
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

// measureServers fills in the figures that come from whole servers.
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
