package operator

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestRecreate_AnObjectThatReusesANameGetsItsStatus(t *testing.T) {
	// An installation that is restricted to a namespace stops writing an object's status after it
	// has been overwritten six times.
	const rounds = 8

	t.Parallel()
	for kind, createAndAwaitStatus := range map[string]func(*world) client.Object{
		"External Proxy": func(w *world) client.Object {
			p := w.add("reused", w.external(noContent))
			eventually.True(w.T, "the Proxy is Ready", func() bool { return w.ready(p.Name) })
			return p
		},
		"Site": func(w *world) client.Object {
			s := w.addSite("reused", `{hosts: [shop.example]}`)
			w.awaitSite(s, "True InUse []")
			return s
		},
		"Budget": func(w *world) client.Object {
			b := w.createBudget("reused", `{period: Month, maxBytes: 1G}`)
			w.awaitBudgetReasons(b, "Available", "NoProxies", "NoLeaseStore")
			return b
		},
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			operator := w.start()

			for range rounds {
				fatal(t, w.c.Delete(t.Context(), createAndAwaitStatus(w)))
			}
			if operator.hasLogged(overlapWarning) {
				t.Error("the log blames another installation")
			}
		})
	}
}
