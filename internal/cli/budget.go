package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/pricing"
)

// budgetFlags are the flags of create budget.
type budgetFlags struct {
	waiting
	selection
	limit      pricing.Limit
	principals []string
	dryRun     bool
}

func (a *app) createBudgetCommand() *cobra.Command {
	var b budgetFlags
	cmd := &cobra.Command{
		Use:   "budget NAME --limit LIMIT",
		Short: "Limit the cost or volume of traffic in a day or a month",
		Long: `Limit the traffic through some proxies of a namespace, or through all of them
without --attr and --pool. A plain number is a cost, counted by each proxy's
price per GB, and a number with a suffix such as G is a volume. Days and months
begin at midnight UTC. Once the Budget is spent, gateways stop the traffic that
it covers. Direct leases never get a proxy that a Budget covers.

Running the command again changes the limit and keeps what has been spent. The
selector and the principals stay unless you give new ones.`,
		Example: `  epx create budget acme --attr source=acme --limit 20/day
  epx create budget shop-team --principal shop-team --limit 50G/month`,
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.complete(&v1alpha1.BudgetList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			object, err := b.budget(args[0])
			if err != nil {
				return err
			}
			warn(a.notes, smallVolumeWarnings(object)...)
			if b.dryRun {
				a.output = cmp.Or(a.output, "yaml")
				return a.print(cmd.OutOrStdout(), object, nil)
			}
			return a.createBudget(cmd, object, b.waiting)
		},
	}
	b.waiting.register(cmd)
	b.selection.register(a, cmd)
	f := cmd.Flags()
	f.Lookup("attr").Usage = "cover only proxies with this attribute; can be repeated"
	f.Lookup("pool").Usage = "cover only the proxies of the pool `NAME`"
	f.Var(&b.limit, "limit", "cost or volume for each day or month, such as 20/day or 50G/month")
	f.StringArrayVar(&b.principals, "principal", nil, "count only the traffic of the principal `NAME`; can be repeated (default: all traffic, and health checks)")
	f.BoolVar(&b.dryRun, "dry-run", false, "print the Budget instead of creating it; epx apply --dry-run checks it")
	_ = cmd.MarkFlagRequired("limit")
	return cmd
}

func (b *budgetFlags) budget(name string) (*v1alpha1.Budget, error) {
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		return nil, usagef("NAME must be lowercase letters, digits, hyphens and dots, and begin and end with a letter or digit")
	}
	var principals []string
	for _, list := range b.principals {
		for name := range strings.SplitSeq(list, ",") {
			principals = append(principals, strings.TrimSpace(name))
		}
	}
	if slices.Contains(principals, "") {
		return nil, usagef("--principal is empty")
	}
	selector, err := b.selector()
	if err != nil {
		return nil, err
	}
	object := newBudget(name, selector, b.limit)
	object.Spec.Principals = slices.Compact(slices.Sorted(slices.Values(principals)))
	return object, nil
}

func newBudget(name string, selector map[string]string, limit pricing.Limit) *v1alpha1.Budget {
	b := &v1alpha1.Budget{ObjectMeta: metav1.ObjectMeta{Name: name}}
	b.Spec.Selector = map[string]v1alpha1.AttributeValue{}
	for key, value := range selector {
		b.Spec.Selector[key] = v1alpha1.AttributeValue(value)
	}
	limit.ApplyTo(&b.Spec)
	return printableBudget(b)
}

// printableBudget gives b the form that epx apply takes.
func printableBudget(b *v1alpha1.Budget) *v1alpha1.Budget {
	b.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindBudget))
	b.ManagedFields = nil
	return b
}

func (a *app) createBudget(cmd *cobra.Command, wanted *v1alpha1.Budget, w waiting) error {
	ctx := cmd.Context()
	c, namespace, err := a.kube(ctx)
	if err != nil {
		return err
	}
	wanted.Namespace = namespace
	before, err := existingBudget(ctx, c, kube.ObjectKeyFromObject(wanted))
	if err != nil {
		return err
	}
	kept := keepScope(before, wanted)
	b, err := writeBudget(ctx, c, before, wanted)
	if err != nil {
		return err
	}
	if before != nil || w.no { // Otherwise the operator says below whether the new Budget covers anything.
		change.Report(ctx, c, a.notes, change.Of(before, b))
	}
	if kept != nil {
		fmt.Fprintf(a.notes, "The budget %s still covers only %s. To cover more, use epx edit budget %[1]s.\n", b.Name, strings.Join(kept, " and "))
	}
	warn(a.notes, principalWarnings(ctx, a.api, wanted.Spec.Principals)...)
	if !w.no {
		err := a.await(ctx, w.timeout, func(ctx context.Context) (progress, error) {
			err := c.Get(ctx, kube.ObjectKeyFromObject(b), b)
			return progress{done: b.Status.ObservedGeneration >= b.Generation, text: "the operator has not seen the Budget yet"}, err
		})
		if err != nil {
			return err
		}
		warn(a.notes, a.budgetWarnings(b)...)
	}
	verb := "Created"
	if before != nil {
		verb = "Updated"
	}
	return a.print(cmd.OutOrStdout(), printableBudget(b), func() { fmt.Fprintf(cmd.OutOrStdout(), "%s the budget %s.\n", verb, b.Name) })
}

// awaitCoverage waits until the operator says that a Budget, which was created before its proxy, covers one.
func (a *app) awaitCoverage(ctx context.Context, c kube.Client, wanted *v1alpha1.Budget, timeout time.Duration) error {
	return a.await(ctx, timeout, func(ctx context.Context) (progress, error) {
		var b v1alpha1.Budget
		err := c.Get(ctx, kube.ObjectKeyFromObject(wanted), &b)
		effective := currentCondition(&b, v1alpha1.BudgetConditionEffective)
		return progress{done: effective != nil && effective.Reason != v1alpha1.BudgetReasonNoProxies, text: "the Budget does not cover the vendor yet"}, err
	})
}

// existingBudget returns nil if there is none.
func existingBudget(ctx context.Context, c kube.Client, key kube.ObjectKey) (*v1alpha1.Budget, error) {
	var b v1alpha1.Budget
	if err := c.Get(ctx, key, &b); err != nil {
		return nil, kube.IgnoreNotFound(err)
	}
	return &b, nil
}

// keepScope gives wanted the selector and the principals of before, which can be nil, unless it has its own. It describes what it has kept.
func keepScope(before, wanted *v1alpha1.Budget) (kept []string) {
	if before == nil {
		return nil
	}
	if len(wanted.Spec.Selector) == 0 && len(before.Spec.Selector) > 0 {
		wanted.Spec.Selector = before.Spec.Selector
		kept = append(kept, "the proxies with "+pairs(before.Spec.Selector))
	}
	if len(wanted.Spec.Principals) == 0 && len(before.Spec.Principals) > 0 {
		wanted.Spec.Principals = before.Spec.Principals
		kept = append(kept, "the traffic of "+strings.Join(before.Spec.Principals, ", "))
	}
	return kept
}

// writeBudget creates wanted, or changes before in place, because a new object would begin at zero. It returns the stored Budget.
func writeBudget(ctx context.Context, c kube.Client, before, wanted *v1alpha1.Budget) (*v1alpha1.Budget, error) {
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

// withoutBudgets reports whether err says that the cluster has no such kind, or that the user may not read it. Commands that are older
// than Budgets keep working then.
func withoutBudgets(err error) bool { return meta.IsNoMatchError(err) || apierrors.IsForbidden(err) }

func findBudget(ctx context.Context, c kube.Client, namespace, name string) (doomed, error) {
	var b v1alpha1.Budget
	return doomed{objects: []kube.Object{&b}}, get(ctx, c, namespace, name, &b)
}
