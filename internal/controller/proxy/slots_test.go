package proxy_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// stuckRollout changes the Proxy's spec and reconciles until the new instance runs. That instance
// never becomes healthy, so the Proxy keeps its slot in the limit on concurrent replacements.
func (x *rig) stuckRollout(key types.NamespacedName) *v1alpha1.Proxy {
	x.t.Helper()
	x.edit(key, toPort(8080))
	return x.until(key, "the new instance runs", func(p *v1alpha1.Proxy) bool {
		return p.Status.Instance.Attempt == 2 && reason(p) == v1alpha1.ReasonCreated && p.Status.ReplacingSince != nil
	})
}

func (x *rig) kill(keys ...types.NamespacedName) {
	for _, key := range keys {
		x.backend.Stop(x.get(key).Status.ProviderID, "killed")
	}
}

// recovers reconciles all keys until the Proxies in want run their second instance. It checks that
// at most one dead instance is being replaced at a time.
func (x *rig) recovers(keys []types.NamespacedName, want ...types.NamespacedName) {
	x.t.Helper()
	for range 100 {
		for _, key := range keys {
			x.pass(key)
			if held := x.Count(fleet.Scope{}).Recovering; len(held) > 1 {
				x.t.Fatalf("%q recover at once, and the budget is one", held)
			}
		}

		if !slices.ContainsFunc(want, func(key types.NamespacedName) bool {
			p := x.get(key)
			return p.Status.Instance.Attempt != 2 || reason(p) != v1alpha1.ReasonCreated
		}) {
			return
		}
		x.step(20 * time.Second)
	}
	x.t.Fatalf("%v did not all recover: %+v", want, x.get(want[0]).Status)
}

func TestBudget_DeadInstancesRecoverBehindAStuckRollout(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	keys := fleetOf(x, 5)
	x.stuckRollout(keys[0])
	x.kill(keys[1], keys[2])
	x.recovers(keys[:3], keys[1], keys[2])
}

func TestBudget_AStuckRecoveryBlocksNoOther(t *testing.T) {
	t.Parallel()
	failing := func(op string, class error) func(*rig, types.NamespacedName) {
		return func(x *rig, key types.NamespacedName) {
			uid := string(x.get(key).UID)
			x.backend.OnCall(func(called string, ref provider.Ref) (f providertest.Fault) {
				if called == op && ref.UID == uid {
					f.Err = provider.Wrap(class, op, x.providerName, ref.ID, errors.New("no"))
				}
				return f
			})
		}
	}

	for name, block := range map[string]func(*rig, types.NamespacedName){
		"its quota is exhausted":   failing(providertest.OpCreate, provider.ErrQuotaExceeded),
		"its image is bad":         failing(providertest.OpCreate, provider.ErrPermanent),
		"its deletion is rejected": failing(providertest.OpDelete, provider.ErrPermanent),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			keys := fleetOf(x, 2)
			block(x, keys[0])
			x.kill(keys...)
			began := x.clock.Now()
			x.recovers(keys, keys[1])
			if waited := x.clock.Since(began); waited > 5*time.Minute {
				t.Errorf("the second Proxy waited %s of simulated time", waited)
			}
		})
	}
}

func TestBudget_ADeletionThatNeverEndsReturnsItsSlot(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{DeleteDelay: 100 * time.Hour})
	keys := fleetOf(x, 2)
	x.kill(keys...)
	x.pass(keys[0])
	x.restart() // the replacement slot is stored in the status, so it survives the restart
	if x.pass(keys[1]); x.get(keys[1]).Status.RecoveringSince != nil ||
		x.countEvents("waiting for the Proxy "+keys[0].Name) != 1 {
		t.Fatalf("the second Proxy is not queued behind the first; Events: %q", x.events.all())
	}

	x.step(16 * time.Minute)
	x.pass(keys[0])
	if x.pass(keys[1]); x.get(keys[1]).Status.RecoveringSince == nil {
		t.Error("the second Proxy is still queued after the provisioning timeout")
	}
}

func TestBudget_AStoppedRolloutKeepsItsSlot(t *testing.T) {
	t.Parallel()
	for name, disturb := range map[string]func(*rig, *v1alpha1.Proxy){
		"the Get that confirms a listed instance fails": func(x *rig, p *v1alpha1.Proxy) {
			x.refreshList(p)
			x.edit(clientKey(p), toPort(8081))
			defer x.failWith(errors.New("the backend is away"), providertest.OpGet)()
			x.pass(clientKey(p))
		},
		"another replacement is called off while it drains": func(x *rig, p *v1alpha1.Proxy) {
			x.leases.hold(1)
			x.edit(clientKey(p), toPort(8081))
			x.until(clientKey(p), "draining", func(p *v1alpha1.Proxy) bool {
				return reason(p) == v1alpha1.ReasonDraining
			})
			x.edit(clientKey(p), toPort(8080))
			x.untilRunning(clientKey(p))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			keys := fleetOf(x, 2)
			disturb(x, x.stuckRollout(keys[0]))
			x.edit(keys[1], toPort(8080))
			x.pass(keys[1])
			if c := provisioned(x.get(keys[1])); !strings.Contains(c.Message, "queued") ||
				x.countEvents("waiting for the Proxy "+keys[0].Name) != 1 {
				t.Errorf("the rollout went on: %+v; Events: %q", c, x.events.all())
			}
		})
	}
}

func TestDrain_DoesNotPollTheBackend(t *testing.T) {
	t.Parallel()
	for name, begin := range map[string]func(*rig, types.NamespacedName){
		"replacement": func(x *rig, key types.NamespacedName) { x.edit(key, toPort(8080)) },
		"deletion":    (*rig).delete,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			key := fleetOf(x, 1)[0]
			x.leases.hold(1)
			begin(x, key)
			x.pass(key)

			live, handle := x.r.Live, x.providers[x.providerName]
			// From here on, an uncached read from the API server or any call to the provider would
			// panic.
			x.r.Live, x.providers[x.providerName] = nil, registry.Handle{
				Name: handle.Name, Revision: handle.Revision, Provider: struct{ provider.Provider }{},
			}

			for range 60 {
				x.step(time.Second)
				x.pass(key)
			}

			if c := provisioned(x.get(key)); c.Reason != v1alpha1.ReasonDraining {
				t.Errorf("after a minute: %+v", c)
			}

			x.r.Live, x.providers[x.providerName] = live, handle
			x.leases.hold(0)
			if x.pass(key); x.backend.Calls(providertest.OpDelete) != 1 {
				t.Error("the instance is not deleted once its last lease has ended")
			}
		})
	}
}

func TestDrain_NoticesAnInstanceThatTheListLoses(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := fleetOf(x, 1)[0]
	x.refreshList(x.get(key))
	x.leases.hold(1)
	x.delete(key)
	x.pass(key)
	x.kill(key)
	clear(x.seen)
	if x.pass(key); x.get(key).Status.IP != "" {
		t.Error("the status still has the address of a dead instance")
	}
}
