package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

// measure takes the fleet through its life.
func measure(ctx context.Context, w *world, f figures) error {
	note("%d Proxies on record", w.n)
	if err := w.create(ctx); err != nil {
		return err
	}
	before, err := w.writes(ctx)
	if err != nil {
		return err
	}
	op, err := w.operator(ctx)
	if err != nil {
		return err
	}
	defer op.kill()
	load := w.load(ctx, op)
	defer load.end()
	ready, err := w.untilReady(ctx, op, load)
	if err != nil {
		return err
	}
	up, err := w.writes(ctx)
	if err != nil {
		return err
	}
	up = up.less(before)
	note("%d Ready after %.1f s; written: %v", w.reachable(), ready.Seconds(), up)
	f["fleet_ready_seconds"] = ready.Seconds()
	if err := errors.Join(op.account(ctx, f), op.heap(ctx, w.profile, ".ready")); err != nil {
		return err
	}
	if err := w.rest(ctx, op, before, f); err != nil {
		return err
	}
	load.end()
	if err := load.report(f); err != nil {
		return err
	}
	note("a restart")
	if err := w.restarts(ctx, op, f); err != nil {
		return err
	}
	note("a bare client")
	writes, events := up.accepted("proxies"), up.accepted("events")
	rate, err := w.bare(ctx, float64(events)/float64(w.n))
	if err != nil {
		return err
	}
	f["fleet_bare_writes_per_second"] = rate
	f["fleet_ready_ratio"] = ready.Seconds() / (float64(writes)/rate + creation.Seconds())
	return nil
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
	return errors.Join(err, op.account(ctx, f), op.heap(ctx, w.profile, ".idle"))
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
