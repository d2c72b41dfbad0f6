package operator

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func TestObserveExit_BanFollowsTheObservedAddress(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	operator := w.start()
	operator.eventually(t, "/v1/proxies", http.StatusOK) // A Proxy can be Ready before the API serves.
	who := operator.crawler(t, testToken)

	add := func(name string, exit func() string) *v1alpha1.Proxy {
		spec := w.external(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"ip":%q}`, exit()) })
		p := w.add(name, spec, func(s *v1alpha1.ProxySpec) { s.HealthCheck.ObserveExit, s.MaxConcurrentLeases = true, nil })
		until(t, w.c, p, "is Ready", func() bool { return p.Status.Phase == v1alpha1.PhaseReady })
		return p
	}

	same := func() string { return "198.51.100.7" }
	if first := add("first", same); first.Status.ExitAddress != same() {
		t.Errorf("Ready with the exit %q", first.Status.ExitAddress)
	}

	if got := who.send(http.MethodPost, "/v1/cooldowns", "", `{"proxy":"`+w.ns+`/first","target":"shop.example","result":"banned"}`); got.status != http.StatusNoContent {
		t.Fatalf("report: %+v", got)
	}

	add("second", same)
	if got := who.lease("", `{"target":"shop.example"}`); got.status != http.StatusConflict || got.Considered != 2 {
		t.Errorf("a proxy that was created later on the banned exit: %+v", got)
	}

	var n atomic.Int32
	rotating := add("rotating", func() string { return fmt.Sprint("203.0.113.", n.Add(1)) })
	if got := who.lease("", `{"target":"shop.example"}`); got.Proxy.Name != "rotating" {
		t.Errorf("a proxy with another exit: %+v", got)
	}

	until(t, w.c, rotating, "has no exit", func() bool { return rotating.Status.ExitAddress == "" && rotating.Status.ExitObserved })
}

func TestCredentials_RecreatedSecretReplacesNoVM(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 171)
	o := x.start()
	fatal(t, x.c.Create(t.Context(), x.credentials("u", "first")))
	p := x.add("vm", x.vm("cloud"), authenticated, rarelyProbed, func(s *v1alpha1.ProxySpec) {
		s.CloudInit = &v1alpha1.CloudInit{Inline: "#cloud-config\n# ${PROXY_USERNAME} ${PROXY_PASSWORD}\n"}
	})

	reason := func() string {
		return ptr.Deref(meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned), metav1.Condition{}).Reason
	}
	ready := func() bool {
		return p.Status.Phase == v1alpha1.PhaseReady && reason() == v1alpha1.ReasonCreated && p.Status.ObservedGeneration == p.Generation
	}

	until(t, x.c, p, "is Ready", ready)
	revision := p.Status.CredentialRevision

	recreate := func(password string) {
		fatal(t, x.c.Delete(t.Context(), x.credentials("", "")))
		until(t, x.c, p, "misses its Secret", func() bool { return reason() == v1alpha1.ReasonUpdateBlocked })
		fatal(t, x.c.Create(t.Context(), x.credentials("u", password)))
	}
	unchanged := func(when string) {
		until(t, x.c, p, "is Ready "+when, ready)
		if p.Status.Instance.Attempt != 1 || p.Status.CredentialRevision != revision {
			t.Fatalf("%s: attempt %d and revision %s, want 1 and %s", when, p.Status.Instance.Attempt, p.Status.CredentialRevision, revision)
		}
	}

	recreate("first")
	unchanged("with an equal Secret")

	fatal(t, o.stop(t))
	// The new generation shows that the next operator has reconciled the Proxy.
	fatal(t, x.c.Patch(t.Context(), p, mergePatch(`{"spec":{"maxConcurrentLeases":5}}`)))
	x.start()
	unchanged("after a restart")
	recreate("first")
	unchanged("with a third equal Secret")

	recreate("second")
	until(t, x.c, p, "is replaced for another password", func() bool { return p.Status.Instance.Attempt == 2 })
}
