package proxy_test

import (
	"context"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// withCredentials creates a rig and a Proxy with spec.auth. rotates says whether the provider can
// update a running instance's credentials.
func withCredentials(t *testing.T, rotates bool) (x *rig, key types.NamespacedName) {
	t.Helper()
	x = newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	if rotates {
		h := x.providers[x.providerName]
		stateful, ok := h.Provider.(*providertest.Stateful)
		if !ok {
			t.Fatalf("%T", h.Provider)
		}
		h.Provider = providertest.Updating{Stateful: stateful}
		x.providers[x.providerName] = h
	}

	x.secret("creds", v1alpha1.LabelProxyAuth, corev1.SecretTypeBasicAuth, map[string]string{
		"username": "u", "password": "first",
	})
	return x, x.managed("a", func(p *v1alpha1.Proxy) {
		p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "creds"}}
	})
}

func (x *rig) changePassword() { x.setPassword("second") }

func (x *rig) setPassword(password string) {
	x.t.Helper()
	var s corev1.Secret
	must(x.t, x.client.Get(x.t.Context(), types.NamespacedName{Namespace: x.ns, Name: "creds"}, &s))
	s.Data["password"] = []byte(password)
	must(x.t, x.client.Update(x.t.Context(), &s))
}

// failUpdates makes every UpdateCredentials call to the fake backend end with the fault f.
func (x *rig) failUpdates(f providertest.Fault) {
	x.backend.OnCall(func(op string, _ provider.Ref) providertest.Fault {
		if op == providertest.OpUpdate {
			return f
		}
		return providertest.Fault{}
	})
}

// waitsBehindAnother lets another Proxy take the only replacement slot and then applies edit to the
// Proxy key, so that its replacement is queued.
func (x *rig) waitsBehindAnother(key types.NamespacedName, edit func(*v1alpha1.Proxy)) (providerID string) {
	x.t.Helper()
	x.share = "1"
	x.restart()
	stuck := x.managed("stuck")
	x.untilRunning(stuck)
	providerID = x.untilRunning(key).Status.ProviderID
	x.edit(stuck, setPort(8080))
	x.pass(stuck)
	x.edit(key, edit)
	x.pass(key)
	return providerID
}

func TestChangedCredentialsReachTheRunningInstance(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	p := x.untilRunning(key)
	before := x.backend.CredentialRevision(p.Status.ProviderID)
	for range 5 {
		x.pass(key)
	}

	if n := x.backend.Calls(providertest.OpUpdate); before == "" || n != 0 {
		t.Fatalf("revision %q at the creation, %d updates without a change", before, n)
	}

	x.changePassword()
	x.pass(key)
	after := x.backend.CredentialRevision(p.Status.ProviderID)
	if after == before || x.get(key).Status.Instance.Attempt != 1 || reason(x.get(key)) != v1alpha1.ReasonCreated {
		t.Fatalf("revision %q after %q, %+v", after, before, x.get(key).Status)
	}

	for range 5 {
		x.pass(key)
	}
	if n := x.backend.Calls(providertest.OpUpdate); n != 1 {
		t.Fatalf("%d updates for one change", n)
	}

	x.restart()
	x.pass(key)
	x.pass(key)
	if n := x.backend.Calls(providertest.OpUpdate); n != 2 {
		t.Fatalf("%d updates after a restart, one more belongs to it", n)
	}
}

func TestCredentialsThatCannotBeHandedOverAreTriedAgain(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	p := x.untilRunning(key)
	before := x.backend.CredentialRevision(p.Status.ProviderID)
	x.changePassword()
	x.failUpdates(providertest.Fault{Err: provider.ErrTransient})
	if res := x.pass(key); res.RequeueAfter <= 0 || res.RequeueAfter > time.Minute {
		t.Fatalf("the next try is in %s", res.RequeueAfter)
	}

	x.backend.OnCall(nil)
	for res := x.pass(key); res.RequeueAfter > 0; res = x.pass(key) {
		x.step(res.RequeueAfter)
	}

	if message := provisioned(x.get(key)).Message; strings.Contains(message, "failed") {
		t.Errorf("no more pass is asked for, and the status says %q", message)
	}
	if x.backend.CredentialRevision(p.Status.ProviderID) == before {
		t.Fatal("not tried again")
	}
}

func TestChangedCredentialsReachAnInstanceWhoseReplacementIsQueued(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	id := x.waitsBehindAnother(key, setPort(8080))
	before := x.backend.CredentialRevision(id)
	x.changePassword()
	x.failUpdates(providertest.Fault{Err: provider.ErrPermanent})
	x.pass(key)

	told := x.get(key)
	x.step(2 * time.Minute)
	if res := x.pass(key); res.RequeueAfter > time.Minute || x.get(key).ResourceVersion != told.ResourceVersion ||
		!strings.Contains(provisioned(told).Message, "failed") {
		t.Errorf("while they are refused: the next pass in %s, %+v after %+v",
			res.RequeueAfter, provisioned(x.get(key)), provisioned(told))
	}

	x.backend.OnCall(nil)
	x.step(x.pass(key).RequeueAfter)
	x.pass(key)
	if c := provisioned(x.get(key)); x.backend.CredentialRevision(id) == before ||
		!strings.Contains(c.Message, "replacement is queued") {
		t.Errorf("revision %q after %q, %+v", x.backend.CredentialRevision(id), before, c)
	}
}

func TestAChangeOfCredentialsIsTakenBackAlsoWhenItsAnswerWasLost(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	id := x.untilRunning(key).Status.ProviderID
	first := x.backend.CredentialRevision(id)
	x.changePassword()
	x.failUpdates(providertest.Fault{Err: provider.ErrTransient, Applied: true})
	x.pass(key)
	if x.backend.CredentialRevision(id) == first {
		t.Fatal("the call had no effect")
	}

	x.backend.OnCall(nil)
	x.setPassword("first")
	x.pass(key)
	if got := x.backend.CredentialRevision(id); got != first {
		t.Errorf("the instance has revision %q, the Secret %q", got, first)
	}
}

func TestCredentialsDoNotWaitForAPlanThatFails(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	x.untilRunning(key)
	x.edit(key, func(p *v1alpha1.Proxy) { p.Spec.Placement = &v1alpha1.Placement{Zone: "nowhere"} })
	if res := x.pass(key); res.RequeueAfter < 5*time.Minute {
		t.Fatalf("planned again in %s: %+v", res.RequeueAfter, provisioned(x.get(key)))
	}

	x.changePassword()
	x.failUpdates(providertest.Fault{Err: provider.ErrTransient})
	for range 3 {
		res := x.pass(key)
		if res.RequeueAfter <= 0 || res.RequeueAfter > 20*time.Second {
			t.Fatalf("the next try is in %s", res.RequeueAfter)
		}
		x.step(res.RequeueAfter)
	}
}

func TestAQueuedInstanceCreatedWithoutCredentialsGetsOnlyOneUpdateCall(t *testing.T) {
	t.Parallel()
	x, _ := withCredentials(t, true)
	key := x.managed("open")
	x.failUpdates(providertest.Fault{
		Err: provider.Wrap(provider.ErrPermanent, "", "", "", nil).WithReason(provider.ReasonCreatedWithoutCredentials),
	})
	x.waitsBehindAnother(key, func(p *v1alpha1.Proxy) {
		p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "creds"}}
	})
	for range 10 {
		x.step(x.pass(key).RequeueAfter)
	}

	if c, n := provisioned(x.get(key)), x.backend.Calls(providertest.OpUpdate); n != 1 ||
		!strings.HasPrefix(c.Message, "replacement is queued") {
		t.Errorf("%d hand-overs, %+v", n, c)
	}
}

// The status must name the credentials that were actually probed. A new leader knows only the
// Secret's current credentials, and must not apply a verdict about the old credentials to them.
func TestTheStatusNamesTheCredentialsThatWereProbed(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	p := x.untilRunning(key)
	v := fleet.Verdict{
		Subject: fleet.FromObject(p, nil).Subject(), Health: fleet.Healthy,
		Reason: v1alpha1.ReasonProbeSucceeded,
	}
	v.Subject.CredentialRevision = x.backend.CredentialRevision(p.Status.ProviderID)

	for standIn, want := range map[string]string{"former": "former", "": v.Subject.CredentialRevision} {
		v.StandIn = standIn
		x.health.mu.Lock()
		x.health.m = map[types.NamespacedName]fleet.Verdict{key: v}
		x.health.mu.Unlock()
		x.pass(key)
		if p := x.get(key); !ready(p) || p.Status.CredentialRevision != want {
			t.Errorf("want Ready with %q: %+v", want, p.Status)
		}
	}
}

func TestAProviderThatCannotTakeCredentialsGetsANewInstance(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, false)
	x.untilRunning(key)
	x.changePassword()
	x.until(key, "attempt 2", atAttempt(2))
}

const usesPassword = "#cloud-config\n# ${PROXY_USERNAME}:${PROXY_PASSWORD}\n"

func withPasswordInCloudInit(p *v1alpha1.Proxy) {
	p.Spec.CloudInit = &v1alpha1.CloudInit{Inline: usesPassword}
}

func TestAnotherPasswordInCloudInitTakesANewInstance(t *testing.T) {
	t.Parallel()
	for _, rotates := range []bool{false, true} {
		x, key := withCredentials(t, rotates)
		x.edit(key, withPasswordInCloudInit)
		x.untilRunning(key)
		x.changePassword()
		x.until(key, "attempt 2", atAttempt(2))
	}
}

// Anyone who can read a Proxy sees the spec hash and the credential revision in its status. The
// hash must not depend on the password itself, or a reader could use it to test password guesses.
func TestTheStatusConfirmsNoGuessOfAPassword(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, false)
	x.edit(key, withPasswordInCloudInit)
	x.failWith(provider.ErrQuotaExceeded, providertest.OpCreate)
	p := x.until(key, "it is refused", func(p *v1alpha1.Proxy) bool { return p.Status.Latch != nil })
	_, revision, _ := strings.Cut(p.Status.Latch.Revision, ".")
	for _, guess := range []string{"first", "wrong"} {
		mark := provider.SpecMark(provider.SpecInput{
			UID: string(p.UID), Port: p.Spec.ListenPort(), Template: usesPassword, CredentialRevision: revision,
			Values: map[string]string{"PROXY_USERNAME": "u", "PROXY_PASSWORD": guess},
		})
		if mark != p.Status.Latch.SpecMark {
			t.Errorf("the mark tells that the password is not %q", guess)
		}
	}
}

// Changing credentials that the provider rejected ends the creation backoff, even though the
// credentials are not part of the spec hash.
func TestNewCredentialsEndTheCreationBackoff(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	refused := 0
	x.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		if op == providertest.OpCreate && refused == 0 {
			refused++
			f.Err = provider.ErrPermanent
		}
		return f
	})

	x.until(key, "it is refused", func(p *v1alpha1.Proxy) bool { return reason(p) == v1alpha1.ReasonPermanentError })
	for range 3 {
		x.pass(key)
	}

	if n := x.backend.Calls(providertest.OpCreate); n != 1 {
		t.Fatalf("%d creations while it is latched", n)
	}

	x.changePassword()
	changed := x.clock.Now()

	// Confirming that the first attempt left no instance takes about a minute. The backoff would
	// have lasted ten minutes.
	p := x.untilRunning(key)
	if took := x.clock.Since(changed); p.Status.Instance.Attempt != 2 || took > 5*time.Minute {
		t.Errorf("attempt %d runs after %s", p.Status.Instance.Attempt, took)
	}
	if n := x.backend.Calls(providertest.OpCreate); n != 2 {
		t.Errorf("%d creations", n)
	}
}

// overlapping is a provider that records the passwords of each update.
type overlapping struct {
	providertest.Updating
	updates *[]string
}

func (overlapping) OverlapsCredentials() bool { return true }

func (o overlapping) UpdateCredentials(ctx context.Context, ref provider.Ref, creds provider.Credentials) error {
	accepted := creds.Password
	if creds.Previous != nil {
		accepted += " and " + creds.Previous.Password
	}
	*o.updates = append(*o.updates, accepted)
	return o.Updating.UpdateCredentials(ctx, ref, creds)
}

// leasing is a fleet that keeps one snapshot, as if no probe confirmed new credentials.
type leasing struct {
	*rig
	snapshot *fleet.Proxy
}

func (l leasing) Get(types.NamespacedName) *fleet.Proxy { return l.snapshot }

func TestCredentialsThatLeasesCarryAreAcceptedForOneMoreMinute(t *testing.T) {
	t.Parallel()
	x, key := withCredentials(t, true)
	var updates []string
	h := x.providers[x.providerName]
	h.Provider = overlapping{h.Provider.(providertest.Updating), &updates}
	x.providers[x.providerName] = h

	p := x.untilRunning(key)
	x.r.Fleet = leasing{x, fleet.FromObject(p, &provider.Credentials{
		Username: "u", Password: "first", Revision: x.backend.CredentialRevision(p.Status.ProviderID),
	})}
	expect := func(requeue time.Duration, want string) {
		t.Helper()
		updates = nil
		if got := x.pass(key).RequeueAfter; got != requeue || strings.Join(updates, ", ") != want {
			t.Fatalf("the updates are %q and the next reconcile is after %s, want %q and %s", updates, got, want, requeue)
		}
	}

	expect(0, "")
	x.setPassword("second")
	expect(time.Minute, "second and first")
	x.setPassword("third")
	expect(time.Minute, "third and first")
	x.step(59 * time.Second)
	expect(time.Second, "")
	x.step(time.Second)
	expect(0, "third")
	expect(0, "")
}
