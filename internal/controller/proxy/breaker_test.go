package proxy_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// breakerErrors returns the kinds of provider error that open a backend's circuit breaker. Their
// text must appear in the status of a waiting Proxy.
func breakerErrors() map[string]error {
	return map[string]error{
		"denied": provider.Wrap(provider.ErrDenied, "call", "", "", errors.New("401 the key was revoked")),
		"unreachable": provider.Wrap(provider.ErrTransient, "call", "", "",
			errors.New("401 the key was revoked")).WithReason(provider.ReasonUnreachable),
	}
}

// failWith makes the fake backend fail the given operations with err until restore is called.
// Without ops, every operation fails.
func (x *rig) failWith(err error, ops ...string) (restore func()) {
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		match := len(ops) == 0
		for _, one := range ops {
			match = match || op == one
		}
		if match {
			f.Err = err
		}
		return f
	})
	return func() { x.backend.OnCall(nil) }
}

// closeBreaker closes the backend's circuit breaker by reporting a successful provider health
// check, as the health monitor does.
func (x *rig) closeBreaker() {
	instrument.Report(x.providers[x.providerName].Provider, []provider.TargetStatus{
		{Target: "cloud", Ready: true, Reason: provider.CheckReachable},
	})
}

// calls returns the number of requests that have reached the fake backend. A provider call with
// several steps counts once per step.
func (x *rig) calls() (n int) {
	for _, op := range []string{
		providertest.OpCreateRead, providertest.OpCreate, providertest.OpGetOperation,
		providertest.OpGet, providertest.OpDeleteRead,
		providertest.OpDelete, providertest.OpList,
	} {
		n += x.backend.Calls(op)
	}
	return n
}

// runAll simulates the controller for d: it reconciles each Proxy when its requeue is due, and
// immediately after each write to it.
func (x *rig) runAll(d time.Duration, keys ...types.NamespacedName) {
	x.t.Helper()
	end, passes := x.clock.Now().Add(d), 0
	due, versions := map[types.NamespacedName]time.Time{}, map[types.NamespacedName]string{}
	for _, key := range keys {
		due[key] = x.clock.Now()
	}

	for {
		next := end
		for _, key := range keys {
			for !due[key].After(x.clock.Now()) {
				if passes++; passes > 3000 {
					x.t.Fatalf("3000 passes, %s before the end: %+v", end.Sub(x.clock.Now()), provisioned(x.get(key)))
				}

				res := x.pass(key)
				due[key] = end
				if res.RequeueAfter > 0 {
					due[key] = x.clock.Now().Add(res.RequeueAfter)
				}

				p := x.get(key)
				if p != nil && p.ResourceVersion != versions[key] {
					versions[key], due[key] = p.ResourceVersion, x.clock.Now()
				}
			}

			if due[key].Before(next) {
				next = due[key]
			}
		}

		if !next.Before(end) {
			x.step(end.Sub(x.clock.Now()))
			return
		}
		x.step(next.Sub(x.clock.Now()))
	}
}

func TestProxiesWaitWhileTheBreakerIsOpen(t *testing.T) {
	t.Parallel()
	for name, err := range breakerErrors() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			x.guarded()
			running, doomed := x.managed("running"), x.managed("doomed")
			x.markHealthy(x.untilRunning(running))
			x.markHealthy(x.untilRunning(doomed))
			x.runAll(2*time.Minute, running, doomed)
			restore := x.failWith(err)
			waiting := []types.NamespacedName{x.managed("w1"), x.managed("w2"), x.managed("w3")}
			x.delete(doomed)
			all := append([]types.NamespacedName{running, doomed}, waiting...)
			x.runAll(5*time.Minute, all...)

			writes, calls, events := x.countWrites(), x.calls(), len(x.events.all())
			versions := map[types.NamespacedName]string{}
			for _, key := range all {
				versions[key] = x.get(key).ResourceVersion
			}
			x.runAll(2*time.Hour, all...)
			// The open breaker allows one trial call at a time: about every 15 minutes if access is
			// denied, and about every 5 minutes if the backend is unreachable.
			if n := x.calls() - calls; n == 0 || n > 25 {
				t.Errorf("%d calls in two hours", n)
			}
			// If the trial call is a Create, the Proxy writes the attempt and then its failure to
			// the status. After that the Proxy tries a Get first, which needs no write.
			if n := len(x.events.all()) - events; n > len(waiting) || *writes > 3*len(waiting) {
				t.Errorf("%d writes and %d Events in two hours: %q", *writes, n, x.events.all()[events:])
			}
			if v := x.get(running).ResourceVersion; v != versions[running] ||
				x.get(doomed).ResourceVersion != versions[doomed] {
				t.Error("the running or the doomed one was written")
			}
			for _, key := range waiting {
				p := x.get(key)
				if c := provisioned(p); c.Status != metav1.ConditionFalse ||
					c.Reason != v1alpha1.ReasonProviderUnavailable ||
					!strings.Contains(c.Message, "the provider") ||
					!strings.Contains(c.Message, "401 the key was revoked") {
					t.Errorf("%s: %+v", key.Name, c)
				}
			}
			p := x.get(running)
			if c := provisioned(p); c.Status != metav1.ConditionTrue ||
				p.Status.IP == "" || p.Status.Phase != v1alpha1.PhaseReady ||
				!strings.Contains(c.Message, "401 the key was revoked") {
				t.Errorf("running: %s, %+v", p.Status.Phase, c)
			}

			restore()
			x.closeBreaker()
			for _, key := range all {
				x.pass(key) // in the operator, the Requeuer triggers these reconciles
			}
			// Every Proxy gets an instance immediately, with one exception: if the last trial call
			// was a recent Create, that Proxy must wait, because its instance may still appear.
			var late []string
			for _, key := range waiting {
				p := x.get(key)
				if slices.ContainsFunc(x.backend.Instances(), func(l providertest.Leftover) bool {
					return l.Marks.UID == string(p.UID)
				}) {
					continue
				}

				late = append(late, key.Name)
				if rec := p.Status.Instance; len(late) > 1 || rec == nil ||
					x.clock.Since(rec.RequestedAt.Time) > window {
					t.Errorf("%q without an instance right after the gate has opened: %+v, %+v",
						late, rec, provisioned(p))
				}
			}
			x.runAll(10*time.Minute, all...)
			for _, key := range append(waiting, running) {
				if got := provisioned(x.get(key)); got.Reason != v1alpha1.ReasonCreated ||
					strings.Contains(got.Message, "401") {
					t.Errorf("%s in the end: %+v", key.Name, got)
				}
			}
			if x.get(doomed) != nil || x.instances() != 1+len(waiting) {
				t.Errorf("%d instances in the end", x.instances())
			}
		})
	}
}

// A denied creation is delayed only by the circuit breaker. Once the breaker closes, the backoff in
// the status must not delay it further.
func TestTheCreationBackoffEndsWhenTheBreakerCloses(t *testing.T) {
	t.Parallel()
	for name, err := range breakerErrors() {
		for _, restart := range []bool{false, true} {
			t.Run(name+map[bool]string{true: ", restarted"}[restart], func(t *testing.T) {
				t.Parallel()
				x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
				x.guarded()
				key := x.managed("a")
				restore := x.failWith(err, providertest.OpCreate)

				for round := range 5 { // each round lengthens the backoff
					x.pass(key)
					p := x.get(key)
					if l := p.Status.Latch; l == nil || l.NextRetryTime == nil ||
						reason(p) != v1alpha1.ReasonProviderUnavailable {
						t.Fatalf("round %d: %+v", round, p.Status)
					}

					x.failWith(err)
					x.step(window)
					x.pass(key)
					x.failWith(err, providertest.OpCreate)
					x.closeBreaker()
				}

				x.pass(key)
				x.failWith(err)
				x.step(window)
				x.pass(key)
				if restart {
					// A new process waits one window before it trusts the absence of the failed attempt.
					x.restart()
					x.pass(key)
					x.step(window + time.Second)
				}

				before := x.get(key).Status.Instance.Attempt
				if !x.clock.Now().Before(x.get(key).Status.Latch.NextRetryTime.Time) && name == "denied" {
					t.Fatal("the latch would be over anyway")
				}

				restore()
				x.closeBreaker()
				x.pass(key)
				if p := x.get(key); p.Status.Instance.Attempt != before+1 ||
					x.backend.Calls(providertest.OpCreate) != int(before)+1 {
					t.Errorf("not created at once: %+v, %+v", p.Status.Instance, provisioned(p))
				}
			})
		}
	}
}

// A creation that is denied after the backend accepted it does not open the circuit breaker, so the
// backoff in the status must apply.
func TestACreationDeniedAfterItWasAcceptedBacksOff(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{BootDelay: 5 * time.Second})
	x.guarded()
	key := x.managed("a")
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		if op == providertest.OpCreate {
			f.FailLate = provider.ErrDenied
		}
		return f
	})

	x.run(key, 30*time.Minute)
	if n := x.backend.Calls(providertest.OpCreate); n < 3 || n > 6 {
		t.Errorf("%d creations within half an hour", n)
	}
}

func TestARemovalResumesWhenTheBreakerCloses(t *testing.T) {
	t.Parallel()
	for name, err := range breakerErrors() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			x.guarded()
			key := settled(x)
			restore := x.failWith(err, providertest.OpDelete)
			x.delete(key)
			x.pass(key)
			if n := x.backend.Calls(providertest.OpDelete); n != 1 {
				t.Fatalf("%d deletions", n)
			}

			restore()
			x.closeBreaker()
			x.pass(key)
			if n := x.backend.Calls(providertest.OpDelete); n != 2 {
				t.Errorf("%d deletions, want the second right after the gate has opened", n)
			}
			x.until(key, "gone", gone)
		})
	}
}

// A deletion that is denied repeatedly needs its own backoff. If it were retried whenever the
// circuit breaker closes, it would keep reopening the breaker.
func TestARemovalThatIsDeniedAgainWaitsByItself(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	x.guarded()
	key := settled(x)
	x.failWith(breakerErrors()["denied"], providertest.OpDelete)
	x.delete(key)

	for range 100 {
		x.pass(key)
		x.closeBreaker()
	}

	if n := x.backend.Calls(providertest.OpDelete); n != 2 {
		t.Errorf("%d deletions in no time", n)
	}
}

// When a removed provider is configured again, the Proxies that were waiting for it continue on
// their next reconcile.
func TestWaitingProxiesContinueWhenTheirProviderIsAddedBack(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	x.guarded()
	running, doomed := x.managed("running"), x.managed("doomed")
	x.markHealthy(x.untilRunning(running))
	x.untilRunning(doomed)

	entries := x.providers
	x.providers = nil
	waiting := x.managed("waiting")
	x.delete(doomed)
	calls := x.calls()
	x.runAll(time.Hour, running, doomed, waiting)
	if n := x.calls() - calls; n > 0 || x.instances() != 2 {
		t.Errorf("%d calls, %d instances without an entry", n, x.instances())
	}

	x.providers = entries
	for _, key := range []types.NamespacedName{running, doomed, waiting} {
		x.pass(key)
	}

	if p := x.get(waiting); p.Status.Instance == nil || x.instances() < 2 {
		t.Errorf("waiting: %+v", p.Status)
	}
	if c := provisioned(x.get(running)); strings.Contains(c.Message, "unmanaged") || c.Status != metav1.ConditionTrue {
		t.Errorf("running: %+v", c)
	}
	x.until(doomed, "gone", gone)
	x.untilRunning(waiting)
}

// A backend error that quotes one Proxy's password must not expose it in the conditions of other
// Proxies that wait for the same backend.
func TestProxiesWaitingForABackendDoNotShowAnotherProxysPassword(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	x.guarded()
	const password = "sentinel-of-a-password"
	must(t, x.client.Create(t.Context(), &corev1.Secret{
		Namespace: x.ns, Name: "auth",
		Labels:     map[string]string{v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue},
		Type:       corev1.SecretTypeBasicAuth,
		StringData: map[string]string{corev1.BasicAuthUsernameKey: "u", corev1.BasicAuthPasswordKey: password},
	}))

	x.failWith(provider.Wrap(provider.ErrDenied, "create", "", "", errors.New("refused with "+password)),
		providertest.OpCreate)
	first := x.managed("first", func(p *v1alpha1.Proxy) {
		p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "auth"}}
	})
	second := x.managed("second")
	x.pass(first)
	x.pass(second)

	for _, key := range []types.NamespacedName{first, second} {
		if c := provisioned(x.get(key)); !strings.Contains(c.Message, "refused with") ||
			strings.Contains(c.Message, "sentinel") {
			t.Errorf("%s: %q", key.Name, c.Message)
		}
	}
}

// remotePlanner is a provider whose Plan can fail with a backend error, like the Plan of a provider
// that queries a hypervisor.
type remotePlanner struct {
	provider.Provider
	x   *rig
	err *error
}

func (remotePlanner) PlanTarget(provider.CreateRequest) string { return "host" }

func (remotePlanner) Target(provider.Ref) string { return "host" }

func (a remotePlanner) Plan(ctx context.Context, req provider.CreateRequest) (string, error) {
	if *a.err != nil {
		return "", *a.err
	}
	return a.Provider.Plan(ctx, req)
}

// If the open circuit breaker rejects Plan, no instance was requested, so no creation failure must
// be recorded in status.latch.
func TestADeniedPlanRecordsNoFailure(t *testing.T) {
	t.Parallel()
	for name, err := range breakerErrors() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
			h := x.providers[x.providerName]
			h.Provider = remotePlanner{h.Provider, x, &err}
			x.providers[x.providerName] = h
			x.guarded()

			keys := []types.NamespacedName{x.managed("a"), x.managed("b")}
			x.runAll(time.Minute, keys...)
			writes := x.countWrites()
			x.runAll(time.Hour, keys...)

			for _, key := range keys {
				p := x.get(key)
				if c := provisioned(p); p.Status.Latch != nil || p.Status.Instance != nil ||
					c.Reason != v1alpha1.ReasonProviderUnavailable ||
					!strings.Contains(c.Message, "backend host") {
					t.Errorf("%s: %+v, %+v", key.Name, p.Status.Latch, c)
				}
			}

			if *writes > 0 {
				t.Errorf("%d writes within an hour", *writes)
			}

			err = nil
			instrument.Report(x.providers[x.providerName].Provider,
				[]provider.TargetStatus{{Target: "host", Ready: true}})
			for _, key := range keys {
				x.pass(key)
				if x.get(key).Status.Instance == nil {
					t.Errorf("%s does not go on at once: %+v", key.Name, provisioned(x.get(key)))
				}
			}
		})
	}
}
