package operator

import (
	"slices"
	"strings"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestPool_KeepsItsMembersAfterAReinstallationWithAnotherID(t *testing.T) {
	x := newCrawl(t, 184, 0, nil)
	pool := x.createPool(`replicas: 2`)
	processes := x.processes()
	x.operator.kill(t)

	// The pool has two reasons to delete a member before the new operator has looked at any.
	fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":{"replicas":1,"template":{"metadata":{"annotations":{"crawl.example.com/replace":"1"}}}}}`)))
	second := startOperator(t, x.providers, "--namespace", x.ns, "--installation-id", "second")
	x.all("reports a conflict", func(p *v1alpha1.Proxy) bool {
		return strings.HasPrefix(conditionText(p.Status.Conditions, v1alpha1.ConditionProvisioned), "False Conflict")
	})
	eventually.True(t, "the pool has seen the conflicts", func() bool {
		fatal(t, x.c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool))
		return pool.Status.ObservedGeneration == pool.Generation && pool.Status.ReadyReplicas == 0
	})

	ready := conditionText(pool.Status.Conditions, v1alpha1.ConditionReady)
	for _, part := range []string{"False OtherInstallation", "--installation-id=" + x.ns, "delete the members"} {
		if !strings.Contains(ready, part) {
			t.Errorf("Ready is %q, want it to contain %q", ready, part)
		}
	}
	if len(x.members()) != 2 || pool.Status.LastOrdinal != 2 || !slices.Equal(x.processes(), processes) {
		t.Fatalf("the pool has %d members and the processes %v, want the 2 that had %v", len(x.members()), x.processes(), processes)
	}

	second.kill(t)
	x.operator = x.startOperator()
	x.awaitPool(pool, "has rolled out the template", func(members []v1alpha1.Proxy) bool { return len(members) == 1 && members[0].Status.Replaced == "1" })
	x.deletePool(pool)
}
