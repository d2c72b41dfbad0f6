package operator

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// TestDrain runs kubectl drain on a node that has every Pod, with Kubernetes' own disruption controller
// and garbage collector.
func TestDrain(t *testing.T) { //nolint:tparallel // the controllers act on the whole cluster
	tier.Full(t, "needs kubectl and kube-controller-manager")
	controlplane.Controllers(t, kubeconfig, "disruption-controller", "garbage-collector-controller")

	t.Run("keeps a pool available", func(t *testing.T) {
		t.Parallel()
		n := newWorld(t).newNodes(164)
		p := n.start()
		n.addPool("three", 3)
		n.addPool("single", 1)
		for range 3 {
			if got := p.crawler(t, testToken).lease("", `{"selector":{"pool":"three"}}`); got.status != http.StatusCreated {
				t.Fatalf("a lease before the drain: %+v", got)
			}
		}

		n.awaitBudgets("1 of 3")
		n.drainWhileLeasing(p, "three")

		fatal(t, n.c.DeleteAllOf(t.Context(), &v1alpha1.ProxyPool{}, client.InNamespace(n.ns)))
		n.awaitBudgets()
	})

	// Kubernetes considers the broken Pods ready, so it must not count them as the ones that stay.
	t.Run("spares the healthy member and evicts the others", func(t *testing.T) {
		t.Parallel()
		n := newWorld(t).newNodes(165)
		p := n.start()
		n.addPool("three", 3)
		for _, pod := range n.pods()[:2] {
			n.mu.Lock()
			n.containers[pod.UID].stop()
			n.mu.Unlock()
		}

		n.awaitBudgets("1 of 1")
		n.drainWhileLeasing(p, "three")
	})

	t.Run("leaves the user's own budget in charge", func(t *testing.T) {
		t.Parallel()
		n := newWorld(t).newNodes(166)
		n.start()
		n.addPool("three", 3)
		n.awaitBudgets("1 of 3")
		fatal(t, n.c.Create(t.Context(), &policyv1.PodDisruptionBudget{
			Namespace: n.podNamespace, Name: "own",
			Spec: policyv1.PodDisruptionBudgetSpec{
				MinAvailable: new(intstr.FromInt32(2)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{provider.LabelManaged: "true"}},
			},
		}))

		n.awaitBudgets("2 of 3")
		fatal(t, <-n.drain())
	})

	t.Run("covers the Pods of an earlier release without replacing them", func(t *testing.T) {
		t.Parallel()
		n := newWorld(t).newNodes(167)
		p := n.start()
		n.addPool("three", 3)
		fatal(t, p.stop(t))

		before := n.pods()
		fatal(t, n.c.DeleteAllOf(t.Context(), &policyv1.PodDisruptionBudget{}, client.InNamespace(n.podNamespace)))
		for _, pod := range before {
			fatal(t, n.c.Patch(t.Context(), &pod,
				mergePatch(`{"metadata":{"ownerReferences":null,"labels":{"proxy-operator-pool":null}}}`)))
		}

		p = n.start()
		n.awaitBudgets("1 of 3")
		eventually.True(t, "a controller of each Pod", func() bool {
			return !slices.ContainsFunc(n.pods(), func(pod corev1.Pod) bool { return metav1.GetControllerOf(&pod) == nil })
		})
		if !slices.EqualFunc(before, n.pods(), func(a, b corev1.Pod) bool { return a.UID == b.UID }) {
			t.Error("a Pod was replaced")
		}
		n.drainWhileLeasing(p, "three")
	})
}

// addPool creates a pool of Pods with a password, and waits until all members are Ready.
func (n *nodes) addPool(name string, size int32) {
	n.Helper()
	spec := n.inPod()
	pool := &v1alpha1.ProxyPool{Namespace: n.ns, Name: name, Spec: v1alpha1.ProxyPoolSpec{
		Replicas: &size,
		Template: v1alpha1.ProxyTemplate{Spec: v1alpha1.ProxyTemplateSpec{
			Provider: spec.Provider, Port: spec.Port, Auth: spec.Auth,
			HealthCheck: &v1alpha1.HealthCheck{URL: n.origin, Interval: v1alpha1.NewDuration(time.Second)},
		}},
	}}
	fatal(n.T, n.c.Create(n.Context(), pool))
	afterALoss.True(n.T, "the pool "+name+" Ready", func() bool {
		fatal(n.T, n.c.Get(n.Context(), client.ObjectKeyFromObject(pool), pool))
		return pool.Status.ReadyReplicas == size
	})
}

// awaitBudgets waits until the disruption controller has found these numbers, such as "1 of 3" for a
// budget that keeps one of three ready Pods.
func (n *nodes) awaitBudgets(want ...string) {
	n.Helper()
	afterALoss.Succeeds(n.T, fmt.Sprintf("the budgets %q", want), func() error {
		var list policyv1.PodDisruptionBudgetList
		fatal(n.T, n.c.List(n.Context(), &list, client.InNamespace(n.podNamespace)))
		var got []string
		for _, b := range list.Items {
			got = append(got, fmt.Sprint(b.Status.DesiredHealthy, " of ", b.Status.CurrentHealthy))
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("they are %q", got)
		}
		return nil
	})
}

// drain starts kubectl drain on the first node, and sends new Pods to another one.
func (n *nodes) drain() <-chan error {
	n.Helper()
	dir, err := assets.EnsureKubectl(n.Context(), os.Stderr)
	fatal(n.T, err)
	node := &corev1.Node{Name: n.named("a")}
	fatal(n.T, n.c.Create(n.Context(), node))
	n.Cleanup(func() { n.c.Delete(context.Background(), node) })
	n.scheduleOn(n.named("b"))

	ended := make(chan error, 1)
	go func() {
		out, err := exec.CommandContext(n.Context(), filepath.Join(dir, "kubectl"), "--kubeconfig", kubeconfig, "--cache-dir", n.configDir,
			"drain", node.Name, "--delete-emptydir-data", "--timeout=5m").CombinedOutput()
		if err != nil {
			err = fmt.Errorf("kubectl drain: %w\n%s", err, out)
		}
		ended <- err
	}()
	return ended
}

// drainWhileLeasing checks that the drain succeeds, and that the pool grants every lease until it has
// all of its members again.
func (n *nodes) drainWhileLeasing(p *operatorProcess, pool string) {
	n.Helper()
	who, body := p.crawler(n.T, testToken), fmt.Sprintf(`{"selector":{"pool":%q}}`, pool)
	eventually.True(n.T, "a first lease", func() bool { return who.lease("", body).status == http.StatusCreated })

	ended, asked, refused := n.drain(), 0, 0
	eventually.Within(8*time.Minute).True(n.T, "the end of the drain", func() bool {
		asked++
		if got := who.lease("", body); got.status == http.StatusCreated {
			who.send(http.MethodDelete, "/v1/leases/"+got.LeaseID, "", "")
		} else if got.status != 0 {
			refused++
		}

		select {
		case err := <-ended:
			fatal(n.T, err)
			ended = nil
		default:
		}
		if ended != nil {
			return false
		}

		var members v1alpha1.ProxyList
		fatal(n.T, n.c.List(n.Context(), &members, client.InNamespace(n.ns)))
		return !slices.ContainsFunc(members.Items, func(m v1alpha1.Proxy) bool {
			return m.Status.Phase != v1alpha1.PhaseReady || m.Status.Instance.Attempt == 1
		})
	})

	if n.Logf("%d of %d lease requests were refused", refused, asked); refused > 0 {
		n.Error("the pool was unavailable during the drain")
	}
}
