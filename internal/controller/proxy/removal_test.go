package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// counting is a client that counts status patches.
type counting struct {
	client.Client
	n *int
}

func (c counting) Status() client.SubResourceWriter {
	return countingWriter{c.Client.Status(), c.n}
}

type countingWriter struct {
	client.SubResourceWriter
	n *int
}

func (w countingWriter) Patch(
	ctx context.Context, obj client.Object, patch client.Patch, opts ...client.SubResourcePatchOption,
) error {
	*w.n++
	return w.SubResourceWriter.Patch(ctx, obj, patch, opts...)
}

// countWrites returns a counter of the status writes that the reconciler makes from now on.
func (x *rig) countWrites() *int {
	n := new(int)
	x.r.Client = counting{x.client, n}
	return n
}

// run simulates the controller for d: it reconciles the Proxy when a requeue is due, and
// immediately after any write to the Proxy, including the reconciler's own. It fails the test if
// the Proxy is reconciled endlessly.
func (x *rig) run(key types.NamespacedName, d time.Duration) {
	x.t.Helper()
	end := x.clock.Now().Add(d)
	version, passes := "", 0
	for x.clock.Now().Before(end) {
		if passes++; passes > 2000 {
			x.t.Fatalf("2000 passes, %s before the end: %+v", end.Sub(x.clock.Now()), provisioned(x.get(key)))
		}

		res := x.pass(key)
		p := x.get(key)
		if p == nil {
			return
		}
		if p.ResourceVersion != version {
			version = p.ResourceVersion
			continue
		}

		wait := end.Sub(x.clock.Now())
		if res.RequeueAfter > 0 {
			wait = min(wait, res.RequeueAfter)
		}
		x.step(wait)
	}
}

// rejectDeletions makes the fake backend fail every Delete call with the error from f, until accept
// is called.
func (x *rig) rejectDeletions(f func() error) (accept func()) {
	x.backend.OnCall(func(op string, _ provider.Ref) (out providertest.Fault) {
		if op == providertest.OpDelete {
			out.Err = f()
		}
		return out
	})
	return func() { x.backend.OnCall(nil) }
}

func refusals() map[string]error {
	return map[string]error{
		"403 permanent": provider.Wrap(provider.ErrPermanent, "delete", "", "",
			errors.New("403 the right to delete is missing")),
		"403 denied": provider.Wrap(provider.ErrDenied, "delete", "", "",
			errors.New("403 the right to delete is missing")),
		"400 permanent": provider.Wrap(provider.ErrPermanent, "delete", "", "",
			errors.New("400 the right to delete is missing")),
		"503 transient": provider.Wrap(provider.ErrTransient, "delete", "", "",
			errors.New("503 the right to delete is missing")),
	}
}

// countEvents returns the number of emitted Events that contain text.
func (x *rig) countEvents(text string) (n int) {
	for _, e := range x.events.all() {
		if strings.Contains(e, text) {
			n++
		}
	}
	return n
}

func TestARefusedRemovalIsRetriedWithGrowingWaits(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		make func(x *rig) types.NamespacedName
		// begin makes the change that causes the instance to be deleted.
		begin  func(x *rig, p *v1alpha1.Proxy)
		writes int
		after  string
	}{
		"drifted": {
			settled, func(x *rig, p *v1alpha1.Proxy) { x.edit(clientKey(p), setPort(8080)) }, 3,
			v1alpha1.ReasonReplacing,
		},
		"asked for": {settled, func(x *rig, p *v1alpha1.Proxy) {
			x.edit(clientKey(p), func(p *v1alpha1.Proxy) {
				p.Annotations = map[string]string{v1alpha1.AnnotationReplace: "1"}
			})
		}, 3, v1alpha1.ReasonReplacing},
		"stopped": {
			settled, func(x *rig, p *v1alpha1.Proxy) { x.backend.Stop(p.Status.ProviderID, "host rebooted") },
			2, v1alpha1.ReasonReplacing,
		},
		"unhealthy": {func(x *rig) types.NamespacedName {
			key := x.managed("a", replaceAfter(time.Minute))
			x.health.report(x.untilRunning(key), fleet.Unhealthy, v1alpha1.ReasonTimeout, 0)
			x.pass(key)
			return key
		}, func(x *rig, _ *v1alpha1.Proxy) { x.step(61 * time.Second) }, 3, v1alpha1.ReasonReplacing},
		"never came up": {func(x *rig) types.NamespacedName {
			x.backend.SetBootDelay(24 * time.Hour)
			key := x.managed("a")
			x.run(key, time.Minute)
			return key
		}, func(x *rig, _ *v1alpha1.Proxy) { x.step(15 * time.Minute) }, 2, v1alpha1.ReasonReplacing},
		"deleted": {settled, func(x *rig, p *v1alpha1.Proxy) { x.delete(clientKey(p)) }, 2, v1alpha1.ReasonDeleting},
	} {
		for class, err := range refusals() {
			t.Run(name+"/"+class, func(t *testing.T) {
				t.Parallel()
				x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
				key := c.make(x)
				accept := x.rejectDeletions(func() error { return err })
				writes := x.countWrites()
				c.begin(x, x.get(key))
				x.run(key, 10*time.Minute)
				if n := x.backend.Calls(providertest.OpDelete); n < 8 || n > 11 {
					t.Errorf("%d deletions within ten minutes", n)
				}
				if *writes > c.writes {
					t.Errorf("%d writes within ten minutes, want %d", *writes, c.writes)
				}

				p := x.get(key)
				if got := provisioned(p); got.Reason != c.after ||
					!strings.Contains(got.Message, "removing the instance failed: ") ||
					!strings.Contains(got.Message, "the right to delete is missing") || p.Status.IP != "" {
					t.Errorf("%+v with address %q", got, p.Status.IP)
				}
				if n := x.countEvents("Warning RemovalFailed Delete removing the instance failed: "); n != 1 {
					t.Errorf("told by %d Events: %q", n, x.events.all())
				}

				// The backoff has reached its maximum of ten minutes, and must stay there.
				calls := x.backend.Calls(providertest.OpDelete)
				x.run(key, 5*time.Hour)
				if n := x.backend.Calls(providertest.OpDelete) - calls; n < 26 || n > 34 {
					t.Errorf("%d deletions in five hours", n)
				}
				if *writes > c.writes {
					t.Errorf("%d writes after five hours, want %d", *writes, c.writes)
				}

				accept()
				x.backend.SetBootDelay(0)
				x.run(key, 15*time.Minute)
				switch p := x.get(key); {
				case c.after == v1alpha1.ReasonDeleting:
					if p != nil || x.instances() != 0 {
						t.Errorf("%d instances, still there: %+v", x.instances(), p)
					}
				case p.Status.Instance.Attempt != 2 || reason(p) != v1alpha1.ReasonCreated || x.instances() != 1:
					t.Errorf("%d instances: %+v", x.instances(), p.Status)
				}
			})
		}
	}
}

// settled creates a Proxy and reconciles it until it is Ready.
func settled(x *rig) types.NamespacedName {
	key := x.managed("a")
	x.markHealthy(x.untilRunning(key))
	x.run(key, time.Minute)
	return key
}

// If the backend returns a different message for each failed deletion, the status must not be
// written more often than Delete is retried.
func TestAChangingDeleteErrorIsWrittenAtMostOncePerRetry(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(x *rig, key types.NamespacedName){
		"replaced": func(x *rig, key types.NamespacedName) { x.edit(key, setPort(8080)) },
		"deleted":  func(x *rig, key types.NamespacedName) { x.delete(key) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			key := settled(x)
			tries := 0
			x.rejectDeletions(func() error {
				tries++
				return provider.Wrap(provider.ErrTransient, "delete", "", "", fmt.Errorf("503, request %d", tries))
			})

			writes := x.countWrites()
			begin(x, key)
			x.run(key, 10*time.Minute)
			if tries > 11 || *writes > 8 {
				t.Errorf("%d tries and %d writes within ten minutes", tries, *writes)
			}

			x.run(key, time.Hour)
			if got := provisioned(x.get(key)).Message; !strings.Contains(got, fmt.Sprintf("request %d", tries)) {
				t.Errorf("after %d tries it says %q", tries, got)
			}
			if n := x.countEvents("RemovalFailed"); n != 1 {
				t.Errorf("%d Events: %q", n, x.events.all())
			}
		})
	}
}

func TestARestartDuringARefusedReplacementWritesNothing(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := settled(x)
	accept := x.rejectDeletions(func() error { return refusals()["403 permanent"] })
	x.edit(key, setPort(8080))
	x.run(key, time.Hour)
	x.restart()

	writes, calls := x.countWrites(), x.backend.Calls(providertest.OpDelete)
	x.run(key, 10*time.Minute)
	if n := x.backend.Calls(providertest.OpDelete) - calls; n < 8 || n > 11 || *writes > 0 {
		t.Errorf("%d deletions and %d writes within ten minutes of a restart", n, *writes)
	}

	accept()
	x.run(key, 15*time.Minute)
	if p := x.get(key); !atAttempt(2)(p) {
		t.Errorf("%+v", p.Status)
	}
}

// A user who has fixed the cause of a failing deletion can edit the Proxy to retry immediately,
// instead of waiting up to ten minutes.
func TestAnEditTriesARefusedRemovalAgainAtOnce(t *testing.T) {
	t.Parallel()
	for name, edit := range map[string]func(x *rig, key types.NamespacedName){
		"spec": func(x *rig, key types.NamespacedName) { x.edit(key, setPort(9090)) },
		"annotation": func(x *rig, key types.NamespacedName) {
			x.edit(key, func(p *v1alpha1.Proxy) {
				p.Annotations = map[string]string{v1alpha1.AnnotationReplace: "now"}
			})
		},
		"delete": func(x *rig, key types.NamespacedName) { x.delete(key) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			key := settled(x)
			x.rejectDeletions(func() error { return refusals()["403 permanent"] })
			x.edit(key, setPort(8080))
			x.run(key, time.Hour)

			calls := x.backend.Calls(providertest.OpDelete)
			edit(x, key)
			x.run(key, time.Second)
			if n := x.backend.Calls(providertest.OpDelete) - calls; n != 1 {
				t.Errorf("%d tries in the second after the edit", n)
			}

			x.run(key, time.Hour)
			if n := x.backend.Calls(providertest.OpDelete) - calls; n > 8 {
				t.Errorf("%d tries in the hour after the edit: the waits began anew", n)
			}
		})
	}
}

// A Get that fails between two Delete retries may replace the deletion error in the status, but
// only for as long as the Get fails.
func TestAFailingGetDoesNotHideADeleteError(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := settled(x)
	x.rejectDeletions(func() error { return refusals()["403 permanent"] })
	x.edit(key, setPort(8080))
	x.run(key, time.Hour)

	calls := x.backend.Calls(providertest.OpDelete)
	for wait := time.Duration(0); x.backend.Calls(providertest.OpDelete) == calls; {
		// stop right after the next Delete call
		x.step(wait)
		wait = x.pass(key).RequeueAfter
	}

	x.step(time.Second)
	x.backend.SetUnread("zone-a", true)
	x.pass(key)
	if got := provisioned(x.get(key)).Message; strings.Contains(got, "removing the instance failed") {
		t.Fatalf("it says %q", got)
	}

	x.backend.SetUnread("zone-a", false)
	calls = x.backend.Calls(providertest.OpDelete)
	x.run(key, 2*time.Minute)
	if got := provisioned(x.get(key)).Message; !strings.Contains(got, "the right to delete is missing") ||
		x.backend.Calls(providertest.OpDelete) != calls {
		t.Errorf("after %d more deletions it says %q", x.backend.Calls(providertest.OpDelete)-calls, got)
	}

	// Get calls that fail every other time must not cause a constant stream of status writes either.
	looks := 0
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		if op == providertest.OpGet {
			looks++
		}
		if op == providertest.OpDelete || op == providertest.OpGet && looks%2 == 0 {
			f.Err = errors.New("503")
		}
		return f
	})

	writes := x.countWrites()
	x.run(key, 10*time.Minute)
	if *writes > 35 {
		t.Errorf("%d writes within ten minutes", *writes)
	}
}

// If the reason for a replacement goes away, the instance is kept, even if the operator has already
// tried to delete it.
func TestAChangeTakenBackEndsARefusedReplacement(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		spec        []func(*v1alpha1.Proxy)
		begin, undo func(x *rig, p *v1alpha1.Proxy)
	}{
		"drifted": {
			nil, func(x *rig, p *v1alpha1.Proxy) { x.edit(clientKey(p), setPort(8080)) },
			func(x *rig, p *v1alpha1.Proxy) { x.edit(clientKey(p), func(p *v1alpha1.Proxy) { p.Spec.Port = nil }) },
		},
		"unhealthy": {
			[]func(*v1alpha1.Proxy){replaceAfter(time.Minute)}, func(x *rig, p *v1alpha1.Proxy) {
				x.health.report(p, fleet.Unhealthy, v1alpha1.ReasonTimeout, 0)
				x.pass(clientKey(p))
				x.step(61 * time.Second)
			},
			func(x *rig, p *v1alpha1.Proxy) {
				x.edit(clientKey(p), func(p *v1alpha1.Proxy) { p.Spec.ReplaceUnhealthyAfter = nil })
			},
		},
		"stopped": {
			nil, func(x *rig, p *v1alpha1.Proxy) { x.backend.Stop(p.Status.ProviderID, "") },
			func(x *rig, p *v1alpha1.Proxy) { x.backend.Start(p.Status.ProviderID) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			key := x.managed("a", c.spec...)
			before := x.untilRunning(key)
			x.markHealthy(before)
			accept := x.rejectDeletions(func() error { return refusals()["503 transient"] })
			c.begin(x, before)
			x.run(key, 5*time.Minute)
			if p := x.get(key); p.Status.DrainingSince == nil || p.Status.IP != "" {
				t.Fatalf("%+v", p.Status)
			}

			accept()
			c.undo(x, x.get(key))
			x.markHealthy(x.untilRunning(key))
			x.run(key, 10*time.Minute)
			if p := x.get(key); p.Status.Instance.Attempt != 1 || p.Status.IP == "" ||
				p.Status.DrainingSince != nil || p.Status.ReplacingSince != nil ||
				p.Status.Phase != v1alpha1.PhaseReady {
				t.Errorf("%+v", p.Status)
			}
		})
	}
}

// If an instance reboots during its drain, the deletion must still wait for the active leases.
func TestADrainGoesOnAfterTheAddressIsLost(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	h := x.providers[x.providerName]
	boots := &stateOverride{Provider: h.Provider}
	h.Provider = boots
	x.providers[x.providerName] = h

	key := x.managed("a")
	x.markHealthy(x.untilRunning(key))
	x.leases.hold(1)
	x.edit(key, setPort(8080))
	x.run(key, 10*time.Second)
	boots.state = provider.StateProvisioning

	// a draining Proxy sees changes only in the periodic list
	x.seen[string(x.get(key).UID)] = provider.Instance{State: boots.state}
	x.run(key, 20*time.Second)
	if p := x.get(key); p.Status.IP != "" || p.Status.DrainingSince == nil {
		t.Fatalf("%+v", p.Status)
	}

	boots.state = ""
	clear(x.seen)
	writes := x.countWrites()
	x.run(key, 60*time.Second)
	if p := x.get(key); x.backend.Calls(providertest.OpDelete) > 0 ||
		reason(p) != v1alpha1.ReasonDraining || *writes > 2 {
		t.Errorf("deleted with a lease on it; %d writes: %+v", *writes, p.Status)
	}

	x.run(key, 2*time.Minute)
	if p := x.get(key); !atAttempt(2)(p) {
		t.Errorf("the drain never ends: %+v", p.Status)
	}
}

// If the resources of a failed creation cannot be deleted, the status shows both the creation error
// and the deletion error.
func TestARefusedRemovalOfAFailedCreationKeepsTheFailure(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{
		BootDelay: time.Minute, DeleteDelay: 30 * time.Second,
	})
	key := x.managed("a")
	refused := true
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		switch {
		case op == providertest.OpCreate:
			f.FailLate, f.LeaveParts = provider.Wrap(provider.ErrPermanent,
				"create", "", "", errors.New("no such disk type")), true
		case op == providertest.OpDelete && refused:
			f.Err = errors.New("503")
		}
		return f
	})

	writes := x.countWrites()
	x.run(key, 4*time.Minute)
	p := x.get(key)
	if c := provisioned(p); c.Reason != v1alpha1.ReasonPermanentError ||
		!strings.Contains(c.Message, "; removing the instance failed: 503") ||
		p.Status.Phase != v1alpha1.PhaseFailed || *writes > 5 {
		t.Errorf("%d writes, %s: %+v", *writes, p.Status.Phase, c)
	}

	before, _, _ := strings.Cut(provisioned(p).Message, "; removing")
	refused = false
	for range 60 {
		x.step(10 * time.Second)
		x.pass(key)
		if x.instances() == 0 {
			break
		}
	}

	x.pass(key)
	if c := provisioned(x.get(key)); c.Reason != v1alpha1.ReasonPermanentError ||
		c.Message != before || x.instances() != 0 {
		t.Errorf("%d instances, %+v, want %q", x.instances(), c, before)
	}
}

func TestADeletionSaysAtOnceThatItFails(t *testing.T) {
	t.Parallel()
	for _, op := range []string{providertest.OpDelete, providertest.OpGet} {
		t.Run(op, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{DeleteDelay: time.Hour})
			key := settled(x)
			bad := true
			x.backend.OnCall(func(o string, _ provider.Ref) (f providertest.Fault) {
				if o == op && bad {
					f.Err = errors.New("out of order")
				}
				return f
			})

			writes := x.countWrites()
			x.delete(key)
			x.run(key, time.Second)
			if c := provisioned(x.get(key)); c.Message != "removing the instance failed: out of order" {
				t.Errorf("a second after the deletion: %+v", c)
			}

			x.run(key, 20*time.Second)
			bad = false
			x.run(key, 30*time.Second)
			if c := provisioned(x.get(key)); c.Message != "the instance is being removed" {
				t.Errorf("half a minute after it was mended: %+v", c)
			}
			if n := x.countEvents("Warning RemovalFailed"); n != 1 || *writes > 3 {
				t.Errorf("%d writes, %d Events: %q", *writes, n, x.events.all())
			}

			// If the backend fails every other call, the status must not be written for each change
			// between failure and success.
			told := *writes
			calls := 0
			x.backend.OnCall(func(string, provider.Ref) (f providertest.Fault) {
				if calls++; calls%2 == 0 {
					f.Err = errors.New("out of order")
				}
				return f
			})

			x.run(key, 10*time.Minute)
			if n := *writes - told; n > 21 {
				t.Errorf("%d writes within ten minutes", n)
			}
		})
	}
}
