package health

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// letWork makes the probes of the named proxies pass from now on, and all others fail.
func (r *rig) letWork(names ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.auto = func(t Target) Result {
		if slices.Contains(names, t.Key.Name) {
			return good(time.Millisecond)
		}
		return Result{Reason: v1alpha1.ReasonProxyRefused, Message: "broken", AtProxy: true}
	}
}

// wantProbes lets d pass, and checks the number of probes in that time.
func (r *rig) wantProbes(d time.Duration, least, most int) {
	r.t.Helper()
	if n := r.probesWithin(d); n < least || n > most {
		r.t.Errorf("%d probes in %s, want %d to %d", n, d, least, most)
	}
}

func (r *rig) wantHealth(name string, want fleet.Health) {
	r.t.Helper()
	if got := r.health(name); got != want {
		r.t.Fatalf("%s is %s, want %s", name, healthName(got), healthName(want))
	}
}

func probedRarely(p *fleet.Proxy) { p.Probe.Interval = 10 * time.Minute }

// breakDown makes the proxy "a" Unhealthy after it has worked.
func (r *rig) breakDown(change ...func(*fleet.Proxy)) {
	r.store.Apply(proxy("a", append(change, probedRarely)...))
	r.letWork("a")
	r.start()
	r.pass(time.Second)
	r.letWork()
	r.engine.Doubt(keyOf("a"))
	r.pass(3500 * time.Millisecond)
	r.wantHealth("a", fleet.Unhealthy)
}

func TestAwaited_AFailingProxyIsProbedEverySecondOnlyWhileARequestWaits(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.breakDown()
		r.wantProbes(10*time.Second, 0, 0)
		other := r.engine.Awaited(policy.Filter{Namespaces: []string{"other"}})
		defer other()

		r.wantProbes(10*time.Second, 0, 0)
		first, second := r.engine.Awaited(policy.Filter{}), r.engine.Awaited(policy.Filter{})
		first()
		r.wantProbes(10*time.Second, 9, 11)
		second()
		r.wantProbes(10*time.Second, 0, 0)
	})
}

func TestAwaited_NothingIsProbedEarlyWhileAnotherProxyWorks(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.breakDown()
		r.letWork("b")
		r.store.Apply(proxy("b", probedRarely))
		r.pass(time.Second)
		defer r.engine.Awaited(policy.Filter{})()
		r.wantProbes(10*time.Second, 0, 0)
	})
}

func TestAwaited_ManyDeadProxiesShareFewProbesAndDelayNoRestart(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		for n := range 1000 {
			r.store.Apply(proxy(fmt.Sprint("dead", n), probedRarely, func(p *fleet.Proxy) {
				p.Probe.FailureThreshold = 1
			}))
		}

		r.breakDown()
		r.pass(5 * time.Second)
		defer r.engine.Awaited(policy.Filter{})()
		r.wantProbes(10*time.Second, 45, 55)
		r.letWork("a")
		r.pass(1500 * time.Millisecond)
		r.wantHealth("a", fleet.Healthy)
	})
}

func TestAwaited_APaidProxyIsProbedRarelyAfterAMinute(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.breakDown(func(p *fleet.Proxy) { p.Price.PerGB = 1 })
		defer r.engine.Awaited(policy.Filter{})()
		r.wantProbes(time.Minute, 55, 61)
		r.wantProbes(time.Minute, 3, 4)
	})
}

func TestDoubt_AWorkingProxyGetsAtMostThreeProbesInItsInterval(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("a", func(p *fleet.Proxy) { p.Probe.Interval = 30 * time.Second }))
		r.letWork("a")
		r.start()
		for range 60 {
			r.pass(time.Second)
			r.engine.Doubt(keyOf("a"))
		}

		r.mu.Lock()
		defer r.mu.Unlock()
		if n := len(r.probes) - 1; n < 5 || n > 6 {
			t.Errorf("%d probes have followed the first in two intervals, want 5 or 6", n)
		}
	})
}

func TestDoubt_AProxyThatHasCarriedTrafficSinceIsProbedAgainUnlessItIsPaid(t *testing.T) {
	for probes, price := range map[int]func(*fleet.Proxy){
		1: func(*fleet.Proxy) {}, 0: func(p *fleet.Proxy) { p.Price.PerGB = 1 },
	} {
		underTest(t, nil, func(r *rig) {
			r.store.Apply(proxy("a", probedRarely, price))
			r.letWork("a")
			r.start()
			r.engine.Doubt(keyOf("a"))
			r.pass(3 * time.Second)
			r.engine.Working(keyOf("a"))
			r.wantProbes(time.Second, 0, 0)
			r.engine.Doubt(keyOf("a"))
			r.wantProbes(2*time.Second, probes, probes)
		})
	}
}
