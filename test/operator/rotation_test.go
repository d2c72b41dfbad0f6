package operator

import (
	"encoding/base64"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// A restart takes a verdict over for the credentials that it is about, and for no others.
func TestARestartOffersNoPasswordThatHasNotWorked(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	ns := newNamespace(t, c)
	var takes atomic.Value // "" is a proxy that does not answer, so that nothing but the status can say how it is
	takes.Store("first")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch password, _ := takes.Load().(string); {
		case password == "":
			<-r.Context().Done()
		case r.Header.Get("Proxy-Authorization") != "Basic "+base64.StdEncoding.EncodeToString([]byte("u:"+password)):
			w.WriteHeader(http.StatusProxyAuthRequired)
		}
	}))
	t.Cleanup(server.Close)
	address, _ := server.Listener.Addr().(*net.TCPAddr)

	secret := &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "creds", Labels: map[string]string{v1alpha1.LabelProxyAuth: "true"}},
		Type:       corev1.SecretTypeBasicAuth, Data: map[string][]byte{"username": []byte("u"), "password": []byte("first")},
	}
	fatal(t, c.Create(t.Context(), secret))
	rotate := func(password string) {
		secret.Data["password"] = []byte(password)
		fatal(t, c.Update(t.Context(), secret))
	}
	p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: ns, Name: "one"}, Spec: v1alpha1.ProxySpec{
		Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: address.IP.String(), Port: int32(address.Port)},
		Auth: &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "creds"}}, HealthCheck: &v1alpha1.HealthCheck{URL: "http://origin.test/"},
	}}
	fatal(t, c.Create(t.Context(), p))
	defer func() { fatal(t, c.Delete(t.Context(), p)) }()
	readyWithAnother := func(before string) string {
		eventually.True(t, "Ready on record with other credentials", func() bool {
			return c.Get(t.Context(), client.ObjectKeyFromObject(p), p) == nil && p.Status.Phase == v1alpha1.PhaseReady && p.Status.CredentialRevision != before
		})
		return p.Status.CredentialRevision
	}
	firstAnswer := func() (got reply) {
		o := startOperator(t, noProviders, "--namespace", ns, loopbackAllowed)
		who := o.crawler(t, "t0ken-of-the-test")
		eventually.True(t, "an answer", func() bool {
			got = who.lease("", `{"waitSeconds":2}`)
			return got.status != 0 && got.status != http.StatusServiceUnavailable
		})
		fatal(t, o.stop(t))
		return got
	}

	o := startOperator(t, noProviders, "--namespace", ns, loopbackAllowed)
	first := readyWithAnother("")
	takes.Store("second")
	rotate("second")
	readyWithAnother(first)
	fatal(t, o.stop(t))

	takes.Store("")
	if got := firstAnswer(); got.status != http.StatusCreated {
		t.Errorf("after a rotation that is complete: %+v", got)
	}
	rotate("third")
	if got := firstAnswer(); got.status != http.StatusConflict {
		t.Errorf("after a rotation that no probe has seen: %+v", got)
	}
}
