// Package deletion implements epx delete for the kinds that are Kubernetes objects, two of which
// epx serve has too.
package deletion

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/billing"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/report"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// Options are the inputs of epx delete.
type Options struct {
	*factory.Factory
	kind    kind
	names   []string
	waiting await.Flags
}

// NewCommands returns a subcommand of epx delete for each kind.
func NewCommands(f *factory.Factory) (commands []*cobra.Command) {
	for _, k := range kinds() {
		commands = append(commands, newCommand(f, k))
	}
	return commands
}

func newCommand(f *factory.Factory, k kind) *cobra.Command {
	o := &Options{Factory: f, kind: k}
	cmd := &cobra.Command{
		Use:               k.name + " NAME...",
		Short:             k.short,
		Long:              k.short + ". " + k.details,
		Args:              cmdline.Names,
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			o.names = args
			return run(cmd.Context(), o)
		},
	}

	if k.completions != nil {
		cmd.ValidArgsFunction = f.CompleteNames(k.completions)
	}
	o.waiting.Register(cmd)
	return cmd
}

func run(ctx context.Context, o *Options) error {
	store, err := served.Open(o.Installation)
	if err != nil {
		return err
	}
	if store != nil && o.kind.servedAs != "" {
		return o.deleteOnServe(ctx, store)
	}

	c, namespace, err := o.Installation.Kube(ctx)
	if err != nil {
		return err
	}

	all := make([]target, len(o.names))
	for i, name := range o.names { // A misspelled name deletes nothing.
		if all[i], err = o.kind.find(ctx, c, namespace, name); err != nil {
			return err
		}
	}

	if o.kind.name == "source" {
		if err := o.forgetImports(all); err != nil {
			return err
		}
	}
	return o.delete(ctx, c, all)
}

// forgetImports keeps epx up from importing the sources again.
func (o *Options) forgetImports(sources []target) error {
	imports, _ := o.Installation.SavedImports()
	for i := 0; imports != nil && i < len(o.names); i++ {
		if _, err := imports.DeleteImport(sources[i].objects[0].GetNamespace(), o.names[i]); err != nil {
			return err
		}
	}
	return nil
}

func (o *Options) delete(ctx context.Context, c kube.Client, all []target) error {
	var edits []change.Edit
	for _, d := range all {
		if d.budget != nil && !o.waiting.NoWait {
			edits = append(edits, change.Edit{Before: d.budget})
		}
		for i, object := range d.objects {
			edits = append(edits, change.Edit{Before: object})
			uid := object.GetUID()
			if err := c.Delete(ctx, object, kube.Preconditions{UID: &uid}); kube.IgnoreNotFound(err) != nil {
				return err
			}
			if b, ok := object.(*v1alpha1.Budget); ok {
				output.Warn(o.Notes, forgottenSpending(b))
			}
			if i%1000 == 999 {
				fmt.Fprintf(o.Notes, "  deleted %d of %d proxies\n", i+1, len(d.objects))
			}
		}
	}

	change.Report(ctx, c, o.Notes, edits...)
	for i, d := range all {
		if o.waiting.NoWait {
			fmt.Fprintf(o.Out, "Started to delete the %s %s.\n", o.kind.name, o.names[i])
			continue
		}

		namespace := kube.InNamespace(d.objects[0].GetNamespace())
		if err := await.Until(ctx, o.Factory, o.waiting.Timeout, func(ctx context.Context) (await.Progress, error) {
			return d.poll(ctx, c, namespace)
		}); err != nil {
			return stillBilled(ctx, o.Installation, c, all[i:], err)
		}
		if err := d.deleteSecrets(ctx, c, namespace); err != nil {
			return err
		}

		if d.budget != nil {
			if err := c.Delete(ctx, d.budget, kube.Preconditions{UID: &d.budget.UID}); kube.IgnoreNotFound(err) != nil {
				return err
			}
			output.Warn(o.Notes, forgottenSpending(d.budget))
		}
		fmt.Fprintf(o.Out, "Deleted the %s %s.\n", o.kind.name, o.names[i])
	}
	return nil
}

// stillBilled adds to err what the pools and Managed proxies among left still have running.
func stillBilled(ctx context.Context, in *factory.Installation, c kube.Client, left []target, err error) error {
	for _, d := range left {
		switch o := d.objects[0].(type) {
		case *v1alpha1.ProxyPool:
			err = billing.WithNotice(ctx, in, c, o, err)
		case *v1alpha1.Proxy:
			if o.Managed() {
				err = billing.WithNotice(ctx, in, c, o, err)
			}
		}
	}
	return err
}

// forgottenSpending says what is lost with a deleted Budget.
func forgottenSpending(b *v1alpha1.Budget) string {
	return spendingOf(b) + ", and a new one begins at zero"
}

func spendingOf(b *v1alpha1.Budget) string {
	spent, share := report.Spending(b)
	limit := pricing.LimitOf(&b.Spec)
	return fmt.Sprintf("the deleted budget %s had spent %s of %s (%s)", b.Name, spent, &limit, share)
}
