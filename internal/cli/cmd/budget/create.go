// Package budget implements epx create budget and epx get budgets.
package budget

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/route"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// CreateOptions are the inputs of epx create budget.
type CreateOptions struct {
	*factory.Factory
	name       string
	waiting    await.Flags
	selection  route.Selection
	limit      pricing.Limit
	principals []string
	dryRun     bool
}

// NewCreate returns the command epx create budget.
func NewCreate(f *factory.Factory) *cobra.Command {
	o := &CreateOptions{Factory: f}
	cmd := &cobra.Command{
		Use:   "budget NAME --limit LIMIT",
		Short: "Limit the cost or volume of traffic in a day or a month",
		Long: `Limit the traffic through some proxies of a namespace, or through all of them
without --attr and --pool. A plain number is a cost, counted by each proxy's
prices per GB and per request, and a number with a suffix such as G is a volume.
Days and months begin at midnight UTC. Once the Budget is spent, gateways stop
the traffic that it covers. Direct leases never get a proxy that it covers.

A cost is refused if none of the proxies has a price for traffic, or if their
hourly prices alone exceed it. Those go on when the traffic stops.

Running the command again changes the limit and keeps what has been spent. The
selector and the principals stay unless you give new ones.`,
		Example: `  epx create budget acme --attr source=acme --limit 20/day
  epx create budget shop-team --principal shop-team --limit 50G/month`,
		Args:              cmdline.OneName,
		ValidArgsFunction: f.CompleteNames(&v1alpha1.BudgetList{}),
		RunE: func(cmd *cobra.Command, args []string) error {
			o.name = args[0]
			return runCreate(cmd.Context(), o)
		},
	}

	o.waiting.Register(cmd)
	o.selection.Register(f, cmd)
	flags := cmd.Flags()
	flags.Lookup("attr").Usage = "cover only proxies with this attribute; can be repeated"
	flags.Lookup("pool").Usage = "cover only the proxies of the pool `NAME`"
	flags.Var(&o.limit, "limit", "cost or volume for each day or month, such as 20/day or 50G/month")
	flags.StringArrayVar(&o.principals, "principal", nil,
		"count only the traffic of the principal `NAME`; can be repeated (default: all traffic, and health checks)")
	flags.BoolVar(&o.dryRun, "dry-run", false, "print the Budget instead of creating it; epx apply --dry-run checks it")
	_ = cmd.MarkFlagRequired("limit")
	return cmd
}

func runCreate(ctx context.Context, o *CreateOptions) error {
	object, err := o.budget()
	if err != nil {
		return err
	}

	output.Warn(o.Notes, advice.SmallVolumeWarnings(object)...)
	if o.dryRun {
		return o.PrintManifest(object)
	}

	store, err := served.Open(o.Installation)
	if err != nil {
		return err
	}
	if store != nil {
		return o.createOnServe(ctx, store, object)
	}
	return o.create(ctx, object)
}

func (o *CreateOptions) budget() (*v1alpha1.Budget, error) {
	if len(validation.IsDNS1123Subdomain(o.name)) > 0 {
		return nil, exit.Usagef("NAME must be lowercase letters, digits, hyphens and dots, and begin and end with a letter or digit")
	}

	var principals []string
	for _, list := range o.principals {
		for name := range strings.SplitSeq(list, ",") {
			principals = append(principals, strings.TrimSpace(name))
		}
	}

	if slices.Contains(principals, "") {
		return nil, exit.Usagef("--principal is empty")
	}

	selector, err := o.selection.Selector()
	if err != nil {
		return nil, err
	}

	object := objects.NewBudget(o.name, selector, o.limit)
	object.Spec.Principals = slices.Compact(slices.Sorted(slices.Values(principals)))
	return object, nil
}

func (o *CreateOptions) create(ctx context.Context, wanted *v1alpha1.Budget) error {
	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	wanted.Namespace = namespace
	before, err := objects.ExistingBudget(ctx, c, kube.ObjectKeyFromObject(wanted))
	if err != nil {
		return err
	}

	kept := keepScope(before, wanted)
	if err := change.CheckPrices(ctx, c, change.Edit{After: wanted}); err != nil {
		return err
	}

	b, err := objects.WriteBudget(ctx, c, before, wanted)
	if err != nil {
		return err
	}

	o.reportChange(ctx, c, before, b, kept)
	if !o.waiting.NoWait {
		err := await.Until(ctx, o.Factory, o.waiting.Timeout, func(ctx context.Context) (await.Progress, error) {
			err := c.Get(ctx, kube.ObjectKeyFromObject(b), b)
			return await.Progress{
				Done: b.Status.ObservedGeneration >= b.Generation,
				Text: "the operator has not seen the Budget yet",
			}, err
		})
		if err != nil {
			return err
		}
		output.Warn(o.Notes, report.BudgetWarnings(o.Installation, b)...)
	}
	return o.announce(before, b)
}

func (o *CreateOptions) createOnServe(ctx context.Context, store *served.Store, b *v1alpha1.Budget) error {
	b.Namespace = store.Namespace
	store.WaitAs(o.waiting)
	var before *v1alpha1.Budget
	var kept []string
	err := store.Change(ctx, func(all *served.Objects) error {
		found, err := all.Find(served.KeyOf(b))
		if err != nil {
			return err
		}
		if before, _ = found.(*v1alpha1.Budget); before != nil {
			before.ObjectMeta.DeepCopyInto(&b.ObjectMeta)
		}

		kept = keepScope(before, b)
		if err := change.CheckPrices(ctx, store, change.Edit{After: b}); err != nil {
			return err
		}
		_, err = all.Put(ctx, b)
		return err
	})
	if err != nil {
		return err
	}

	o.reportChange(ctx, store, before, b, kept)
	if !o.waiting.NoWait {
		if err := store.ReadStatus(ctx, b); err != nil {
			return err
		}
		output.Warn(o.Notes, report.BudgetWarnings(o.Installation, b)...)
	}
	return o.announce(before, b)
}

// reportChange says how b differs from before, which can be nil. kept is the result of keepScope.
func (o *CreateOptions) reportChange(ctx context.Context, c change.Lister, before, b *v1alpha1.Budget, kept []string) {
	if before != nil || o.waiting.NoWait { // Otherwise the status says whether the new Budget covers anything.
		change.Report(ctx, c, o.Notes, change.Of(before, b))
	}
	if kept != nil {
		fmt.Fprintf(o.Notes, "The budget %s still covers only %s. To cover more, use epx edit budget %[1]s.\n",
			b.Name, strings.Join(kept, " and "))
	}
	output.Warn(o.Notes, advice.PrincipalWarnings(ctx, o.Installation, b.Spec.Principals)...)
}

func (o *CreateOptions) announce(before, b *v1alpha1.Budget) error {
	verb := "Created"
	if before != nil {
		verb = "Updated"
	}
	return o.Print(objects.PrintableBudget(b), func() { fmt.Fprintf(o.Out, "%s the budget %s.\n", verb, b.Name) })
}

// keepScope gives wanted the selector and the principals of before, which can be nil, unless it has
// its own. It describes what it has kept.
func keepScope(before, wanted *v1alpha1.Budget) (kept []string) {
	if before == nil {
		return nil
	}

	if len(wanted.Spec.Selector) == 0 && len(before.Spec.Selector) > 0 {
		wanted.Spec.Selector = before.Spec.Selector
		kept = append(kept, "the proxies with "+output.Pairs(before.Spec.Selector))
	}

	if len(wanted.Spec.Principals) == 0 && len(before.Spec.Principals) > 0 {
		wanted.Spec.Principals = before.Spec.Principals
		kept = append(kept, "the traffic of "+strings.Join(before.Spec.Principals, ", "))
	}
	return kept
}
