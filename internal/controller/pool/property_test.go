package pool

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// The world checks the surge and maxUnavailable at every write. This test supplies the disorder,
// and checks that the pool recovers from it and can be deleted.
func TestPool_KeepsItsBoundsUnderRandomEditsAndFaults(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := started(t, `{replicas: 4, rotation: {afterBans: 1}}`)
		pick := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(t, label) }
		member := func(do func(name string)) func(*rapid.T) {
			return func(t *rapid.T) {
				if names := w.names(isLive); len(names) > 0 {
					do(rapid.SampledFrom(names).Draw(t, "member"))
				}
			}
		}
		past := []*objects{w.snapshot()}
		t.Repeat(map[string]func(*rapid.T){
			"scale": func(t *rapid.T) {
				w.edit(fmt.Sprintf(pick("how", `{replicas: %d, autoscaling: null}`,
					`{replicas: null, autoscaling: {minReplicas: %d, maxReplicas: 12, loadPerProxy: 1}}`),
					rapid.IntRange(0, 12).Draw(t, "size")))
			},
			"edit": func(*rapid.T) { w.edit(pick("edit", edits...)) },
			"quota": func(t *rapid.T) {
				w.quota[pick("zone", "", "a", "b")] = rapid.IntRange(0, 16).Draw(t, "quota")
			},
			"lease": func(*rapid.T) {
				// there may be no proxy
				_, _ = w.ledger.Acquire(context.Background(), lease.Request{TTL: 5 * time.Minute})
			},
			"ban":           member(func(name string) { w.report(name, lease.ResultBanned) }),
			"requests wait": func(*rapid.T) { w.waitInGateway("shop.example") },
			"break":         member(func(name string) { w.broken[name] = true }),
			"drift":         member(func(name string) { w.drifted[name] = true }),
			"delete":        member(w.deleteProxy),
			"wait":          func(t *rapid.T) { w.run(time.Duration(rapid.IntRange(1, 80).Draw(t, "ticks")) * resync) },
			"cloud": func(*rapid.T) {
				w.clock.Step(resync)
				w.advanceCloud()
			},
			"stale": func(t *rapid.T) {
				w.cachedPool, w.cachedProxies = rapid.SampledFrom(past).Draw(t,
					"pool"), rapid.SampledFrom(past).Draw(t, "proxies")
				_ = w.reconcile()
				w.cachedPool, w.cachedProxies = nil, nil
			},
			"kill": func(t *rapid.T) {
				w.kill(rapid.IntRange(0, 6).Draw(t, "write"), pick("write is", "lost", "stored", "late"))
			},
			"": func(*rapid.T) { past = append(past, w.snapshot()) },
		})

		clear(w.quota)
		clear(w.broken)
		w.edit(`{replicas: 5, autoscaling: null, placements: null, rotation: null, template: {spec: {provider: cloud, placement: {image: final}, healthCheck: null}}}`)
		w.settle()
		before := w.writes
		if w.run(time.Hour); w.writes != before {
			t.Fatalf("the settled pool made %d writes", w.writes-before)
		}

		switch pick("cascade", "background", "foreground", "finalizer removed") {
		case "background":
			w.deletePool()
		case "foreground":
			w.deletePool(metav1.FinalizerDeleteDependents)
		default:
			w.deletePool()
			w.changePool(func(p *v1alpha1.ProxyPool) { p.Finalizers = nil })
		}
		w.kill(rapid.IntRange(0, 6).Draw(t, "write"), pick("write is", "lost", "stored"))
		w.run(time.Minute)
		if len(w.proxies)+len(w.instances) > 0 ||
			w.pool != nil && slices.Contains(w.pool.Finalizers, v1alpha1.FinalizerMembers) {
			t.Fatalf("%d Proxies and %d instances are left, and the pool is %+v",
				len(w.proxies), len(w.instances), w.pool)
		}
	})
}

var edits = []string{
	`template: {spec: {placement: {image: one}}}`, `template: {spec: {placement: {image: two}}}`,
	`template: {spec: {placement: {image: bad}}}`,
	`template: {spec: {provider: missing}}`, `template: {spec: {provider: cloud}}`,
	`template: {spec: {healthCheck: {url: "http://good/"}}}`, `template: {spec: {healthCheck: {url: "http://bad/"}}}`,
	`template: {spec: {attributes: {country: de}, maxConcurrentLeases: 1}}`,
	`template: {spec: {attributes: null, maxConcurrentLeases: null}}`,
	`placements: [{name: a, weight: 3, placement: {zone: a}}, {name: b, weight: 1, placement: {zone: b}}]`,
	`placements: [{name: c, weight: 1, placement: {zone: b}}]`, `placements: null`,
	`strategy: {maxSurge: 1, maxUnavailable: 0}`, `strategy: {maxSurge: 0, maxUnavailable: 1}`,
	`strategy: {maxSurge: 50%, maxUnavailable: 25%}`,
	`strategy: null`, `rotation: {maxAge: 5m}`, `rotation: {maxPerHour: 2}`,
}

// kill reconciles, and kills the operator at its n-th write. A late write arrives after the next
// operator has read the cluster.
func (w *world) kill(n int, write string) {
	var late func() error
	w.fault = func(verb string, do func() error) error {
		switch n--; {
		case n >= 0:
			return nil
		case n == -1 && write == "stored":
			_ = do()
		case n == -1 && write == "late" && verb == "create":
			late = do
		}
		return errKilled
	}

	_ = w.reconcile()
	w.restart()
	w.fault = func(string, func() error) error {
		if do := late; do != nil {
			late = nil
			_ = do()
		}
		return nil
	}

	_ = w.reconcile()
	w.fault = nil
}

func TestRotation_AFloodOfReportsNeverExceedsMaxPerHour(t *testing.T) {
	t.Parallel()
	for _, strategy := range []string{`{}`, `{maxSurge: 0, maxUnavailable: 2}`, `{maxSurge: 100%, maxUnavailable: 1}`} {
		for _, limit := range []int{1, 7, 15} {
			w := started(t,
				fmt.Sprintf(`{replicas: 4, rotation: {afterBans: 1, maxAge: 30m, maxPerHour: %d}, strategy: %s}`,
					limit, strategy))
			for minute := range 150 {
				for _, name := range w.names(isReady) {
					w.report(name, lease.ResultBanned)
				}
				if minute%7 == 6 {
					w.restart()
				}
				w.step(time.Minute)
			}

			if most := w.busiestHour(); most != limit || len(w.created) <= limit {
				t.Errorf("%s: %d members were created, %d of them within an hour; want the limit of %d to be used and to renew",
					strategy, len(w.created), most, limit)
			}
		}
	}
}
