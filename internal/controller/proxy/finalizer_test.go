package proxy_test

import (
	"errors"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

func TestEveryReconcileRestoresTheFinalizer(t *testing.T) {
	t.Parallel()
	for name, reach := range map[string]func(x *rig, key types.NamespacedName){
		"while the instance starts": func(x *rig, key types.NamespacedName) { x.pass(key) },
		"while the instance runs":   func(x *rig, key types.NamespacedName) { x.untilRunning(key) },
		"while the backend is down": func(x *rig, key types.NamespacedName) {
			x.untilRunning(key)
			x.failWith(errors.New("the backend is down"))
		},
		"without its provider": func(x *rig, key types.NamespacedName) {
			x.untilRunning(key)
			clear(x.providers)
		},
		"without its Secret": func(x *rig, key types.NamespacedName) {
			x.untilRunning(key)
			x.edit(key, func(p *v1alpha1.Proxy) {
				p.Spec.Auth = &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "absent"}}
			})
		},
		"while the instance drains": func(x *rig, key types.NamespacedName) {
			x.untilRunning(key)
			x.leases.hold(1)
			x.edit(key, func(p *v1alpha1.Proxy) { p.Spec.Port = new(int32(8080)) })
			x.until(key, "draining", func(p *v1alpha1.Proxy) bool { return reason(p) == v1alpha1.ReasonDraining })
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			x := newRig(t, providertest.KindName, providertest.BackendOptions{BootDelay: 3 * time.Second})
			key := x.managed("a")
			reach(x, key)
			x.edit(key, func(p *v1alpha1.Proxy) { p.Finalizers = nil })
			x.pass(key)
			x.delete(key)

			x.backend.OnCall(nil)
			x.leases.hold(0)
			x.configure(registry.Handle{Revision: "1"})
			x.until(key, "gone", gone)
			if left := x.backend.Instances(); len(left) > 0 {
				t.Errorf("the Proxy is gone, and the backend still has %+v", left)
			}
		})
	}
}
