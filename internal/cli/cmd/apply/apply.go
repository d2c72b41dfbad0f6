// Package apply implements epx apply and epx edit, which change objects through files.
package apply

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/manifest"
)

// Options are the inputs of epx apply.
type Options struct {
	*factory.Factory
	files  []string
	dryRun bool
}

// New returns the command epx apply.
func New(f *factory.Factory) *cobra.Command {
	o := &Options{Factory: f}
	cmd := &cobra.Command{
		Use:   "apply -f FILE",
		Short: "Create or update pools, proxies, sites and budgets from YAML or JSON",
		Long: `Create or update the ProxyPools, Proxies, Sites, Budgets, Secrets and Namespaces
in YAML or JSON files, or in the output of epx get. All objects are checked before
the first is written, and each changed setting is printed.

An object's spec becomes what the file says. A field that another tool manages
stays unless the file sets it, and null removes it. Labels, annotations and the
keys of a Secret are removed only if an earlier file has set them.

Prices, costs, sizes and rates can be written as in flags, such as 12.5, 50 GB
or 9 / s. kubectl takes only the stored forms, such as "12.5", 50G and 9/s.`,
		Example: `  epx create pool de --provider cloud --dry-run > de.yaml
  epx apply -f de.yaml`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}
	cmd.Flags().StringArrayVarP(&o.files, "filename", "f", nil, "`FILE` to apply, or - for standard input; can be repeated")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only check the objects, and print what would change")
	_ = cmd.MarkFlagRequired("filename")
	return cmd
}

func run(ctx context.Context, o *Options) error {
	var objects []manifest.Object
	for _, file := range o.files {
		more, err := readManifest(o.In, file)
		if err != nil {
			return exit.Usagef("%s: %w", file, err)
		}
		objects = append(objects, more...)
	}
	return apply(ctx, o.Factory, objects, o.dryRun)
}

func readManifest(stdin io.Reader, file string) ([]manifest.Object, error) {
	data, err := cmdline.ReadFile(stdin, file, manifest.MaxBytes)
	if err != nil {
		return nil, err
	}
	return manifest.Parse(data)
}

func apply(ctx context.Context, f *factory.Factory, objects []manifest.Object, dryRun bool) error {
	c, namespace, err := f.Installation.Kube(ctx)
	if err != nil {
		return err
	}
	var newNamespaces []string
	for _, o := range objects {
		switch {
		case o.GetKind() == "Namespace":
			newNamespaces = append(newNamespaces, o.GetName())
		case o.GetNamespace() == "":
			o.SetNamespace(namespace)
		case f.Namespace() != "" && o.GetNamespace() != f.Namespace():
			return exit.Usagef("%s: metadata.namespace differs from --namespace", o)
		}
	}
	if slices.ContainsFunc(objects, func(o manifest.Object) bool { return o.Row }) {
		fmt.Fprintf(f.Notes, "The output of epx get proxies sets only %s. Change other fields with epx edit proxy.\n", strings.Join(manifest.RowFields(), ", "))
	}
	var writes []manifest.Write
	var edits []change.Edit
	for _, o := range manifest.Ordered(objects) {
		w, err := manifest.Check(ctx, c, o)
		if apierrors.IsNotFound(err) && !o.Row && slices.Contains(newNamespaces, o.GetNamespace()) {
			w, err = manifest.CheckElsewhere(ctx, c, o)
		}
		for _, kept := range w.Kept {
			fmt.Fprintf(f.Notes, "%s keeps %s, which %s manages. Remove it with epx edit.\n", o, kept.Path, output.Printable(kept.Manager, ""))
		}
		if err != nil {
			return fmt.Errorf("%s: %w; nothing was applied", o, err)
		}
		writes = append(writes, w)
		edits = append(edits, w.Edit)
	}
	change.Report(ctx, c, f.Notes, edits...)
	warnAbout(ctx, f, c, edits)
	warnOfReplacements(ctx, f, c, edits)
	for _, w := range writes {
		result := "is valid"
		if !dryRun {
			result = "applied"
			if err := w.Do(ctx, c); err != nil {
				return err
			}
		}
		fmt.Fprintln(f.Out, w.File, result)
	}
	return nil
}
