package health

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// vendor makes a rotating Proxy with the default interval.
func vendor(p *fleet.Proxy) {
	p.Mode, p.Rotating = v1alpha1.ModeExternal, fleet.RotatingSpec(&v1alpha1.Rotating{Username: "{username}-{id}"})
	p.Probe.Interval = v1alpha1.DefaultRotatingProbeInterval
}

func always(r Result) func(Target) Result { return func(Target) Result { return r } }

// withVendor starts an engine over one Healthy rotating Proxy, p0.
func withVendor(t *testing.T, change func(*fleet.Proxy), f func(*rig)) {
	t.Helper()
	underTest(t, nil, func(r *rig) {
		r.answer(always(good(time.Millisecond)))
		r.store.Apply(proxy("p0", vendor, change))
		r.start()
		r.pass(20 * time.Second)
		r.expect("p0 Healthy ProbeSucceeded")
		f(r)
	})
}

func unchanged(*fleet.Proxy) {}

func TestVendor_AnExhaustedAccountLeavesAndReturnsWithOneProbe(t *testing.T) {
	withVendor(t, func(p *fleet.Proxy) { p.Probe.SuccessThreshold = 3 }, func(r *rig) {
		if n := r.probesWithin(4 * time.Minute); n != 0 {
			t.Fatalf("a healthy account was probed %d times in four minutes", n)
		}

		r.answer(always(bad(v1alpha1.ReasonAccountExhausted)))
		r.engine.Working(keyOf("p0"))
		r.engine.ProbeSoon(keyOf("p0"))
		r.pass(100 * time.Millisecond)
		r.expect("p0 Unhealthy AccountExhausted")
		if got := r.store.Get(keyOf("p0")).Exhausted(); got != "broken" {
			t.Errorf("the message is %q", got)
		}

		for range 10 {
			if n := r.probesWithin(30100 * time.Millisecond); n != 1 {
				t.Fatalf("%d probes in 30 s, want 1", n)
			}
		}

		r.expect()
		r.answer(always(good(time.Millisecond)))
		if n := r.probesWithin(30 * time.Second); n != 1 {
			t.Errorf("%d probes, want 1", n)
		}
		r.expect("p0 Healthy ProbeSucceeded")
	})
}

// Tunnels that were open before the account ran out can go on carrying traffic.
func TestVendor_TrafficDoesNotOutweighAnExhaustedAccount(t *testing.T) {
	withVendor(t, unchanged, func(r *rig) {
		r.answer(always(bad(v1alpha1.ReasonTimeout)))
		r.engine.ProbeSoon(keyOf("p0"))
		r.crawl(20*time.Second, "p0")
		r.expect("p0 Healthy TrafficSucceeded")
		r.answer(always(bad(v1alpha1.ReasonAccountExhausted)))
		r.engine.ProbeSoon(keyOf("p0"))
		r.crawl(time.Minute, "p0")
		r.expect("p0 Unhealthy AccountExhausted")
		r.answer(always(bad(v1alpha1.ReasonTimeout)))
		r.crawl(3*time.Minute, "p0")
		r.expect("p0 Unhealthy Timeout")
	})
}

func TestVendor_ExhaustedAccountsAreNoSharedCauseAndAreNotHeldByOne(t *testing.T) {
	fast := func(p *fleet.Proxy) {
		vendor(p)
		p.Probe.Interval = 10 * time.Second
	}
	inOutage(t, 14, fast, nil, func(o *outage) {
		results := map[string]Result{}
		set := func(r Result, names ...string) {
			o.mu.Lock()
			defer o.mu.Unlock()
			for _, name := range names {
				results[name] = r
			}
		}
		o.answer(func(t Target) Result {
			o.mu.Lock()
			defer o.mu.Unlock()
			if r, ok := results[t.Key.Name]; ok {
				return r
			}
			return good(time.Millisecond)
		})
		want := func(reason string, names ...string) {
			t.Helper()
			for _, name := range names {
				if v := o.store.Get(keyOf(name)).Verdict; v.Reason != reason {
					t.Fatalf("%s: got %+v, want %s", name, v, reason)
				}
			}
		}
		o.judgeDown.Store(true)
		set(bad(v1alpha1.ReasonAccountExhausted), "p0", "p1", "p2", "p3", "p4", "p5", "p6")
		set(bad(v1alpha1.ReasonTimeout), "p7")
		o.pass(time.Minute)
		want(v1alpha1.ReasonTimeout, "p7")

		set(bad(v1alpha1.ReasonTimeout), "p8", "p9", "p10", "p11", "p12", "p13")
		o.pass(time.Minute)
		want(v1alpha1.ReasonSharedCauseSuspected, "p13")
		set(bad(v1alpha1.ReasonAccountExhausted), "p13")
		o.pass(20 * time.Second)
		want(v1alpha1.ReasonAccountExhausted, "p0", "p6", "p13")
		if v := o.store.Get(keyOf("p13")).Verdict; v.Held || v.Health != fleet.Unhealthy {
			t.Errorf("got %+v", v)
		}
	})
}

func TestVendor_AFailureReportedDuringAProbeGetsAnotherProbe(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("p0", vendor))
		r.start()
		first := r.take()
		r.engine.ProbeSoon(keyOf("p0"))
		r.end(first, good(time.Millisecond))
		r.pass(1100 * time.Millisecond)
		r.end(r.take(), bad(v1alpha1.ReasonAccountExhausted))
		r.expect("p0 Healthy ProbeSucceeded", "p0 Unhealthy AccountExhausted")
	})
}

func TestVendor_OneFailedProbeCostsSeconds(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.store.Apply(proxy("p0", vendor))
		r.start()
		for _, result := range []Result{bad(v1alpha1.ReasonTimeout), good(time.Millisecond)} {
			r.end(r.take(), result)
			r.pass(5100 * time.Millisecond)
		}
		r.idle()
		r.expect("p0 Healthy ProbeSucceeded")
	})
}

func TestVendor_AnOutageIsConfirmedSoonAndThenProbedEveryTwoMinutes(t *testing.T) {
	withVendor(t, unchanged, func(r *rig) {
		r.answer(always(refusedConnection()))
		r.engine.ProbeSoon(keyOf("p0"))
		r.pass(9 * time.Second)
		r.expect()
		r.pass(2 * time.Second)
		r.expect("p0 Unhealthy DialFailed")

		for _, pause := range []time.Duration{30 * time.Second, time.Minute, 2 * time.Minute, 2 * time.Minute} {
			if n := r.probesWithin(pause); n != 1 {
				t.Fatalf("%d probes in %v, want 1", n, pause)
			}
		}
	})
}

// Earlier traffic has outweighed the failed probes. It must not keep an account available for
// minutes after that has stopped working.
func TestVendor_AnOutageIsConfirmedSoonAfterTrafficHasOutweighedProbes(t *testing.T) {
	rejectedLogin := Result{Reason: v1alpha1.ReasonProxyAuthFailed, AtProxy: true}
	for name, c := range map[string]struct {
		result Result
		// alsoWorked says that the gateway's report of the failure also has traffic from just before it.
		alsoWorked bool
	}{
		"the vendor rejects the credentials": {result: rejectedLogin, alsoWorked: true},
		"the vendor refuses connections":     {result: refusedConnection(), alsoWorked: true},
		"the vendor does not respond":        {result: bad(v1alpha1.ReasonTimeout)},
	} {
		t.Run(name, func(t *testing.T) {
			withVendor(t, unchanged, func(r *rig) {
				r.answer(always(bad(v1alpha1.ReasonTimeout)))
				r.engine.ProbeSoon(keyOf("p0"))
				r.crawl(20*time.Second, "p0")
				r.expect("p0 Healthy TrafficSucceeded")
				if n := r.probesWithin(time.Minute); n != 0 {
					t.Fatalf("an account that carries traffic was probed %d times in a minute", n)
				}

				r.answer(always(c.result))
				r.engine.ProbeSoon(keyOf("p0"))
				if c.alsoWorked {
					r.engine.Working(keyOf("p0"))
				}
				r.pass(11 * time.Second)
				r.expect("p0 Unhealthy " + c.result.Reason)
			})
		})
	}
}

func TestVendor_IsProbedSoonAfterARestartIfItIsUnavailable(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.answer(always(good(time.Millisecond)))
		r.store.Apply(proxy("p0", vendor, reported(fleet.Unhealthy), func(p *fleet.Proxy) {
			p.Reported.Reason = v1alpha1.ReasonAccountExhausted
		}))
		r.start()
		r.pass(5100 * time.Millisecond)
		r.expect("p0 Healthy ProbeSucceeded")
	})
}

func TestVendor_OnlyAChangeOfItsSpecIsProbedAtOnce(t *testing.T) {
	withVendor(t, unchanged, func(r *rig) {
		r.answer(nil)
		r.store.Apply(proxy("p0", vendor))
		r.pass(time.Second)
		r.idle()
		r.store.Apply(proxy("p0", vendor, func(p *fleet.Proxy) { p.Rotating.Username = "new-{id}" }))
		synctest.Wait()
		if got := r.take().target.Rotating.Username; got != "new-{id}" {
			t.Errorf("the probe has the template %q", got)
		}
	})
}
