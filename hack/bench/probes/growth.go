package main

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strconv"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

const (
	few, many = 1_000, 100_000
	// perTarget is multiplied by the number of targets to give the probe interval. The same number
	// of probes is then due each second in any fleet, about eight each time that the engine wakes,
	// so only the number of targets differs.
	perTarget = 2500 * time.Microsecond
	// growthCPU is the minimum CPU time of a turn. It is long enough for each run to include its
	// share of garbage collections, which are rare and long in a large fleet.
	growthCPU = 200 * time.Millisecond
	// growthTurns is how many turns a run has.
	growthTurns = 4
)

// task says how much CPU time an engine should spend on due probes. cost has the CPU time per
// probe, or the memory per target.
type (
	task struct{ CPU time.Duration }
	cost struct{ Nanos, TargetBytes float64 }
)

// measureGrowth records the figures that are measured on the engine alone, without a network.
func measureGrowth(ctx context.Context, f harness.Figures) error {
	var engines [2]*harness.Role
	for i, n := range []int{few, many} {
		var err error
		if engines[i], err = harness.StartRole(ctx, new(cost), "growth", strconv.Itoa(n)); err != nil {
			return err
		}
	}

	for r := range runs {
		var nanos [2]float64
		for turn := range 2 * harness.Longer(growthTurns) {
			i := (turn + r) % 2
			var c cost
			if err := engines[i].Tell(task{CPU: growthCPU}, &c); err != nil {
				return err
			}
			nanos[i] += c.Nanos / float64(harness.Longer(growthTurns))
		}
		f.Add("schedule_growth", nanos[1]/nanos[0])
		f.Add("schedule_few_nanos", nanos[0])
		f.Add("schedule_many_nanos", nanos[1])

		var c cost
		fresh, err := harness.StartRole(ctx, &c, "growth", strconv.Itoa(fleetSize))
		if err != nil {
			return err
		}
		f.Add("target_bytes", c.TargetBytes)
		if err := fresh.End(); err != nil {
			return err
		}
	}
	return errors.Join(engines[0].End(), engines[1].End())
}

// runGrowthRole runs an engine with n targets on a fake clock that advances as fast as the engine
// can follow. It first reports the memory per target once each has been probed, and then responds
// to each task with the cost of a due probe.
func runGrowthRole(ctx context.Context, n int) error {
	// With one thread, all due work has been done when this goroutine, which is last in the run
	// queue, runs again. Also, no idle thread spends CPU time on looking for work.
	runtime.GOMAXPROCS(1)

	store, prober, clock := newFleet(n, probeEvery(time.Duration(n)*perTarget, nil), unusedRoute), &noProbe{}, newLoopClock()
	before := memory()
	e, err := health.New(health.Options{Store: store, Prober: prober, Clock: clock})
	if err != nil {
		return err
	}

	go func() { _ = e.Start(ctx) }()
	for prober.count.Load() < 2*int64(n) {
		clock.advance()
	}

	ready := cost{TargetBytes: (memory() - before) / float64(n)}
	return harness.Obey(ready, func(t task) (cost, error) {
		first, begin := prober.count.Load(), harness.CPUTime()
		for harness.CPUTime()-begin < t.CPU {
			for range 100 {
				clock.advance()
			}
		}

		took, done := harness.CPUTime()-begin, prober.count.Load()-first
		if done < 1000 {
			return cost{}, fmt.Errorf("only %d probes were due in %s", done, took)
		}
		return cost{Nanos: float64(took.Nanoseconds()) / float64(done)}, nil
	})
}

// memory returns the bytes in the heap and the stacks, without garbage.
func memory() float64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return float64(m.HeapAlloc + m.StackInuse)
}
