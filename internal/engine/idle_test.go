package engine_test

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// idleRig is an engine in virtual time, whose probes use no sockets.
type idleRig struct {
	*engine.Engine
	t      *testing.T
	loader *engine.Loader

	mu sync.Mutex
	// probes counts the probes by the name of their list.
	probes map[string]int
	// fails reports whether the nth probe of a list fails.
	fails func(list, entry string, nth int) bool
}

func withIdleRig(t *testing.T, test func(*idleRig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &idleRig{t: t, probes: map[string]int{}}
		r.kill("")
		var err error
		r.Engine, err = engine.New(engine.Options{Fleet: fleet.NewStore(),
			Clock: clock.RealClock{}, Health: health.Options{
				Prober: r, Tick: 10 * time.Second,
			}})
		if err != nil {
			t.Fatal(err)
		}

		r.loader = engine.NewLoader(r.Engine, nil)
		go r.Health.Start(t.Context())
		go r.Ledger.Start(t.Context())
		test(r)
	})
}

func (r *idleRig) Probe(_ context.Context, target health.Target) health.Result {
	r.mu.Lock()
	defer r.mu.Unlock()
	list := r.Fleet.Get(target.Key).Attributes["list"]
	r.probes[list]++
	if r.fails(list, target.Key.Name, r.probes[list]) {
		return health.Result{Reason: v1alpha1.ReasonDialFailed, Message: "refused", AtProxy: true}
	}
	return health.Result{OK: true, Reason: v1alpha1.ReasonProbeSucceeded}
}

func (r *idleRig) failIf(fails func(list, entry string, nth int) bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fails = fails
}

// kill makes the probes of one list fail, and all others pass.
func (r *idleRig) kill(dead string) {
	r.failIf(func(list, _ string, _ int) bool { return list == dead })
}

func (r *idleRig) load(list string, entries int, changes ...func(*v1alpha1.Proxy)) {
	var all []*v1alpha1.Proxy
	for i := range entries {
		p := parse[v1alpha1.Proxy](r.t,
			fmt.Sprintf("spec: {mode: External, attributes: {list: %s}, endpoint: {host: %[1]s.test, port: %d}}",
				list, i+1))[0]
		p.ObjectMeta = metav1.ObjectMeta{
			Namespace: "ns", Name: fmt.Sprint(list, i), Labels: map[string]string{v1alpha1.LabelSource: list},
		}
		for _, change := range changes {
			change(p)
		}
		all = append(all, p)
	}
	r.loader.SetProxies(list, all, nil)
}

// pass lets virtual time pass, and returns the probes of each list in it.
func (r *idleRig) pass(d time.Duration) map[string]int {
	<-time.After(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	probes := r.probes
	r.probes = map[string]int{}
	return probes
}

// wantIdle watches lists of ten entries for three minutes.
func (r *idleRig) wantIdle(idle map[string]bool) {
	r.t.Helper()
	probes := r.pass(3 * time.Minute)
	for list, want := range idle {
		if n := probes[list]; want && n > 10 || !want && n < 40 {
			r.t.Errorf("the list %s got %d probes, want idle=%t", list, n, want)
		}
	}
}

func (r *idleRig) acquire(list string) lease.Lease {
	r.t.Helper()
	query := lease.Query{Selector: map[string]string{"list": list}, Schemes: lease.AllSchemes}
	l, err := r.Ledger.Acquire(r.t.Context(), lease.Request{Query: query, TTL: time.Hour, Wait: 35 * time.Second})
	if err != nil {
		r.t.Fatal(err)
	}
	return l
}

func (r *idleRig) available(list string) (n int) {
	for _, p := range r.Fleet.Select("", map[string]string{"list": list}) {
		if p.Withheld() == fleet.WithheldNot {
			n++
		}
	}
	return n
}

const untilIdle = 13 * time.Minute

func withInterval(p *v1alpha1.Proxy) {
	p.Spec.HealthCheck = &v1alpha1.HealthCheck{Interval: v1alpha1.NewDuration(v1alpha1.DefaultProbeInterval)}
}

func TestIdle_AHundredEntriesTakeLessThanAGigabyteAMonth(t *testing.T) {
	const bytesPerProbe, hours = 6000, 3
	for name, fails := range map[string]func(_, entry string, nth int) bool{
		"all work":               func(_, _ string, _ int) bool { return false },
		"half are dead":          func(_, entry string, _ int) bool { return entry < "a54" },
		"one probe in 50 is bad": func(_, _ string, nth int) bool { return nth%50 == 0 },
	} {
		withIdleRig(t, func(r *idleRig) {
			r.failIf(fails)
			r.load("a", 100)
			r.pass(untilIdle)
			r.load("a", 100) // Loading a list again does not count as using it.
			probes := r.pass(hours * time.Hour)["a"]
			gigabytes := float64(probes) * bytesPerProbe * 30 * 24 / hours / 1e9
			r.t.Logf("%s: %d probes, which is %.2f GB a month", name, probes, gigabytes)
			if gigabytes > 1 || probes < 100*hours {
				r.t.Errorf("%s: want at most 1 GB, and a probe of each entry in each hour", name)
			}
		})
	}
}

func TestIdle_AppliesOnlyToListsWithoutAStatedInterval(t *testing.T) {
	withIdleRig(t, func(r *idleRig) {
		r.load("a", 10)
		r.load("stated", 10, withInterval)
		r.load("unlisted", 10, func(p *v1alpha1.Proxy) { p.Labels = nil })
		r.pass(7 * time.Minute)
		r.wantIdle(map[string]bool{"a": false})
		r.pass(time.Minute)
		r.wantIdle(map[string]bool{"a": true, "stated": false, "unlisted": false})
		r.load("a", 10, withInterval)
		r.wantIdle(map[string]bool{"a": false})
	})
}

func TestIdle_AUseRestoresTheIntervalOfItsListForTenMinutes(t *testing.T) {
	for name, use := range map[string]func(*idleRig, lease.Lease){
		"a lease":        func(r *idleRig, _ lease.Lease) { r.acquire("a") },
		"a renewal":      func(r *idleRig, l lease.Lease) { r.Ledger.Renew(r.t.Context(), l.ID, "", time.Hour) },
		"a report of ok": func(r *idleRig, l lease.Lease) { r.Health.Working(l.Proxy.Key) },
		"a request": func(r *idleRig, l lease.Lease) {
			r.Ledger.ReportGateway(r.t.Context(), lease.GatewayReport{
				Gateway: "g", Used: []types.NamespacedName{l.Proxy.Key},
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			withIdleRig(t, func(r *idleRig) {
				r.load("a", 10)
				r.load("b", 10)
				held := r.acquire("a")
				r.pass(untilIdle)
				use(r, held)
				r.wantIdle(map[string]bool{"a": false, "b": true})
				r.pass(8 * time.Minute)
				r.wantIdle(map[string]bool{"a": true})
			})
		})
	}
}

func TestIdle_TheDeathAndTheReturnOfAWholeListAreSoonFound(t *testing.T) {
	withIdleRig(t, func(r *idleRig) {
		r.load("a", 100)
		r.pass(untilIdle)
		r.kill("a")
		r.pass(9 * time.Minute)
		if n := r.available("a"); n != 0 {
			r.t.Errorf("%d dead entries are available", n)
		}

		r.pass(untilIdle)
		r.kill("")
		r.pass(9 * time.Minute)
		if n := r.available("a"); n != 100 {
			r.t.Errorf("only %d entries have returned", n)
		}
	})
}

func TestIdle_ARequestFindsAnEntryThatHasRecovered(t *testing.T) {
	for _, asked := range []string{"cheap", "dear"} {
		withIdleRig(t, func(r *idleRig) {
			r.kill("cheap")
			r.load("cheap", 1)
			r.load("dear", 1, func(p *v1alpha1.Proxy) { p.Spec.Tier = 1 })
			r.pass(untilIdle)
			r.kill("")
			r.acquire(asked)
			r.pass(35 * time.Second)
			if r.available("cheap") != 1 {
				r.t.Errorf("a request for the %s list has not brought the cheap entry back", asked)
			}
		})
	}
}

func TestIdle_OldSuccessesDoNotHideAnOutageOfTheProbeURL(t *testing.T) {
	withIdleRig(t, func(r *idleRig) {
		r.load("a", 20)
		r.load("busy", 6, withInterval)
		r.pass(untilIdle)
		r.kill("busy")
		r.pass(3 * time.Minute)
		p := r.Fleet.Get(types.NamespacedName{Namespace: "ns", Name: "busy0"})
		if replaceable, _ := r.Health.Replaceable(p.Key, p.Subject()); replaceable {
			r.t.Error("a proxy may be replaced although all that are probed regularly fail")
		}
	})
}
