package proxy_test

import (
	"context"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// The term ends during one of the requests with which a reconcile deletes an instance.
func TestAReconcileThatOutlastsItsTermChangesNothing(t *testing.T) {
	t.Parallel()
	for _, during := range []string{providertest.OpGet, providertest.OpDeleteRead} {
		x := newRig(t, providertest.KindGCP, providertest.BackendOptions{})
		key := x.managed("a")
		x.untilRunning(key)
		x.delete(key)

		var endTerm context.CancelFunc
		lastVersion := "" // the Proxy's version at the end of the term
		x.r.Leading = func() bool { return lastVersion == "" }
		x.r.WithinTerm = func(ctx context.Context) (context.Context, context.CancelFunc) {
			ctx, endTerm = context.WithCancel(ctx)
			return ctx, endTerm
		}
		x.backend.OnCall(func(op string, _ provider.Ref) providertest.Fault {
			if op == during && lastVersion == "" {
				lastVersion = x.get(key).ResourceVersion
				endTerm()
			}
			return providertest.Fault{}
		})
		p := x.until(key, "the end of the term", func(*v1alpha1.Proxy) bool { return lastVersion != "" })
		if n := x.backend.Calls(providertest.OpDelete); n > 0 || p.ResourceVersion != lastVersion {
			t.Errorf("after a term that ended during %s, there were %d deletions, and the Proxy went from version %s to %s",
				during, n, lastVersion, p.ResourceVersion)
		}

		x.r.Leading = nil
		x.until(key, "gone in the next term", func(p *v1alpha1.Proxy) bool { return p == nil })
		if x.instances() > 0 {
			t.Errorf("%d instances are left", x.instances())
		}
	}
}
