package health

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func withoutJudge(o *Options) { o.JudgeURL = "" }

// crawl lets time pass while a gateway reports traffic through the named proxies twice a second. It
// returns the fewest proxies that were available meanwhile.
func (r *rig) crawl(d time.Duration, names ...string) (fewest int) {
	fewest = r.store.Len()
	for range d / (500 * time.Millisecond) {
		r.pass(500 * time.Millisecond)
		available := 0
		for _, p := range r.store.Select("", nil) {
			if p.Withheld() == fleet.WithheldNot {
				available++
			}
		}

		fewest = min(fewest, available)
		for _, name := range names {
			r.engine.Working(keyOf(name))
		}
	}
	return fewest
}

func (r *rig) answer(f func(Target) Result) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.auto = f
}

func (o *outage) then(when string, from, to int, want string) {
	o.t.Helper()
	if got := o.says(from, to); got != want {
		o.t.Fatalf("%s: %s, want %s", when, got, want)
	}
}

func refusedConnection() Result { return Result{Reason: v1alpha1.ReasonDialFailed, AtProxy: true} }

func TestTraffic_KeepsAProxyAvailableWhileItsProbesFail(t *testing.T) {
	for _, failures := range []int{1, 2, 3} {
		for _, every := range []time.Duration{time.Second, 10 * time.Second} {
			t.Run(fmt.Sprint("threshold ", failures, " interval ", every), func(t *testing.T) {
				inOutage(t, 1, func(p *fleet.Proxy) {
					p.Probe.FailureThreshold, p.Probe.Interval = failures, every
				}, withoutJudge, func(o *outage) {
					o.crawl(time.Second, "p0")
					o.heard()
					o.set(0, 1, true)
					if o.crawl(time.Minute, "p0") != 1 {
						t.Error("the proxy was unavailable")
					}

					o.expect("p0 Healthy TrafficSucceeded")
					if v := o.store.Get(keyOf("p0")).Verdict; !strings.Contains(v.Message,
						"probes are failing (broken)") {
						t.Errorf("the message is %q", v.Message)
					}

					o.set(0, 1, false)
					o.pass(2 * every)
					o.expect("p0 Healthy ProbeSucceeded")
				})
			})
		}
	}
}

func TestTraffic_DoesNotDelayTheVerdictOnADeadProxy(t *testing.T) {
	for name, tc := range map[string]struct {
		result Result
		// reports is for how long after the first failed probe traffic is still reported.
		reports time.Duration
	}{
		"it cannot reach any site, and the last report is late": {
			bad(v1alpha1.ReasonProxyRefused), 500 * time.Millisecond,
		},
		"it refuses connections, and an old tunnel still carries data": {refusedConnection(), time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			underTest(t, nil, func(r *rig) {
				r.store.Apply(proxy("a"))
				r.start()
				r.end(r.take(), good(time.Millisecond))
				r.crawl(12*time.Second, "a")

				for i := range 3 {
					r.withheld("before the third failure", fleet.WithheldNot)
					r.end(r.take(), tc.result)
					busy := max(0, min(tc.reports-time.Duration(i)*12*time.Second, 12*time.Second))
					r.crawl(busy, "a")
					r.pass(12*time.Second - busy)
				}
				r.withheld("after the third failure", fleet.WithheldUnhealthy)
			})
		})
	}
}

func TestTraffic_AProxyBecomesUnhealthyOnceItEnds(t *testing.T) {
	inOutage(t, 1, nil, withoutJudge, func(o *outage) {
		o.set(0, 1, true)
		o.crawl(time.Minute, "p0")
		o.pass(33 * time.Second)
		o.then("three probes after the last traffic", 0, 1, "1 Unhealthy")
		o.crawl(2*time.Second, "p0")
		o.then("after a lease holder has reported ok", 0, 1, "1 Healthy offered")
	})
}

func TestTraffic_SpeaksForIdleProxiesOnlyWhileTheProbeURLFailsForAll(t *testing.T) {
	t.Run("the URL is down", func(t *testing.T) {
		inOutage(t, 4, nil, withoutJudge, func(o *outage) {
			o.answer(func(t Target) Result {
				if t.Key.Name == "p3" {
					return refusedConnection()
				}
				return bad(v1alpha1.ReasonProxyRefused)
			})

			if fewest := o.crawl(2*time.Minute, "p0"); fewest != 3 {
				t.Errorf("only %d were available, want 3", fewest)
			}

			o.then("the one that refuses connections", 3, 4, "1 Unhealthy")
			o.engine.ProbeSoon(keyOf("p2"))
			o.crawl(33*time.Second, "p0")
			o.then("the one that has failed a gateway", 2, 3, "1 Unhealthy")
			o.then("the others", 0, 2, "2 Healthy offered")
		})
	})

	t.Run("the URL blocks the busy proxy", func(t *testing.T) {
		inOutage(t, 2, nil, withoutJudge, func(o *outage) {
			o.set(0, 1, true)
			o.crawl(time.Minute, "p0")
			o.set(1, 2, true)
			o.crawl(34*time.Second, "p0")
			o.then("the idle one that broke later", 1, 2, "1 Unhealthy")
		})
	})
}

func TestTraffic_BringsBackWhatBecameUnhealthyInTheOutage(t *testing.T) {
	inOutage(t, 3, nil, withoutJudge, func(o *outage) {
		o.set(2, 3, true)
		o.pass(time.Minute)
		o.set(0, 4, true)
		o.store.Apply(proxy("p3"))
		o.pass(3 * time.Minute)
		o.then("without traffic", 0, 4, "4 Unhealthy")
		o.crawl(2*time.Second, "p0")
		o.then("those that failed with the URL", 0, 2, "2 Healthy offered")
		o.then("one that failed before it, and a new one", 2, 4, "2 Unhealthy")
		o.crawl(time.Minute, "p0")

		for name, want := range map[string]bool{"p0": false, "p1": false, "p2": true, "p3": false} {
			if got, _ := o.engine.Replaceable(keyOf(name), o.store.Get(keyOf(name)).Subject()); got != want {
				t.Errorf("%s is replaceable: %t, want %t", name, got, want)
			}
		}
	})
}

func TestTraffic_KeepsVerdictsAcrossARestartDuringTheOutage(t *testing.T) {
	underTest(t, nil, func(r *rig) {
		r.answer(func(Target) Result { return bad(v1alpha1.ReasonProxyRefused) })
		r.store.Apply(proxy("busy", reported(fleet.Healthy)))
		r.store.Apply(proxy("idle", reported(fleet.Healthy)))
		r.start()
		if fewest := r.crawl(2*time.Minute, "busy"); fewest != 2 {
			t.Errorf("only %d were available, want 2", fewest)
		}
	})
}

func TestProbeURL_ItsRecoveryEndsTheBackoffOfAll(t *testing.T) {
	inOutage(t, 20, nil, withoutJudge, func(o *outage) {
		o.set(0, 20, true)
		o.pass(10 * time.Minute)
		o.set(0, 20, false)
		for o.says(0, 20) == "20 Unhealthy" {
			o.pass(time.Second)
		}
		o.pass(time.Second)
		o.then("a second after the first successful probe", 0, 20, "20 Healthy offered")
	})
}
