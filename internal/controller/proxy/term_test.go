package proxy_test

import (
	"context"
	"testing"

	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// The term ends while the reconciler asks for the instance that it is about to delete.
func TestAReconcileThatOutlastsItsTermChangesNothing(t *testing.T) {
	t.Parallel()
	x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
	key := x.managed("a")
	x.untilRunning(key)
	x.delete(key)
	for range 10 {
		leading, endTerm := true, context.CancelFunc(nil)
		x.r.Leading = func() bool { return leading }
		x.r.WithinTerm = func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, endTerm = context.WithCancel(ctx)
			return ctx, endTerm
		}
		var version string
		x.backend.OnCall(func(string, provider.Ref) providertest.Fault {
			if version, leading = x.get(key).ResourceVersion, false; endTerm != nil {
				endTerm()
			}
			return providertest.Fault{}
		})
		x.r.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
		if n := x.backend.Calls(providertest.OpDelete); n > 0 || version != "" && x.get(key).ResourceVersion != version {
			t.Fatalf("after the term, there were %d deletions, and the Proxy went from version %s to %s", n, version, x.get(key).ResourceVersion)
		}
		x.step(x.r.Intervals.DriftPoll)
	}
	x.backend.OnCall(nil)
	x.r.Leading, x.r.WithinTerm = nil, nil
	x.until(key, "gone", func(p *v1alpha1.Proxy) bool { return p == nil })
	if x.instances() > 0 {
		t.Errorf("%d instances are left", x.instances())
	}
}
