package proxy_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

const unconfirmed = "waiting to confirm that the previous attempt left no instance behind; creation will then be retried automatically"

func requestReplace(value string) func(*v1alpha1.Proxy) {
	return func(p *v1alpha1.Proxy) { p.Annotations = map[string]string{v1alpha1.AnnotationReplace: value} }
}

// rejectCreations makes the fake backend fail every Create call with a permanent error.
func (x *rig) rejectCreations() {
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		if op == providertest.OpCreate {
			f.Err = provider.Wrap(provider.ErrPermanent, "create", "", "", errors.New("400 no such machine type"))
		}
		return f
	})
}

// A user who corrects a rejected spec sees immediately that the change was noticed, even though the
// retry must wait until the failed attempt is confirmed to have left no instance.
func TestAFailureIsNoLongerShownAfterAChange(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]func(x *rig, key types.NamespacedName){
		"another spec":          func(x *rig, key types.NamespacedName) { x.edit(key, setPort(8080)) },
		"asked for again":       func(x *rig, key types.NamespacedName) { x.edit(key, requestReplace("1")) },
		"another configuration": func(x *rig, _ types.NamespacedName) { x.configure(handleRevision("2")) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			everyKind(t, func(t *testing.T, kind providertest.Kind) {
				x := newRig(t, kind, providertest.BackendOptions{})
				key := x.managed("a")
				x.rejectCreations()
				x.run(key, 5*time.Second)
				if p := x.get(key); p.Status.Phase != v1alpha1.PhaseFailed || p.Status.Latch == nil {
					t.Fatalf("%+v", p.Status)
				}

				creates := x.backend.Calls(providertest.OpCreate)
				writes := x.countWrites()
				answer(x, key)
				x.run(key, time.Second)
				p := x.get(key)
				if c := provisioned(p); c.Reason != v1alpha1.ReasonProvisioning ||
					c.Message != unconfirmed || c.ObservedGeneration != p.Generation || *writes != 1 {
					t.Fatalf("a second after the answer, with %d writes: %+v", *writes, c)
				}

				x.run(key, window-10*time.Second)
				if n := x.backend.Calls(providertest.OpCreate); n != creates || *writes != 1 {
					t.Fatalf("%d creations, %d writes before the attempt is proven absent", n-creates, *writes)
				}

				// The second attempt is rejected too. The status must show that failure, and the
				// backoff must apply again.
				x.run(key, 30*time.Second)
				if p := x.get(key); p.Status.Instance.Attempt != 2 ||
					reason(p) != v1alpha1.ReasonPermanentError || p.Status.Latch.Attempts != 2 {
					t.Fatalf("%+v", p.Status)
				}

				x.run(key, 15*time.Minute)
				if n := x.backend.Calls(providertest.OpCreate); n != creates+1 {
					t.Fatalf("%d creations for one answer", n-creates)
				}
			})
		})
	}
}

// If the user changes nothing, the status keeps showing the creation failure, and is not written
// again as time passes.
func TestAFailureIsShownUntilSomethingChanges(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindName, providertest.BackendOptions{})
	key := x.managed("a")
	x.rejectCreations()
	x.run(key, 5*time.Second)
	writes := x.countWrites()
	x.run(key, window+time.Minute)
	if c := provisioned(x.get(key)); c.Reason != v1alpha1.ReasonPermanentError ||
		!strings.Contains(c.Message, "no such machine type") || *writes > 0 {
		t.Errorf("%d writes, %+v", *writes, c)
	}
}

// Each new value of the replace annotation causes exactly one immediate retry of a failed creation,
// whether Plan or Create failed.
func TestTheReplaceAnnotationEndsTheCreationBackoffOncePerValue(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		prepare func(x *rig) types.NamespacedName
		tries   func(x *rig, p *v1alpha1.Proxy) int
	}{
		"refused by Create": {func(x *rig) types.NamespacedName {
			x.rejectCreations()
			return x.managed("a", requestReplace("0"))
		}, func(x *rig, _ *v1alpha1.Proxy) int { return x.backend.Calls(providertest.OpCreate) }},
		"refused by Plan": {func(x *rig) types.NamespacedName {
			return x.managed("a", requestReplace("0"), func(p *v1alpha1.Proxy) {
				p.Spec.Placement = &v1alpha1.Placement{Zone: "zone-typo"}
			})
		}, func(_ *rig, p *v1alpha1.Proxy) int { return int(p.Status.Latch.Attempts) }},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			key := c.prepare(x)
			x.run(key, 2*time.Minute)
			was := 0
			expect := func(tries int, why string) {
				t.Helper()
				x.run(key, 2*time.Minute) // well below the shortest backoff, which is ten minutes
				n := c.tries(x, x.get(key))
				if n-was != tries || reason(x.get(key)) != v1alpha1.ReasonPermanentError {
					t.Errorf("%s: %d tries, want %d: %+v", why, n-was, tries, provisioned(x.get(key)))
				}
				was = n
			}
			expect(1, "the value that it began with")
			x.edit(key, requestReplace("1"))
			expect(1, "a new value")
			expect(0, "the same value")
			x.edit(key, func(p *v1alpha1.Proxy) { p.Annotations = nil })
			expect(0, "taken away")
			x.edit(key, func(p *v1alpha1.Proxy) { p.Annotations = map[string]string{"example.com/other": "1"} })
			expect(0, "another annotation")
			x.restart()
			expect(0, "after a restart")
			x.edit(key, requestReplace("2"))
			expect(1, "another new value")
		})
	}
}

func TestAnInstanceThatOthersRemovedIsReported(t *testing.T) {
	t.Parallel()
	everyKind(t, func(t *testing.T, kind providertest.Kind) {
		for name, c := range map[string]struct {
			wait  time.Duration
			times int
		}{"soon after its creation": {0, 1}, "later": {window, 1}, "again and again": {window, 4}} {
			t.Run(name, func(t *testing.T) {
				x := newRig(t, kind, providertest.BackendOptions{})
				key := x.managed("a")
				for n := range c.times {
					p := x.untilRunning(key)
					x.markHealthy(p)
					x.step(c.wait)
					id := p.Status.ProviderID
					x.backend.Vanish(id)
					next := int64(n + 2)
					x.until(key, "the next attempt", func(p *v1alpha1.Proxy) bool {
						if p.Status.Instance.Attempt < next && x.countEvents("InstanceGone") > n+1 {
							t.Fatalf("told early, or twice: %q", x.events.all())
						}
						return p.Status.Instance.Attempt == next
					})

					if !strings.Contains(strings.Join(x.events.all(), "\n"),
						"Warning InstanceGone Reconcile instance "+id+" (attempt ") {
						t.Fatalf("%q", x.events.all())
					}
				}

				x.untilRunning(key)
				if n := x.countEvents("InstanceGone"); n != c.times {
					t.Errorf("%d Events for %d instances: %q", n, c.times, x.events.all())
				}
			})
		}
	})
}

func TestWhatTheOperatorRemovesIsNotReportedAsGone(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(x *rig, p *v1alpha1.Proxy){
		"replaced": func(x *rig, p *v1alpha1.Proxy) { x.edit(clientKey(p), setPort(8080)) },
		"stopped":  func(x *rig, p *v1alpha1.Proxy) { x.backend.Stop(p.Status.ProviderID, "") },
		"replaced, with a restart after the deletion": func(x *rig, p *v1alpha1.Proxy) {
			x.edit(clientKey(p), setPort(8080))
			x.pass(clientKey(p))
			x.restart()
		},
		"a change taken back after a deletion whose answer got lost": func(x *rig, p *v1alpha1.Proxy) {
			x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
				if op == providertest.OpDelete {
					f.ArriveAfter = 5 * time.Second
				}
				return f
			})

			x.edit(clientKey(p), setPort(8080))
			x.pass(clientKey(p))
			x.edit(clientKey(p), func(p *v1alpha1.Proxy) { p.Spec.Port = nil })
			x.pass(clientKey(p))
			x.step(window)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{DeleteDelay: 3 * time.Second})
			key := x.managed("a")
			p := x.untilRunning(key)
			x.step(window)
			end(x, p)
			x.until(key, "attempt 2", atAttempt(2))
			if n := x.countEvents("InstanceGone"); n > 0 {
				t.Errorf("%q", x.events.all())
			}
		})
	}

	t.Run("never ran", func(t *testing.T) {
		t.Parallel()
		x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
		key := x.managed("a")
		x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
			if op == providertest.OpCreate && x.backend.Calls(op) == 1 {
				f.Err = errors.New("503")
			}
			return f
		})

		x.until(key, "attempt 2", atAttempt(2))
		if n := x.countEvents("InstanceGone"); n > 0 {
			t.Errorf("%q", x.events.all())
		}
	})
}
