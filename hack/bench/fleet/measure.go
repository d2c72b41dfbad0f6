package main

import (
	"context"
	"errors"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// measure takes one fleet through its phases, in a world of its own.
func measure(ctx context.Context, o options, programs *harness.Sandbox) (harness.Figures, error) {
	r := &run{f: harness.Figures{"fleet_proxies": {float64(o.n)}}}
	return r.f, harness.InSandbox(func(s *harness.Sandbox) (err error) {
		if r.world, err = newWorld(ctx, o, s, programs); err != nil {
			return err
		}
		for _, phase := range []func(context.Context) error{r.empty, r.start, r.work, r.restart, r.compareStart} {
			if err := phase(ctx); err != nil {
				return err
			}
		}
		return nil
	})
}

// run holds the state that one phase passes to the next.
type run struct {
	*world
	f        harness.Figures
	operator *operator
	gateways []*gateway
	load     *load
	// declared counts the writes before the operator started. up counts the writes from then until
	// all Proxies were Ready.
	declared, up tally
}

// empty measures an operator without Proxies.
func (r *run) empty(ctx context.Context) error {
	op, err := r.startOperator(ctx)
	if err != nil {
		return err
	}
	if err := op.Lives(ctx, 5*time.Second); err != nil {
		return err
	}

	families, err := harness.Scrape(ctx, op.metrics)
	r.f.Add("fleet_empty_heap_mib", liveHeapMiB(families))
	r.f.Add("fleet_empty_rss_mib", op.PeakMiB())
	return errors.Join(err, op.Stop())
}

// start declares the fleet and brings it up under load.
func (r *run) start(ctx context.Context) (err error) {
	harness.Note("declaring %d Proxies", r.n)
	if err := r.create(ctx); err != nil {
		return err
	}
	if r.declared, err = r.writes(nil); err != nil {
		return err
	}

	if r.operator, err = r.startOperator(ctx); err != nil {
		return err
	}
	if r.gateways, err = r.startGateways(ctx); err != nil {
		return err
	}

	r.load = r.startLoad(ctx, r.operator)
	ready, err := r.untilReady(ctx, r.operator, r.load)
	if err != nil {
		return err
	}

	r.f.Add("fleet_ready_seconds", ready.Seconds())
	r.up, err = r.writes(r.declared)
	harness.Note("%d are Ready after %.0f s; written: %v", r.reachable(), ready.Seconds(), r.up)
	return errors.Join(err, r.saveProfiles(ctx, r.operator, "ready"))
}

// work adds the lasting leases and cooldowns and the traffic of the gateways, lets the fleet
// settle, and then watches it while no Proxy changes.
func (r *run) work(ctx context.Context) error {
	defer r.load.end()
	if err := r.fill(ctx); err != nil {
		return err
	}
	tunnels, err := r.browse(ctx, r.load, r.gateways)
	if err != nil {
		return err
	}

	harness.Note("settling for %s, then watching for %s", r.settle, r.idle)
	if err := r.operator.Lives(ctx, r.settle); err != nil {
		return err
	}
	settled, err := r.writes(r.declared)
	if err != nil {
		return err
	}

	r.load.leases.reset()
	operatorCPU, gatewayCPU := r.operator.CPUSeconds(), r.gateways[0].CPUSeconds()
	if err := r.operator.Lives(ctx, r.idle); err != nil {
		return err
	}
	r.f.Add("fleet_operator_cores", (r.operator.CPUSeconds()-operatorCPU)/r.idle.Seconds())
	r.f.Add("fleet_gateway_cores", (r.gateways[0].CPUSeconds()-gatewayCPU)/r.idle.Seconds())

	written, err := r.writes(r.declared)
	if err != nil {
		return err
	}
	harness.Note("written: %v", written)

	r.f.Add("fleet_writes_per_proxy", written.changes()/float64(r.n))
	r.f.Add("fleet_writes_per_managed", written.changesIn(poolsNamespace)/float64(r.n/2))
	r.f.Add("fleet_writes_per_external", written.changesIn(importedNamespace)/float64(r.n/2))
	r.f.Add("fleet_latency_corrections", written.count(func(w request) bool { return w.correction }))
	r.f.Add("fleet_idle_writes_per_minute", (written.changes()-settled.changes())/r.idle.Minutes())
	r.f.Add("fleet_tunnels_percent", tunnels.percentOf(r.tunnelRate()))
	r.f.Add("fleet_leases_percent", r.load.leases.percentOf(r.leaseRate()))
	r.f.Add("fleet_lease_p99_millis", r.load.leases.p99Millis())

	_, err = r.lastReady(ctx)
	return errors.Join(err, r.load.leases.err(), tunnels.err(), r.checkOperator(ctx, r.operator, r.f), r.checkGateways(ctx, r.gateways),
		r.saveProfiles(ctx, r.operator, "idle"))
}

// restart measures the time from a clean stop to the first lease, and the peak memory of all
// programs. It then stops them.
func (r *run) restart(ctx context.Context) error {
	listed, err := r.list(ctx, func(*v1alpha1.Proxy) {})
	if err != nil {
		return err
	}

	peak, began := r.operator.PeakMiB(), time.Now()
	if err := r.operator.Stop(); err != nil {
		return err
	}
	next, err := r.startOperator(ctx)
	if err != nil {
		return err
	}

	c := &crawler{address: r.api}
	defer c.disconnect()
	if err := next.Await(ctx, 2*time.Minute, func() error { return c.acquire(ctx, "de", "shop.example", time.Minute) }); err != nil {
		return err
	}
	r.f.Add("fleet_restart_seconds", time.Since(began).Seconds())
	r.f.Add("fleet_restart_ratio", time.Since(began).Seconds()/listed.Seconds())

	// The memory of the first reconciles must be included, and a new operator sends the whole fleet
	// to the gateways again.
	err = next.Lives(ctx, time.Duration(r.n)*2*time.Millisecond)
	r.f.Add("fleet_rss_mib", max(peak, next.PeakMiB()))
	r.f.Add("fleet_gateway_rss_mib", max(r.gateways[0].PeakMiB(), r.gateways[1].PeakMiB()))
	return errors.Join(err, next.Stop(), r.gateways[0].Stop(), r.gateways[1].Stop())
}

// compareStart compares the start with a bare client that makes the same writes on an otherwise
// idle machine.
func (r *run) compareStart(ctx context.Context) error {
	rate, err := r.bare(ctx, r.up.accepted("events")/float64(r.n))
	r.f.Add("fleet_ready_ratio", r.f.Median("fleet_ready_seconds")/(r.up.accepted("proxies")/rate+creationTime.Seconds()))
	return err
}
