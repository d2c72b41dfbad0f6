package operator

import (
	"net/http"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// TestAnOperatorThatDoesNotKnowTheFleetSaysSo: no_match is final for a crawler, and a ready Pod ends the one before it in a roll-out.
func TestAnOperatorThatDoesNotKnowTheFleetSaysSo(t *testing.T) {
	t.Parallel()
	c := cluster(t)
	ns := newNamespace(t, c)
	createExternal(t, c, ns, "one", startForwardProxy(t))
	first := startOperator(t, noProviders, "--namespace", ns, loopbackAllowed)
	eventually.True(t, "Ready on record", func() bool {
		var p v1alpha1.Proxy
		return c.Get(t.Context(), client.ObjectKey{Namespace: ns, Name: "one"}, &p) == nil && p.Status.Phase == v1alpha1.PhaseReady
	})
	fatal(t, first.stop(t))

	d, through := newDoor(t)
	open := make(chan struct{})
	d.detain.Store(new(func(r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/secrets") {
			select {
			case <-open:
			case <-r.Context().Done():
			}
		}
	}))
	second := startOperatorOn(t, through, noProviders, "--namespace", ns, loopbackAllowed)
	kubelet, who := &operatorProcess{api: second.probes}, second.crawler(t, "t0ken-of-the-test")
	second.eventually(t, "/healthz", http.StatusOK)
	eventually.True(t, "it leads", func() bool { return strings.Contains(second.log.String(), "Starting EventSource") })
	if got := who.lease("", leaseRequest); got.status != http.StatusServiceUnavailable {
		t.Errorf("a lease before the fleet is known: %+v", got)
	}
	if live, ready := kubelet.status("/healthz"), kubelet.status("/readyz"); live != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("/healthz %d and /readyz %d before the fleet is known", live, ready)
	}
	close(open)
	var got reply
	eventually.True(t, "another answer", func() bool { got = who.lease("", leaseRequest); return got.status != http.StatusServiceUnavailable })
	if got.status != http.StatusCreated {
		t.Errorf("the first answer that is final: %+v", got)
	}
	kubelet.eventually(t, "/readyz", http.StatusOK)
}
