package kubernetes_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

func TestLimitEvictions(t *testing.T) {
	w := newT(t)
	p := w.provider()
	var ids, uids []string
	for range 4 {
		ref, _ := w.created(p, w.guarded())
		ids, uids = append(ids, ref.ID), append(uids, ref.UID)
	}

	// limit makes the given Pods available.
	limit := func(keep int, available ...int) provider.EvictionLimit {
		l := provider.EvictionLimit{Namespace: w.namespace, Pool: "shop", Keep: keep}
		for _, i := range available {
			l.Available = append(l.Available, uids[i])
		}
		return l
	}

	budgets := w.kube.PolicyV1().PodDisruptionBudgets(w.namespace)
	check := func(when, want string, limits ...provider.EvictionLimit) {
		t.Helper()
		must(w.t, p.LimitEvictions(t.Context(), limits))
		list, err := budgets.List(t.Context(), metav1.ListOptions{})
		must(w.t, err)

		var got []string
		for _, b := range list.Items {
			pods, err := w.kube.CoreV1().Pods(w.namespace).List(t.Context(), metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(b.Spec.Selector)})
			must(w.t, err)
			var selected []int
			for _, pod := range pods.Items {
				selected = append(selected, slices.Index(ids, pod.Namespace+"/"+pod.Name))
			}
			slices.Sort(selected)
			got = append(got, fmt.Sprint(b.Spec.MinAvailable, " of ", selected))
		}
		if strings.Join(got, "; ") != want {
			t.Errorf("%s, the budgets keep %q, want %q", when, got, want)
		}
	}

	check("at first", "2 of [0 1 2 3]", limit(2, 0, 1, 2, 3))
	check("with fewer members", "1 of [1 2]", limit(1, 1, 2))

	w.wire.mu.Lock()
	w.wire.seen = nil
	w.wire.mu.Unlock()
	must(w.t, w.providerOf("another", owner).LimitEvictions(t.Context(), nil))
	check("beside another provider", "1 of [1 2]", limit(1, 1, 2))
	if slices.ContainsFunc(w.wire.seen, func(call string) bool { return !strings.HasPrefix(call, http.MethodGet) }) {
		t.Errorf("unchanged limits have caused the requests %q", w.wire.seen)
	}

	_, err := budgets.Create(t.Context(), &policyv1.PodDisruptionBudget{
		Name: "by-the-user",
		Spec: policyv1.PodDisruptionBudgetSpec{Selector: &metav1.LabelSelector{MatchLabels: map[string]string{provider.LabelManaged: "true"}}},
	}, metav1.CreateOptions{})
	must(w.t, err)
	check("beside the user's budget", "<nil> of [0 1 2 3]", limit(1, 1, 2))
	must(w.t, budgets.Delete(t.Context(), "by-the-user", metav1.DeleteOptions{}))
	check("without the user's budget", "1 of [0 3]", limit(1, 0, 3))
	check("without limits", "")
}

func TestPodsOfAPoolPreferDifferentNodes(t *testing.T) {
	w := newT(t)
	spreadOf := func(pool string) corev1.TopologySpreadConstraint {
		req := w.guarded()
		req.Pool = pool
		ref, _ := w.created(w.provider(), req)
		pod := w.pod(ref.ID)
		if all := pod.Spec.TopologySpreadConstraints; len(all) != 1 || all[0].TopologyKey != corev1.LabelHostname {
			t.Fatalf("the constraints are %+v", all)
		}
		return pod.Spec.TopologySpreadConstraints[0]
	}

	spreadOf("shop")
	spreadOf("news")
	spread := spreadOf("shop")
	same, err := w.kube.CoreV1().Pods(w.namespace).List(t.Context(), metav1.ListOptions{LabelSelector: metav1.FormatLabelSelector(spread.LabelSelector)})
	must(w.t, err)
	if len(same.Items) != 2 || spread.WhenUnsatisfiable != corev1.ScheduleAnyway {
		t.Errorf("the constraint %+v selects %d Pods", spread, len(same.Items))
	}

	w.extra += "topologySpreadConstraints: [{topologyKey: kubernetes.io/hostname, maxSkew: 3}]\n"
	if spread := spreadOf("shop"); spread.MaxSkew != 3 {
		t.Errorf("the configured constraint has become %+v", spread)
	}
}
