package proxy_test

import (
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// The health engine can lag behind the status. Until it learns an instance's new address, its
// verdict is about the old address and must not make the Proxy Ready.
func TestAVerdictAboutAnotherAddressMakesNothingReady(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a")
	p := x.untilRunning(key)
	x.health.report(p, fleet.Healthy, v1alpha1.ReasonProbeSucceeded, time.Millisecond)
	x.until(key, "Ready", ready)
	x.backend.Start(p.Status.ProviderID) // the instance restarts with a different address

	moved := x.until(key, "the new address", func(now *v1alpha1.Proxy) bool {
		return now.Status.IP != p.Status.IP && now.Status.IP != ""
	})
	if ready(moved) || moved.Status.LatencyMillis != nil {
		t.Errorf("Ready on a verdict about %s: %+v", p.Status.IP, moved.Status)
	}
	x.health.report(moved, fleet.Healthy, v1alpha1.ReasonProbeSucceeded, time.Millisecond)
	x.until(key, "Ready again", ready)
}

// After spec.endpoint changes, the old verdict must not be reused. Otherwise the status would pair
// the new endpoint with the old verdict, and the next leader would trust that status.
func TestAVerdictAboutAnotherEndpointMakesNothingReady(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a", func(p *v1alpha1.Proxy) {
		p.Spec = v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "192.0.2.1", Port: 3128},
		}
	})

	for _, move := range []func(*v1alpha1.Proxy){
		func(p *v1alpha1.Proxy) { p.Spec.Endpoint.Host = "192.0.2.2" },
		func(p *v1alpha1.Proxy) { p.Spec.Endpoint.Port = 8080 },
	} {
		x.health.report(x.get(key), fleet.Healthy, v1alpha1.ReasonProbeSucceeded, time.Millisecond)
		x.until(key, "Ready", ready)
		x.edit(key, move)
		x.pass(key)
		if p := x.get(key); ready(p) || p.Status.LatencyMillis != nil {
			t.Errorf("Ready on a verdict about the endpoint before: %+v", p.Status)
		}
	}
}

func ready(p *v1alpha1.Proxy) bool {
	return meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionReady)
}
