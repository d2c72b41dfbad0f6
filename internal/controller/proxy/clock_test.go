package proxy_test

import (
	"fmt"
	"net/http"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/wrongclock"
)

// setClock puts the operator's clock that far ahead of the backend's and the API server's, without
// a restart.
func (x *rig) setClock(ahead time.Duration) {
	wrong := wrongclock.Clock{WithTicker: x.clock, Ahead: ahead}
	x.r.Clock = wrong

	handle := x.providers[x.providerName]
	handle.Provider = x.backend.Provider(x.providerName, provider.Owner{Installation: x.installation, Cluster: "here"},
		provider.Window{Clock: wrong, CallTimeout: callTimeout, Visibility: visibility, Skew: skew})
	x.providers[x.providerName] = handle
}

// restartWithClock starts an operator whose clock is that far ahead, and which learns the API
// server's time from its responses. Their Date follows the simulated time.
func (x *rig) restartWithClock(ahead time.Duration) {
	x.reads.disable()
	x.restart()
	x.setClock(ahead)
	x.r.ServerClock = serverclock.New(x.r.Clock, x.clock)

	config := controlplane.Config(x.t)
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return x.r.ServerClock.Transport(wrongclock.Server{Next: next, Clock: x.clock})
	})
	c, err := client.New(config, client.Options{Scheme: x.client.Scheme()})
	must(x.t, err)
	x.r.Client, x.r.Live = c, c
}

// takes returns the simulated time until done.
func (x *rig) takes(key types.NamespacedName, what string, done func(*v1alpha1.Proxy) bool) time.Duration {
	x.t.Helper()
	began := x.clock.Now()
	x.until(key, what, done)
	return x.clock.Since(began)
}

func TestAnInstanceFromAClockThatWasAheadIsReplacedAndDeletedWithinTheWindow(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		cause func(*rig, types.NamespacedName)
		done  func(*v1alpha1.Proxy) bool
	}{
		"changed": {func(x *rig, key types.NamespacedName) { x.edit(key, setPort(8080)) }, atAttempt(2)},
		"dead": {
			func(x *rig, key types.NamespacedName) { x.backend.Stop(x.get(key).Status.ProviderID, "") }, atAttempt(2),
		},
		"vanished": {
			func(x *rig, key types.NamespacedName) { x.backend.Vanish(x.get(key).Status.ProviderID) }, atAttempt(2),
		},
		"deleted": {(*rig).delete, gone},
	} {
		for _, restarts := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restarts %t", name, restarts), func(t *testing.T) {
				t.Parallel()
				x := newRig(t, providertest.KindName, providertest.BackendOptions{})
				x.setClock(3 * time.Hour)
				key := x.managed("a")
				x.untilRunning(key)

				if restarts {
					x.restart()
				}
				x.setClock(0)
				c.cause(x, key)

				if took := x.takes(key, "done", c.done); took > window+10*time.Second {
					t.Errorf("it took %s, and the window is %s", took, window)
				}
				if creations := x.backend.Calls(providertest.OpCreate); creations != 1+x.instances() {
					t.Errorf("%d creations for %d new instances", creations, x.instances())
				}
			})
		}
	}
}

func TestAWaitFromAClockThatWasAheadKeepsItsLength(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		begin  func(*rig) types.NamespacedName
		ended  func(*v1alpha1.Proxy) bool
		length time.Duration
	}{
		"the drain of a replacement": {
			begin: func(x *rig) types.NamespacedName {
				key := x.managed("a")
				x.untilRunning(key)
				x.leases.hold(1)
				x.edit(key, setPort(8080))
				return key
			},
			ended:  func(p *v1alpha1.Proxy) bool { return gone(p) || reason(p) != v1alpha1.ReasonDraining },
			length: 2 * time.Minute,
		},
		"replaceUnhealthyAfter": {
			begin: func(x *rig) types.NamespacedName {
				key := x.managed("a", replaceAfter(3*time.Minute))
				x.health.report(x.untilRunning(key), fleet.Unhealthy, v1alpha1.ReasonTimeout, 0)
				return key
			},
			ended:  func(p *v1alpha1.Proxy) bool { return reason(p) != v1alpha1.ReasonCreated },
			length: 3 * time.Minute,
		},
		"the backoff after a failed creation": {
			begin: func(x *rig) types.NamespacedName {
				x.rejectCreations()
				return x.managed("a")
			},
			ended:  func(p *v1alpha1.Proxy) bool { return p.Status.Instance.Attempt == 2 },
			length: 10 * time.Minute,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			x.setClock(3 * time.Hour)
			key := c.begin(x)
			x.pass(key)

			// The second restart must not begin the wait again.
			x.restart()
			x.setClock(0)
			x.watch(key, c.length/2, nil)
			x.restart()

			// A backoff has a tenth of jitter.
			if took := c.length/2 + x.takes(key, "the end", c.ended); (took - c.length).Abs() > c.length/9 {
				t.Errorf("the wait took %s, want %s", took, c.length)
			}
		})
	}
}

func TestARestartWithAClockThatIsAheadAwaitsACreationThatIsUnderWay(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindName, providertest.BackendOptions{})
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		if op == providertest.OpCreate {
			f.ArriveAfter = 10 * time.Second
		}
		return f
	})
	key := x.managed("a")
	x.pass(key)

	x.restartWithClock(3 * time.Hour)
	x.delete(key)
	x.until(key, "gone", gone)

	x.step(window)
	if x.instances() != 0 {
		t.Errorf("the Proxy is gone, and has left %v", x.backend.Instances())
	}
}

func TestTheDrainOfADeletedProxyKeepsItsLengthWhenTheClocksDiffer(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{20 * time.Minute, -20 * time.Minute} {
		t.Run(ahead.String(), func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			x.clock.SetTime(time.Now().Add(-time.Hour))
			x.restartWithClock(ahead)
			key := x.managed("a")
			x.untilRunning(key)

			x.leases.hold(1)
			x.delete(key)
			x.clock.SetTime(x.get(key).DeletionTimestamp.Time)
			x.watch(key, time.Minute, nil)
			x.restartWithClock(ahead)

			drained := func(p *v1alpha1.Proxy) bool { return gone(p) || reason(p) != v1alpha1.ReasonDraining }
			// The Date field is precise to a second.
			if took := time.Minute + x.takes(key, "drained", drained); (took - 2*time.Minute).Abs() > time.Second {
				t.Errorf("the drain took %s, want 2m", took)
			}
		})
	}
}
