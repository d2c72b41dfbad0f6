package main

import (
	"context"
	"errors"
	"slices"
	"time"
)

// measure brings up one fleet after the other, each in a new world, and keeps the last one running. Shared cores change their speed
// within minutes, so each start is compared with the bare client that follows it, and the last start with the one before.
func measure(ctx context.Context, o options) (figures, error) {
	f := figures{}
	var seconds, rates, ratios []float64
	for i := range o.starts {
		err := inWorld(ctx, o, func(w *world) error {
			last := i == o.starts-1
			ready, up, err := w.start(ctx, f, last)
			if err == nil && !last {
				var rate float64
				rate, err = w.bare(ctx, float64(up.accepted("events"))/float64(w.n))
				rates = append(rates, rate)
			}
			if seconds = append(seconds, ready.Seconds()); err != nil || len(rates) == 0 {
				return err
			}
			bare := float64(up.accepted("proxies"))/rates[len(rates)-1] + creation.Seconds()
			ratios = append(ratios, ready.Seconds()/bare)
			note("start %d of %d: %.1f s against %.1f s, a ratio of %.2f", i+1, o.starts, seconds[i], bare, ratios[i])
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	if f["fleet_ready_seconds"] = median(seconds); len(rates) > 0 {
		f["fleet_bare_writes_per_second"], f["fleet_ready_ratio"], f["fleet_ready_ratio_worst"] = median(rates), median(ratios), slices.Max(ratios)
	}
	return f, nil
}

// measureEmpty measures an operator without Proxies.
func measureEmpty(ctx context.Context, o options) (figures, error) {
	f := figures{}
	return f, inWorld(ctx, o, func(w *world) error {
		op, err := w.operator(ctx)
		if err != nil {
			return err
		}
		return errors.Join(op.lives(ctx, 5*time.Second), op.account(ctx, f), op.stop())
	})
}

// start brings the fleet up under load, and returns how long that took and what was written for it. A fleet that lives on then gets
// its full load, and restarts. No operator runs afterwards.
func (w *world) start(ctx context.Context, f figures, livesOn bool) (ready time.Duration, up tally, err error) {
	note("declaring %d Proxies", w.n)
	if err := w.create(ctx); err != nil {
		return 0, nil, err
	}
	before, err := w.writes()
	if err != nil {
		return 0, nil, err
	}
	cpu := readCPU()
	op, err := w.operator(ctx)
	if err != nil {
		return 0, nil, err
	}
	gateways, err := w.gateways(ctx)
	if err != nil {
		return 0, nil, err
	}
	load := w.load(ctx, op)
	defer load.end()
	if ready, err = w.untilReady(ctx, op, load); err != nil {
		return 0, nil, err
	}
	note("%d Ready after %.1f s; CPU in %.0f s: %v", w.reachable(), ready.Seconds(), time.Since(op.began).Seconds(), readCPU().since(cpu))
	if up, err = w.writes(); err != nil {
		return 0, nil, err
	}
	up = up.since(before)
	note("written: %v", up)
	err = errors.Join(op.account(ctx, f), w.saveProfiles(ctx, op, "ready"))
	if err == nil && livesOn {
		err = w.work(ctx, op, gateways, load, before, f)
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
		err = w.restarts(ctx, op, f)
	} else {
		err = op.stop()
	}
	for _, g := range gateways { // a new operator sends them the whole fleet again
		err = errors.Join(err, g.peak(f, "fleet_gateway_rss_mib"), g.stop())
	}
	return ready, up, err
}

// work adds the lasting leases and cooldowns and the traffic of the gateways, lets the fleet settle, and then watches it while
// no Proxy changes. before is what had been written when the operator started.
func (w *world) work(ctx context.Context, op *operator, gateways []*gateway, load *load, before tally, f figures) error {
	if err := w.fill(); err != nil {
		return err
	}
	traffic, err := w.browse(ctx, load, gateways)
	if err != nil {
		return err
	}
	note("settling for %s", w.settle)
	if err := op.lives(ctx, w.settle); err != nil {
		return err
	}
	settled, err := w.writes()
	if err != nil {
		return err
	}
	written := settled.since(before)
	note("written until now: %v; watching for %s", written, w.idle)
	f["fleet_writes_per_proxy"] = float64(written.total()) / float64(w.n)
	f["fleet_writes_per_managed"] = float64(written.in(poolsNamespace)) / float64(w.n/2)
	f["fleet_writes_per_external"] = float64(written.in(importedNamespace)) / float64(w.n/2)
	cpu := readCPU()
	if err := op.lives(ctx, w.idle); err != nil {
		return err
	}
	cpu = readCPU().since(cpu)
	idle, err := w.writes()
	if err != nil {
		return err
	}
	note("written meanwhile: %v; CPU: %v", idle.since(settled), cpu)
	f["fleet_idle_writes_per_minute"] = float64(idle.since(settled).total()) / w.idle.Minutes()
	f["fleet_operator_cores"], f["fleet_gateway_cores"] = cpu["operator"]/w.idle.Seconds(), cpu["egress-gateway"]/gatewayCount/w.idle.Seconds()
	_, err = w.lastReady(ctx)
	return errors.Join(err, w.loaded(ctx, op), op.account(ctx, f), traffic.report(ctx, w, gateways, f), w.saveProfiles(ctx, op, "idle"))
}
