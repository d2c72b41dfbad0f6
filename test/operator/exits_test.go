package operator

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// until waits for the Proxy to meet a condition, and leaves its last state in p.
func until(t *testing.T, c client.Client, p *v1alpha1.Proxy, what string, met func() bool) {
	t.Helper()
	eventually.True(t, p.Name+" "+what, func() bool {
		var fresh v1alpha1.Proxy
		if c.Get(t.Context(), client.ObjectKeyFromObject(p), &fresh) != nil {
			return false
		}
		*p = fresh
		return met()
	})
}

func TestObserveExit_BanFollowsTheObservedAddress(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	ns := newNamespace(t, c)
	o := startOperator(t, noProviders, "--namespace", ns, loopbackAllowed)
	who := o.crawler(t, "t0ken-of-the-test")
	add := func(name string, exit func() string) *v1alpha1.Proxy {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintf(w, `{"ip":%q}`, exit()) }))
		t.Cleanup(s.Close)
		p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: name}, Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "127.0.0.1", Port: int32(s.Listener.Addr().(*net.TCPAddr).Port)},
			HealthCheck: &v1alpha1.HealthCheck{URL: "http://origin.test/", ObserveExit: true, Interval: v1alpha1.NewDuration(time.Second)},
		}}
		fatal(t, c.Create(t.Context(), p))
		until(t, c, p, "is Ready", func() bool { return p.Status.Phase == v1alpha1.PhaseReady })
		return p
	}
	same := func() string { return "198.51.100.7" }
	if first := add("first", same); first.Status.ExitAddress != same() {
		t.Errorf("Ready with the exit %q", first.Status.ExitAddress)
	}
	if got := who.send(http.MethodPost, "/v1/cooldowns", "", `{"proxy":"`+ns+`/first","target":"shop.example","result":"banned"}`); got.status != http.StatusNoContent {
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
	until(t, c, rotating, "has no exit", func() bool { return rotating.Status.ExitAddress == "" && rotating.Status.ExitObserved })
}

func TestCredentials_RecreatedSecretReplacesNoVM(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 171)
	x.publish(providersOf(x.entry("cloud", "project-a", "")))
	o := x.start()
	secret := func(password string) *corev1.Secret {
		return &corev1.Secret{
			ObjectMeta: metav1.ObjectMeta{Namespace: x.ns, Name: "creds", Labels: map[string]string{v1alpha1.LabelProxyAuth: "true"}},
			Type:       corev1.SecretTypeBasicAuth, StringData: map[string]string{"username": "u", "password": password},
		}
	}
	p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: x.ns, Name: "vm"}, Spec: v1alpha1.ProxySpec{
		Mode: v1alpha1.ModeManaged, Provider: x.named("cloud"), Port: ptr.To(x.port),
		Placement:   &v1alpha1.Placement{Zone: "us-central1-a", MachineType: "e2-micro", Image: "projects/debian-cloud/global/images/family/debian-12"},
		Auth:        &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "creds"}},
		CloudInit:   &v1alpha1.CloudInit{Inline: "#cloud-config\n# ${PROXY_USERNAME} ${PROXY_PASSWORD}\n"},
		HealthCheck: &v1alpha1.HealthCheck{URL: "http://origin.test/"},
	}}
	fatal(t, errors.Join(x.c.Create(t.Context(), secret("first")), x.c.Create(t.Context(), p)))
	reason := func() string {
		return ptr.Deref(meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned), metav1.Condition{}).Reason
	}
	ready := func() bool {
		return p.Status.Phase == v1alpha1.PhaseReady && reason() == v1alpha1.ReasonCreated && p.Status.ObservedGeneration == p.Generation
	}
	until(t, x.c, p, "is Ready", ready)
	revision := p.Status.CredentialRevision
	recreate := func(password string) {
		fatal(t, x.c.Delete(t.Context(), secret("")))
		until(t, x.c, p, "misses its Secret", func() bool { return reason() == v1alpha1.ReasonUpdateBlocked })
		fatal(t, x.c.Create(t.Context(), secret(password)))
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
