package await

import (
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/catalog"
)

// maxExplained bounds the Proxies that each poll reads.
const maxExplained = 500

// ExplainProxies adds to wait what only the selected proxies and their Budgets can tell.
func ExplainProxies(
	ctx context.Context, c kube.Client, wait Progress, namespace string, which kube.ListOption,
) Progress {
	wait = explainPaused(ctx, c, wait, namespace, which)
	var proxies v1alpha1.ProxyList
	if wait.Done || wait.Stuck ||
		c.List(ctx, &proxies, kube.InNamespace(namespace), which, kube.Limit(maxExplained)) != nil {
		return wait
	}

	for i := range proxies.Items {
		p := &proxies.Items[i]
		if cause := retriedCreation(p); cause != "" {
			wait.Text = fmt.Sprintf("the instance of %s could not be created: %s", p.Name, cause)
			// A cloud's transient error passes, but a taken port or a missing address of this host
			// does not.
			wait.Stuck = catalog.Lookup(objects.ProviderTypeIn(ctx, c, p.Spec.Provider)).Instance == catalog.Process
			break
		}
	}
	return wait
}

// retriedCreation returns the transient error with which the last creation of p has failed, or "".
// A pool counts such a member as starting.
func retriedCreation(p *v1alpha1.Proxy) string {
	provisioned := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	failure := p.Status.Latch
	if failure == nil || failure.NextRetryTime == nil || provisioned == nil ||
		provisioned.Reason != v1alpha1.ReasonProvisioning {
		return ""
	}
	return provisioned.Message
}

// spentBudgets are the Budgets of one namespace that pause the health checks of the proxies that
// they cover.
type spentBudgets []v1alpha1.Budget

// listSpentBudgets returns none if they cannot be read, because they only explain a wait.
func listSpentBudgets(ctx context.Context, c kube.Client, namespace string) spentBudgets {
	var all v1alpha1.BudgetList
	_ = c.List(ctx, &all, kube.InNamespace(namespace))
	return slices.DeleteFunc(all.Items, func(b v1alpha1.Budget) bool {
		exhausted := objects.BudgetCondition(&b, v1alpha1.BudgetConditionExhausted)
		return len(b.Spec.Principals) > 0 || exhausted == nil || exhausted.Status != metav1.ConditionTrue
	})
}

// explain returns why p cannot pass a health check. It returns wait if that is done, or if none of
// the Budgets covers p.
func (s spentBudgets) explain(wait Progress, p *v1alpha1.Proxy) Progress {
	covering := slices.IndexFunc(s, func(b v1alpha1.Budget) bool { return change.Selects(&b, p.Spec.Attributes) })
	if wait.Done || covering < 0 {
		return wait
	}
	return Progress{Stuck: true, Text: fmt.Sprintf(
		"the health checks of %s are paused because the budget %s is spent; raise it with epx create budget %[2]s --limit, or wait until it refills",
		p.Name, s[covering].Name)}
}

// explainPaused is explain for the first of the selected proxies whose status says that its health
// checks are paused.
func explainPaused(
	ctx context.Context, c kube.Client, wait Progress, namespace string, which kube.ListOption,
) Progress {
	if wait.Done {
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
