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
	// turns is how many turns each prober has in a run. probes is how many probes it sends in a
	// turn, and concurrency is how many of them run at a time.
	turns, probes, concurrency = 5, 200, 8
	// quietTime is for how long in each run the engine runs without the probers.
	quietTime = 1500 * time.Millisecond
)

// measureCPU records the CPU time of a probe, and the engine's overhead for each probe.
func measureCPU(ctx context.Context, s *site, f harness.Figures) error {
	arg, err := s.arg()
	if err != nil {
		return err
	}

	c := cpuComparison{f: f}
	if c.idle, err = harness.StartRole(ctx, new(meter), "idle"); err != nil {
		return err
	}
	for i, role := range []string{roleProber, roleReference} {
		if c.probers[i], err = harness.StartRole(ctx, new(harness.Nothing), role, arg); err != nil {
			return err
		}
		if err := c.probers[i].Tell(round{Probes: probes}, new(spent)); err != nil {
			return err
		}
	}

	for r := range runs {
		if err := c.run(r); err != nil {
			return err
		}
	}
	return errors.Join(c.probers[0].End(), c.probers[1].End(), c.idle.End())
}

// cpuComparison holds the two probers, ours first, and an engine with 10,000 targets that runs
// throughout. The engine's 333 probes a second use a small part of a core.
type cpuComparison struct {
	f       harness.Figures
	probers [2]*harness.Role
	idle    *harness.Role
}

// run lets the probers alternate, and takes the CPU time that the engine uses meanwhile as its
// overhead. The engine and the reference then run under the same conditions. On an idle machine,
// each wake-up of the engine would include the cost of leaving an idle state, which depends on the
// machine. That case is measured as well, as a figure without a bound.
func (c *cpuComparison) run(r int) error {
	alone, err := c.overhead(func() error {
		<-time.After(harness.Longer(quietTime))
		return nil
	})
	if err != nil {
		return err
	}

	var cpu [2]time.Duration
	overhead, err := c.overhead(func() error {
		for turn := range 2 * harness.Longer(turns) {
			// Each prober goes first as often as the other.
			i := (turn + turn/2 + r) % 2
			var s spent
			if err := c.probers[i].Tell(round{Probes: probes}, &s); err != nil {
				return err
			}
			cpu[i] += s.CPU
		}
		return nil
	})
	if err != nil {
		return err
	}

	made := int64(harness.Longer(turns) * probes)
	ours, reference := micros(cpu[0], made), micros(cpu[1], made)
	c.f.Add("probe_cpu_ratio", ours/reference)
	c.f.Add("probe_overhead_ratio", overhead/reference)
	c.f.Add("probe_cpu_micros", ours)
	c.f.Add("reference_probe_cpu_micros", reference)
	c.f.Add("probe_overhead_micros", overhead)
	c.f.Add("probe_overhead_rest_micros", alone)
	return nil
}

// overhead returns the microseconds that the engine uses for each probe that is due while f runs.
func (c *cpuComparison) overhead(f func() error) (float64, error) {
	var before, after meter
	if err := c.idle.Tell(harness.Nothing{}, &before); err != nil {
		return 0, err
	}
	if err := f(); err != nil {
		return 0, err
	}
	if err := c.idle.Tell(harness.Nothing{}, &after); err != nil {
		return 0, err
	}

	due := after.Probes - before.Probes
	if due < 100 {
		return 0, fmt.Errorf("only %d probes were due", due)
	}
	return micros(after.CPU-before.CPU, due), nil
}

func micros(d time.Duration, times int64) float64 {
	return float64(d.Nanoseconds()) / 1000 / float64(times)
}
