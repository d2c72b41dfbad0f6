package operator

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const overlapWarning = "WARNING: another installation may be watching this namespace"

// neighbour is a second installation that watches a crawl's namespace.
type neighbour struct {
	*operatorProcess
	// writes counts its changes to Proxies, pools, Sites and Budgets. otherThanStatus counts those
	// among them that are not status updates.
	writes, otherThanStatus atomic.Int32
}

func (x *crawl) startNeighbour(providers string, args ...string) *neighbour {
	n := &neighbour{}
	env := interceptAPI(x.T, func(r *http.Request) func() {
		if r.Method != http.MethodGet && strings.HasPrefix(r.URL.Path, "/apis/"+v1alpha1.Group+"/v1alpha1/namespaces/"+x.ns+"/") {
			n.writes.Add(1)
			if !strings.HasSuffix(r.URL.Path, "/status") {
				n.otherThanStatus.Add(1)
			}
		}
		return nil
	})

	n.operatorProcess = startOperatorWith(x.T, env, providers, append(args, "--installation-id", "neighbour-"+x.ns)...)
	n.eventually(x.T, "/v1/proxies", http.StatusOK)
	return n
}

// awaitQuiet waits until the neighbour has written nothing for ten seconds. The crawl's own operator
// must grant a lease for the pool all the time.
func (x *crawl) awaitQuiet(n *neighbour) {
	x.Helper()
	crawler := x.operator.crawler(x.T, testToken)
	writes, changed := n.writes.Load(), time.Now()

	eventually.Within(time.Minute).True(x.T, "the neighbour's writes end", func() bool {
		lease := crawler.lease("", `{"selector":{"pool":"de"}}`)
		if lease.status != http.StatusCreated {
			x.Fatalf("a request for a member got %+v", lease)
		}
		crawler.send(http.MethodDelete, "/v1/leases/"+lease.LeaseID, "", "")

		if now := n.writes.Load(); now != writes {
			writes, changed = now, time.Now()
		}
		return time.Since(changed) > 10*time.Second
	})
}

//nolint:paralleltest // the neighbour watches all namespaces
func TestOverlap_ADefaultInstallationLeavesTheObjectsOfANamespacedOneAlone(t *testing.T) {
	tier.Full(t, "it waits for writes that must not happen")
	x := &crawl{world: newWorld(t)}
	x.providers = providersOf(x.local(48, 8))
	x.use(x.startOperatorAndWait(loopbackAllowed))

	pool := x.createPool(`replicas: 2`)
	x.add("single", x.localProxy())
	// The neighbour may not reach the External proxy, and ignores the Site's TLS trust settings, so
	// the two installations disagree about the status.
	x.add("external", x.external(noContent), attribute("kind", "paid"))
	x.addSite("shop", `{hosts: [shop.example], insecureSkipVerify: true}`)
	x.allReady()
	budget := x.createBudget("paid", `{selector: {kind: paid}, period: Month, maxBytes: 1G}`)
	t.Cleanup(func() { x.removeSitesAndBudgets() })

	poolVersion := pool.ResourceVersion
	n := x.startNeighbour(noProviders, "--inspect-allow-tenant-trust", "--lease-store=file://"+t.TempDir()+"/leases")
	x.awaitQuiet(n)
	x.awaitPool(pool, "has not changed", func([]v1alpha1.Proxy) bool { return pool.ResourceVersion == poolVersion })
	x.allReady()
	x.awaitBudgetReasons(budget, "Available", "InUse", "NoLeaseStore")
	if warnings := strings.Count(n.log.String(), overlapWarning); warnings != 1 || n.writes.Load() > 30 || x.operator.hasLogged(overlapWarning) {
		t.Errorf("the neighbour has warned %d times, and written %d times", warnings, n.writes.Load())
	}

	before := n.writes.Load()
	fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":{"replicas":3}}`)))
	x.awaitPool(pool, "has grown", func(members []v1alpha1.Proxy) bool { return len(members) == 3 && pool.Status.LastOrdinal == 3 })
	x.remove("single")
	eventually.True(t, "the single Proxy is gone", func() bool { return x.gone("single") })
	x.deletePool(pool)
	if writes := n.writes.Load() - before; writes > 0 || n.otherThanStatus.Load() > 0 {
		t.Errorf("the neighbour has made %d more writes, and %d in all that were not about a status", writes, n.otherThanStatus.Load())
	}

	x.wantMistypedProviderReported()
}

func TestOverlap_APoolThatIsCreatedUnderTwoInstallationsGoesToTheOneWithItsProvider(t *testing.T) {
	tier.Full(t, "it waits for writes that must not happen")
	x := newCrawl(t, 49, 0, nil)
	n := x.startNeighbour(noProviders, "--namespace", x.ns)
	pool := x.createPool(`replicas: 2`)
	x.awaitQuiet(n)

	x.awaitPool(pool, "has its first members", func([]v1alpha1.Proxy) bool { return pool.Status.LastOrdinal == 2 })
	x.deletePool(pool)
	if other := n.otherThanStatus.Load(); other > 0 {
		t.Errorf("the neighbour has made %d writes that were not about a status", other)
	}
}

// With the same provider, the neighbour finds instances of another installation. After a
// reinstallation, that would let it remove the finalizer.
func TestOverlap_AnInstallationWithTheSameProviderRemovesNoFinalizer(t *testing.T) {
	tier.Full(t, "it waits for writes that must not happen")
	x := newCrawl(t, 50, 1, nil)
	n := x.startNeighbour(x.providers, "--namespace", x.ns)
	eventually.True(t, "the neighbour notices the overlap", func() bool { return n.hasLogged(overlapWarning) })
	x.allReady()

	crawler := x.operator.crawler(t, testToken)
	var lease reply
	eventually.True(t, "a lease", func() bool { lease = crawler.lease("", `{}`); return lease.status == http.StatusCreated })
	x.remove("p0")
	deleted := time.Now()
	eventually.True(t, "the drain outlasts the neighbour's wait for an owner", func() bool { return time.Since(deleted) > 6*time.Second })
	if said := x.provisioned("p0"); !strings.HasPrefix(said, "False Draining") {
		t.Fatalf("during its drain, the Proxy says %q", said)
	}

	crawler.send(http.MethodDelete, "/v1/leases/"+lease.LeaseID, "", "")
	eventually.True(t, "the Proxy is gone", func() bool { return x.gone("p0") })
	if len(x.processes()) > 0 || n.otherThanStatus.Load() > 0 {
		t.Errorf("%d instances are left, and the neighbour has changed %d finalizers", len(x.processes()), n.otherThanStatus.Load())
	}
}

func (x *crawl) startOperatorAndWait(args ...string) *operatorProcess {
	p := x.startOperator(args...)
	p.eventually(x.T, "/v1/proxies", http.StatusOK)
	return p
}

// removeSitesAndBudgets deletes these objects, so that the operators of later tests that watch all
// namespaces do not see them.
func (x *crawl) removeSitesAndBudgets() {
	for _, kind := range []client.Object{&v1alpha1.Site{}, &v1alpha1.Budget{}} {
		fatal(x.T, x.c.DeleteAllOf(context.Background(), kind, client.InNamespace(x.ns)))
	}
}

func (x *crawl) wantMistypedProviderReported() {
	x.Helper()
	x.add("mistyped", v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: "typo"})
	pool := &v1alpha1.ProxyPool{Namespace: x.ns, Name: "mistyped"}
	pool.Spec.Replicas, pool.Spec.Template.Spec.Provider = new(int32(1)), "typo"
	fatal(x.T, x.c.Create(x.Context(), pool))

	eventually.Succeeds(x.T, "the mistyped provider is reported", func() error {
		fatal(x.T, x.c.Get(x.Context(), client.ObjectKeyFromObject(pool), pool))
		messages := []string{x.provisioned("mistyped"), conditionText(pool.Status.Conditions, v1alpha1.ConditionReady)}
		lacksName := func(message string) bool { return !strings.Contains(message, `provider "typo" is not configured`) }
		if slices.ContainsFunc(messages, lacksName) || !meta.IsStatusConditionTrue(pool.Status.Conditions, v1alpha1.ConditionStalled) {
			return fmt.Errorf("the Proxy and the pool say %q", messages)
		}
		return nil
	})
}
