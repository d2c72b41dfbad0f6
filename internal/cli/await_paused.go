package cli

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
)

// spentBudgets are the Budgets of one namespace that pause the health checks of the proxies that they cover.
type spentBudgets []v1alpha1.Budget

// listSpentBudgets returns none if they cannot be read, because they only explain a wait.
func listSpentBudgets(ctx context.Context, c kube.Client, namespace string) spentBudgets {
	var all v1alpha1.BudgetList
	_ = c.List(ctx, &all, kube.InNamespace(namespace))
	return slices.DeleteFunc(all.Items, func(b v1alpha1.Budget) bool {
		exhausted := currentCondition(&b, v1alpha1.BudgetConditionExhausted)
		return len(b.Spec.Principals) > 0 || exhausted == nil || exhausted.Status != metav1.ConditionTrue
	})
}

// explain returns why p cannot pass a health check. It returns wait if that is done, or if none of the Budgets covers p.
func (s spentBudgets) explain(wait progress, p *v1alpha1.Proxy) progress {
	covering := slices.IndexFunc(s, func(b v1alpha1.Budget) bool { return change.Selects(&b, p.Spec.Attributes) })
	if wait.done || covering < 0 {
		return wait
	}
	return progress{stuck: true, text: fmt.Sprintf(
		"the health checks of %s are paused because the budget %s is spent; raise it with epx create budget %[2]s --limit, or wait until it refills",
		p.Name, s[covering].Name)}
}

// pollVendor reads p again, and returns the progress of its health check.
func pollVendor(ctx context.Context, c kube.Client, p *v1alpha1.Proxy, secret *corev1.Secret, existed bool) (progress, error) {
	if err := c.Get(ctx, kube.ObjectKeyFromObject(p), p); err != nil {
		return progress{}, err
	}
	wait, err := vendorProgress(p, secret, existed)
	if err != nil || !meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionProvisioned) {
		return wait, err
	}
	return listSpentBudgets(ctx, c, p.Namespace).explain(wait, p), nil
}

// explainPaused is explain for the first of the selected proxies whose status says that its health checks are paused.
func explainPaused(ctx context.Context, c kube.Client, wait progress, namespace string, which kube.ListOption) progress {
	if wait.done {
		return wait
	}
	spent := listSpentBudgets(ctx, c, namespace)
	var proxies v1alpha1.ProxyList
	if len(spent) == 0 || c.List(ctx, &proxies, kube.InNamespace(namespace), which) != nil {
		return wait
	}
	for i := range proxies.Items {
		healthy := meta.FindStatusCondition(proxies.Items[i].Status.Conditions, v1alpha1.ConditionHealthy)
		if healthy != nil && healthy.Reason == v1alpha1.ReasonProbesPaused {
			return spent.explain(wait, &proxies.Items[i])
		}
	}
	return wait
}
