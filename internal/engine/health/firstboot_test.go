package health

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func TestProbesBackOffOnlyAfterTheFirstBoot(t *testing.T) {
	const provisioningTimeout = 5 * time.Minute

	// requested returns a proxy whose instance has the given age.
	requested := func(r *rig, age time.Duration, change ...func(*fleet.Proxy)) *fleet.Proxy {
		p := proxy("vm", change...)
		p.RequestedAt = r.clock.Now().Add(-age)
		return p
	}
	startWith := func(r *rig, p *fleet.Proxy) {
		r.store.Apply(p)
		r.start()
	}
	startHealthy := func(r *rig) {
		startWith(r, requested(r, 0))
		r.end(r.take(), good(time.Millisecond))
	}

	for _, tc := range []struct {
		name string
		// begin starts the engine. All later probes fail.
		begin func(*rig)
		// wait passes before the probes are counted, in addition to the time that a backoff needs.
		wait     time.Duration
		backsOff bool
	}{
		{name: "a new instance", begin: func(r *rig) { startWith(r, requested(r, 0)) }},
		{
			name:  "a new instance that was Unhealthy before a restart",
			begin: func(r *rig) { startWith(r, requested(r, time.Minute, reported(fleet.Unhealthy))) },
		},
		{
			name: "the replacement of a Healthy instance",
			begin: func(r *rig) {
				startHealthy(r)
				r.store.Apply(requested(r, 0, attempt(2)))
			},
		},
		{
			name:  "a request in the future",
			begin: func(r *rig) { startWith(r, requested(r, -3*time.Hour)) },
		},
		{
			name: "a request in the future, after the timeout", wait: provisioningTimeout, backsOff: true,
			begin: func(r *rig) { startWith(r, requested(r, -3*time.Hour)) },
		},
		{
			name: "a new instance, after the timeout", wait: provisioningTimeout, backsOff: true,
			begin: func(r *rig) { startWith(r, requested(r, 0)) },
		},
		{
			name: "an old instance after a restart", backsOff: true,
			begin: func(r *rig) { startWith(r, requested(r, time.Hour, reported(fleet.Unhealthy))) },
		},
		{name: "an instance that has been Healthy", backsOff: true, begin: startHealthy},
		{
			name: "an instance that was Healthy before a restart", backsOff: true,
			begin: func(r *rig) { startWith(r, requested(r, 0, reported(fleet.Healthy))) },
		},
		{
			name: "an instance that has been Healthy at another address", backsOff: true,
			begin: func(r *rig) {
				startHealthy(r)
				r.store.Apply(requested(r, 0, func(p *fleet.Proxy) { p.Endpoint.Host = "other.test" }))
			},
		},
		{
			name: "an External proxy", backsOff: true,
			begin: func(r *rig) {
				startWith(r, proxy("vendor", attempt(0), func(p *fleet.Proxy) { p.Mode = v1alpha1.ModeExternal }))
			},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			underTest(t, func(o *Options) { o.ProvisioningTimeout = provisioningTimeout }, func(r *rig) {
				tc.begin(r)
				failFor := func(d time.Duration) (probes int) {
					for range d / time.Second {
						r.clock.Step(time.Second)
						synctest.Wait()
						if len(r.pending) > 0 {
							r.end(r.take(), bad(v1alpha1.ReasonDialFailed))
							probes++
						}
					}
					return probes
				}
				failFor(time.Minute + tc.wait)

				// The interval is 10 s, so two minutes have about 12 probes, or 3 with the backoff.
				probes := failFor(2 * time.Minute)
				if tc.backsOff && (probes < 2 || probes > 4) || !tc.backsOff && probes < 10 {
					r.t.Errorf("%d probes in two minutes; want a backoff: %v", probes, tc.backsOff)
				}
			})
		})
	}
}
