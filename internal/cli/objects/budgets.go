package objects

import (
	"context"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// NewBudget returns a Budget without a namespace, for the proxies that match selector.
func NewBudget(name string, selector map[string]string, limit pricing.Limit) *v1alpha1.Budget {
	b := &v1alpha1.Budget{Name: name}
	b.Spec.Selector = map[string]v1alpha1.AttributeValue{}
	for key, value := range selector {
		b.Spec.Selector[key] = v1alpha1.AttributeValue(value)
	}
	limit.ApplyTo(&b.Spec)
	return PrintableBudget(b)
}

// PrintableBudget gives b the form that epx apply takes.
func PrintableBudget(b *v1alpha1.Budget) *v1alpha1.Budget {
	b.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindBudget))
	b.ManagedFields = nil
	return b
}

// ExistingBudget reads a Budget, and returns nil if there is none.
func ExistingBudget(ctx context.Context, c kube.Client, key kube.ObjectKey) (*v1alpha1.Budget, error) {
	var b v1alpha1.Budget
	if err := c.Get(ctx, key, &b); err != nil {
		return nil, kube.IgnoreNotFound(err)
	}
	return &b, nil
}

// WriteBudget creates wanted, or changes before in place, because a new object would begin at zero.
// It returns the stored Budget.
func WriteBudget(ctx context.Context, c kube.Client, before, wanted *v1alpha1.Budget) (*v1alpha1.Budget, error) {
	if before == nil {
		b := wanted.DeepCopy()
		return b, c.Create(ctx, b)
	}

	b := before.DeepCopy()
	wanted.Spec.DeepCopyInto(&b.Spec)
	for key, value := range wanted.Annotations {
		metav1.SetMetaDataAnnotation(&b.ObjectMeta, key, value)
	}
	return b, c.Patch(ctx, b, kube.MergeFrom(before))
}

// BudgetsUnavailable reports whether err says that the cluster has no such kind, or that the user
// may not read it. Commands that are mainly about other kinds keep working then.
func BudgetsUnavailable(err error) bool {
	return meta.IsNoMatchError(err) || apierrors.IsForbidden(err)
}

// BudgetCondition returns a condition of b, or nil unless it is about the current spec.
func BudgetCondition(b *v1alpha1.Budget, kind string) *metav1.Condition {
	if c := meta.FindStatusCondition(b.Status.Conditions, kind); c != nil && c.ObservedGeneration == b.Generation {
		return c
	}
	return nil
}
