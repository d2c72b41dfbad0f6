package kubernetes

import (
	"cmp"
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// labelProvider names the provider of a budget, because several providers can share a namespace.
	labelProvider = "proxy-operator-provider"
	// annotationPool tells a budget's readers which pool it is for.
	annotationPool = "proxy-operator-pool"
)

var _ provider.EvictionLimiter = (*Provider)(nil)

// LimitEvictions keeps one PodDisruptionBudget for each limit, in the namespace of its Pods. A budget has
// no owner, because its pool may be in another namespace. A failure in one namespace stops no other.
func (p *Provider) LimitEvictions(ctx context.Context, limits []provider.EvictionLimit) error {
	const op = "limitevictions"
	ctx = p.calling(ctx, op, "")

	wanted := map[string][]provider.EvictionLimit{}
	for _, l := range limits {
		if namespace := cmp.Or(p.config.Namespace, l.Namespace); p.inScope(namespace) {
			wanted[namespace] = append(wanted[namespace], l)
		}
	}

	var first error
	for _, scope := range p.scopes() {
		existing, err := p.budgetsIn(ctx, scope)
		first = cmp.Or(first, err)
		if err != nil {
			continue
		}

		for _, namespace := range p.namespacesToUpdate(scope, wanted, existing) {
			first = cmp.Or(first, p.limitIn(ctx, namespace, wanted[namespace], existing[namespace]))
		}
	}

	if first != nil {
		return p.fail(op, "", first)
	}
	return nil
}

// namespacesToUpdate returns the namespaces of a scope that need a budget or have one of this provider.
func (p *Provider) namespacesToUpdate(
	scope string, wanted map[string][]provider.EvictionLimit, existing map[string][]policyv1.PodDisruptionBudget,
) (out []string) {
	for namespace := range wanted {
		if scope == metav1.NamespaceAll || scope == namespace {
			out = append(out, namespace)
		}
	}
	for namespace, all := range existing {
		if wanted[namespace] == nil && slices.ContainsFunc(all, p.ownsBudget) {
			out = append(out, namespace)
		}
	}

	slices.Sort(out)
	return out
}

// limitIn applies the limits of one namespace, which has the existing budgets.
func (p *Provider) limitIn(
	ctx context.Context, namespace string, limits []provider.EvictionLimit, existing []policyv1.PodDisruptionBudget,
) error {
	taken, err := p.underOtherBudgets(ctx, namespace, existing)
	if err != nil {
		return err
	}

	own := map[string]policyv1.PodDisruptionBudget{}
	for _, b := range existing {
		if p.ownsBudget(b) {
			own[b.Name] = b
		}
	}

	for _, l := range limits {
		// Kubernetes refuses to evict a Pod that is under two budgets, so the other one decides alone.
		if slices.ContainsFunc(l.Available, taken.Has) {
			continue
		}

		b := p.budget(namespace, l)
		err = cmp.Or(err, p.writeBudget(ctx, b, own[b.Name]))
		delete(own, b.Name)
	}

	for _, name := range slices.Sorted(maps.Keys(own)) {
		err = cmp.Or(err, p.deleteBudget(ctx, own[name]))
	}
	return err
}

// budget builds the budget of a limit. It states minAvailable as a number, because for anything else
// Kubernetes asks the Pods' controller for its scale.
//
// The selector lists the available Proxies, because Kubernetes would also count a Pod that is ready but
// fails its health check. A label on the Pods cannot do that: the disruption controller does not count
// again when a Pod loses a label.
func (p *Provider) budget(namespace string, l provider.EvictionLimit) policyv1.PodDisruptionBudget {
	return policyv1.PodDisruptionBudget{
		Namespace: namespace, Name: p.poolID(l.Namespace, l.Pool, p.name), Labels: p.budgetLabels(),
		Annotations: map[string]string{annotationPool: l.Namespace + "/" + l.Pool},
		Spec: policyv1.PodDisruptionBudgetSpec{
			Selector: &metav1.LabelSelector{
				MatchLabels:      ownerLabels(p.owner),
				MatchExpressions: []metav1.LabelSelectorRequirement{{Key: provider.LabelUID, Operator: metav1.LabelSelectorOpIn, Values: l.Available}},
			},
			MinAvailable:               new(intstr.FromInt(l.Keep)),
			UnhealthyPodEvictionPolicy: new(policyv1.AlwaysAllow),
		},
	}
}

// poolID returns a label value that identifies a pool of this installation by the given names.
func (p *Provider) poolID(names ...string) string {
	return provider.NameFromUID(strings.Join(append([]string{p.owner.Installation, p.owner.Cluster}, names...), "/"))
}

func (p *Provider) budgetLabels() labels.Set {
	return labels.Merge(ownerLabels(p.owner), labels.Set{labelProvider: p.name})
}

func (p *Provider) ownsBudget(b policyv1.PodDisruptionBudget) bool {
	return labels.SelectorFromValidatedSet(p.budgetLabels()).Matches(labels.Set(b.Labels))
}

// budgetsIn returns all budgets of a scope, including foreign ones, by namespace.
func (p *Provider) budgetsIn(ctx context.Context, scope string) (map[string][]policyv1.PodDisruptionBudget, error) {
	ctx, cancel := p.bound(ctx)
	defer cancel()

	found := map[string][]policyv1.PodDisruptionBudget{}
	for next := ""; ; {
		page := &policyv1.PodDisruptionBudgetList{}
		if err := p.api.list(ctx, budgets, scope, metav1.ListOptions{Limit: p.pageSize, Continue: next}, page); err != nil {
			return nil, err
		}

		for _, b := range page.Items {
			found[b.Namespace] = append(found[b.Namespace], b)
		}
		if next = page.Continue; next == "" {
			return found, nil
		}
	}
}

// underOtherBudgets returns the UIDs of the Proxies whose Pods are selected by a budget that is not this
// provider's. It reads the namespace's Pods only if there is such a budget.
func (p *Provider) underOtherBudgets(
	ctx context.Context, namespace string, existing []policyv1.PodDisruptionBudget,
) (sets.Set[string], error) {
	var others []labels.Selector
	for _, b := range existing {
		if s, err := metav1.LabelSelectorAsSelector(b.Spec.Selector); err == nil && !p.ownsBudget(b) {
			others = append(others, s)
		}
	}

	taken := sets.New[string]()
	if len(others) == 0 {
		return taken, nil
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()
	for next := ""; ; {
		page := &corev1.PodList{}
		if err := p.api.list(ctx, pods, namespace, p.page(next), page); err != nil {
			return nil, err
		}

		for i := range page.Items {
			pod := labels.Set(page.Items[i].Labels)
			if slices.ContainsFunc(others, func(s labels.Selector) bool { return s.Matches(pod) }) {
				taken.Insert(pod[provider.LabelUID])
			}
		}
		if next = page.Continue; next == "" {
			return taken, nil
		}
	}
}

// writeBudget creates b if stored is the zero value, and otherwise gives stored the spec of b.
func (p *Provider) writeBudget(ctx context.Context, b, stored policyv1.PodDisruptionBudget) error {
	if equality.Semantic.DeepEqual(b.Spec, stored.Spec) {
		return nil
	}

	ctx, cancel := p.bound(ctx)
	defer cancel()

	at := place{b.Namespace, b.Name}
	if stored.UID == "" {
		return p.api.create(ctx, budgets, at, p.window.CallTimeout, &b, &policyv1.PodDisruptionBudget{})
	}

	// The UID makes the patch fail on another budget of the same name.
	patch, err := json.Marshal(map[string]any{"metadata": map[string]any{"uid": stored.UID}, "spec": b.Spec})
	if err != nil {
		return err
	}
	return p.api.patch(ctx, budgets, at, patch)
}

func (p *Provider) deleteBudget(ctx context.Context, b policyv1.PodDisruptionBudget) error {
	ctx, cancel := p.bound(ctx)
	defer cancel()

	at := place{b.Namespace, b.Name}
	if err := p.api.delete(ctx, budgets, at, b.UID); !absent(err, budgets, at) {
		return err
	}
	return nil
}
