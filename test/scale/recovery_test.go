package scale

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// instant is a backend that creates and deletes at once, as the local provider does.
var instant = setting{latency: 10 * time.Millisecond, backend: providertest.BackendOptions{BootDelay: time.Millisecond}}

func TestBudget_AFreedRecoverySlotIsTakenAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, instant, func(t *testing.T, w *world) {
		w.grow(8)
		recovering := w.gauge(func(p *v1alpha1.Proxy) bool { return p.Status.RecoveringSince != nil })

		w.powerOff()
		w.until(2*driftPoll, "the list shows the stopped instances", func() bool { return w.count(ready) < 8 })
		took := w.until(9*time.Second, "all are Ready again", func() bool { return w.count(ready) == 8 })
		t.Logf("all were Ready after %s", took)
		if recovering.max() != 1 {
			t.Errorf("%d recovered at once, want 1", recovering.max())
		}
	})
}

func TestBudget_AFreedRolloutSlotIsTakenAtOnce(t *testing.T) {
	t.Parallel()
	simulate(t, instant, func(t *testing.T, w *world) {
		w.grow(8)
		replacing := w.gauge(func(p *v1alpha1.Proxy) bool { return p.Status.ReplacingSince != nil })

		for i := range 8 {
			w.edit(nth(i), func(p *v1alpha1.Proxy) { p.Annotations = map[string]string{v1alpha1.AnnotationReplace: "1"} })
		}

		// A queued Proxy no longer needs a replacement, and must not delay the others.
		w.pass(100 * time.Millisecond)
		var queued types.NamespacedName
		for _, p := range w.all() {
			if provisioned(p).Reason == v1alpha1.ReasonUpdateBlocked {
				queued = client.ObjectKeyFromObject(p)
			}
		}
		w.edit(queued, func(p *v1alpha1.Proxy) { p.Annotations = nil })

		took := w.until(10*time.Second, "seven are replaced", func() bool {
			return w.count(func(p *v1alpha1.Proxy) bool { return ready(p) && p.Status.Instance.Attempt == 2 }) == 7
		})
		t.Logf("all were replaced after %s", took)
		if replacing.max() != 1 {
			t.Errorf("%d were replaced at once, want 1", replacing.max())
		}
	})
}

func TestSecret_RecreatedUnchangedMakesItsProxyAvailableWithinASecond(t *testing.T) {
	t.Parallel()
	for name, missing := range map[string]time.Duration{"at once": 0, "after five seconds": 5 * time.Second, "after ten minutes": 10 * time.Minute} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			simulate(t, instant, func(t *testing.T, w *world) {
				secret := authSecret("login", "first")
				w.putSecret(secret.DeepCopy())
				w.grow(1, func(p *v1alpha1.Proxy) {
					p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: secret.Name}}
					p.Spec.HealthCheck = &v1alpha1.HealthCheck{SuccessThreshold: new(int32(2))}
				})

				w.must(w.server.remove(kindSecret, client.ObjectKeyFromObject(secret)))
				w.pass(missing)
				if missing > 0 && w.offered() != 0 {
					t.Fatal("the proxy is available without its Secret")
				}

				secret.UID = "recreated"
				w.putSecret(secret)
				w.pass(time.Second)
				if w.offered() != 1 || w.count(ready) != 1 {
					t.Errorf("a second later, %d are available: %s", w.offered(), w.summary())
				}
			})
		})
	}
}
