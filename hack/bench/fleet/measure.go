package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

// measure brings up one fleet after the other, each in a world of its own, and takes the last through its life. Shared cores change
// their speed within minutes, so each start is held against the bare client next to it: the one that follows, and for the last start
// the one before.
func measure(ctx context.Context, dir string, o options) (figures, error) {
	f := figures{}
	var seconds, rates, ratios []float64
	for i := range o.starts {
		w, err := newWorld(ctx, dir, o)
		if err != nil {
			return nil, err
		}
		last := i == o.starts-1
		ready, up, err := w.start(ctx, f, last)
		if err == nil && !last {
			var rate float64
			rate, err = w.bare(ctx, float64(up.accepted("events"))/float64(w.n))
			rates = append(rates, rate)
		}
		if err := errors.Join(err, w.close()); err != nil {
			return nil, err
		}
		bare := float64(up.accepted("proxies"))/rates[len(rates)-1] + creation.Seconds()
		seconds, ratios = append(seconds, ready.Seconds()), append(ratios, ready.Seconds()/bare)
		note("start %d of %d: %.1f s against %.1f s, a ratio of %.2f", i+1, o.starts, seconds[i], bare, ratios[i])
	}
	f["fleet_ready_seconds"], f["fleet_bare_writes_per_second"] = median(seconds), median(rates)
	f["fleet_ready_ratio"], f["fleet_ready_ratio_worst"] = median(ratios), slices.Max(ratios)
	return f, nil
}

// start brings the fleet up under load, and returns how long that took and what was written for it. One that lives on then rests and
// sees restarts. No operator runs afterwards.
func (w *world) start(ctx context.Context, f figures, livesOn bool) (ready time.Duration, up tally, err error) {
	note("%d Proxies on record", w.n)
	if err := w.create(ctx); err != nil {
		return 0, nil, err
	}
	before, err := w.writes(ctx)
	if err != nil {
		return 0, nil, err
	}
	op, err := w.operator(ctx)
	if err != nil {
		return 0, nil, err
	}
	defer op.kill()
	load := w.load(ctx, op)
	defer load.end()
	if ready, err = w.untilReady(ctx, op, load); err != nil {
		return 0, nil, err
	}
	if up, err = w.writes(ctx); err != nil {
		return 0, nil, err
	}
	up = up.less(before)
	note("%d Ready after %.1f s; written: %v", w.reachable(), ready.Seconds(), up)
	err = errors.Join(op.account(ctx, f), op.heap(ctx, w.profile, ".ready"))
	if err == nil && livesOn {
		err = w.rest(ctx, op, before, f)
	}
	load.end()
	slack := 0.2
	if livesOn && w.settle >= settleTime {
		slack = 0.02 // 20 s of a quarter of an hour
	}
	if err := errors.Join(err, load.report(f, slack)); err != nil {
		return 0, nil, err
	}
	if livesOn {
		return ready, up, w.restarts(ctx, op, f)
	}
	return ready, up, op.stop()
}

// rest lets the fleet settle, and then watches it do nothing. before is what had been written when the operator started.
func (w *world) rest(ctx context.Context, op *operator, before tally, f figures) error {
	note("settling for %s", w.settle)
	if err := op.lives(ctx, w.settle); err != nil {
		return err
	}
	settled, err := w.writes(ctx)
	if err != nil {
		return err
	}
	note("written until now: %v; idle for %s", settled.less(before), w.idle)
	f["fleet_writes_per_proxy"] = float64(settled.less(before).total()) / float64(w.n)
	busy := []int{op.cmd.Process.Pid, w.proxy.Process.Pid, os.Getpid()}
	from, errFrom := cpuSeconds(busy)
	if err := op.lives(ctx, w.idle); err != nil {
		return err
	}
	to, errTo := cpuSeconds(busy)
	idle, err := w.writes(ctx)
	if err := errors.Join(errFrom, errTo, err); err != nil {
		return err
	}
	note("written meanwhile: %v", idle.less(settled))
	f["fleet_idle_writes_per_minute"] = float64(idle.less(settled).total()) / w.idle.Minutes()
	f["fleet_load_cores"] = (to - from) / w.idle.Seconds()
	_, err = w.lastReady(ctx)
	return errors.Join(err, op.swept(ctx), op.account(ctx, f), op.heap(ctx, w.profile, ".idle"))
}

// cpuSeconds is what the processes have used together: utime and stime of proc_pid_stat(5), which are in hundredths.
func cpuSeconds(pids []int) (sum float64, err error) {
	for _, pid := range pids {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
		if err != nil {
			return 0, err
		}
		var user, system float64
		if _, err := fmt.Sscan(strings.Join(strings.Fields(string(stat))[13:15], " "), &user, &system); err != nil {
			return 0, err
		}
		sum += (user + system) / 100
	}
	return sum, nil
}
