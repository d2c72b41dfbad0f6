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
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/listflags"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/served"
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
the first is written, and each changed setting is printed. epx serve takes only
Sites and Budgets.

An object's spec becomes what the file says. A field that another tool manages
stays unless the file sets it, and null removes it. Labels, annotations and the
keys of a Secret are removed only if an earlier file has set them.

If the file has a price for traffic and no tier, a new object gets the default of
--tier, and a stored one keeps its tier. A new or changed Budget that limits a
cost is refused if none of its proxies would have a price for traffic, or if
their hourly prices alone exceed it.

Prices, costs, sizes and rates can be written as in flags, such as 12.5, 50 GB
or 9 / s. kubectl takes only the stored forms, such as "12.5", 50G and 9/s.`,
		Example: `  epx create pool de --provider cloud --dry-run > de.yaml
  epx apply -f de.yaml`,
		Args: cmdline.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error { return run(cmd.Context(), o) },
	}

	cmd.Flags().StringArrayVarP(&o.files, "filename", "f", nil,
		"`FILE` or directory to apply, or - for standard input; can be repeated")
	cmd.Flags().BoolVar(&o.dryRun, "dry-run", false, "only check the objects, and print what would change")
	_ = cmd.MarkFlagRequired("filename")
	return cmd
}

func run(ctx context.Context, o *Options) error {
	var objects []manifest.Object
	for _, path := range o.files {
		more, err := readObjects(o.In, path)
		if err != nil {
			return err
		}
		objects = append(objects, more...)
	}

	store, err := served.Open(o.Installation)
	if err != nil {
		return err
	}
	if store != nil {
		return applyToServe(ctx, o.Factory, store, objects, o.dryRun)
	}
	return apply(ctx, o.Factory, objects, o.dryRun)
}

// readObjects returns those of a file or a directory, which are at least one.
func readObjects(stdin io.Reader, path string) (objects []manifest.Object, err error) {
	source, err := listflags.ReadSource(stdin, path)
	if err != nil {
		return nil, err
	}
	if len(source.Files) == 0 {
		return nil, exit.Usagef("%s", listflags.NoManifests(path))
	}

	for _, file := range source.Files {
		more, err := manifest.Parse(file.Data)
		if err != nil {
			return nil, exit.Usagef("%s: %w", file.Path, err)
		}
		for _, o := range more {
			o.Path = file.Path
			objects = append(objects, o)
		}
	}
	return objects, nil
}

// setNamespaces puts the objects that name no namespace into the given one.
func setNamespaces(f *factory.Factory, objects []manifest.Object, namespace string) error {
	for _, o := range objects {
		switch {
		case o.GetKind() == "Namespace":
		case o.GetNamespace() == "":
			o.SetNamespace(namespace)
		case f.Namespace() != "" && o.GetNamespace() != f.Namespace():
			return exit.Usagef("%s: metadata.namespace differs from --namespace", o)
		}
	}
	return nil
}

func apply(ctx context.Context, f *factory.Factory, objects []manifest.Object, dryRun bool) error {
	c, namespace, err := f.Installation.Kube(ctx)
	if err != nil {
		return err
	}
	if err := setNamespaces(f, objects, namespace); err != nil {
		return err
	}

	var newNamespaces []string
	for _, o := range objects {
		if o.GetKind() == "Namespace" {
			newNamespaces = append(newNamespaces, o.GetName())
		}
	}

	if slices.ContainsFunc(objects, func(o manifest.Object) bool { return o.Row }) {
		fmt.Fprintf(f.Notes, "The output of epx get proxies sets only %s. Change other fields with epx edit proxy.\n",
			strings.Join(manifest.RowFields(), ", "))
	}

	var writes []manifest.Write
	var edits []change.Edit
	for _, o := range manifest.Ordered(objects) {
		w, err := manifest.Check(ctx, c, o)
		if apierrors.IsNotFound(err) && !o.Row && slices.Contains(newNamespaces, o.GetNamespace()) {
			w, err = manifest.CheckElsewhere(ctx, c, o)
		}

		for _, kept := range w.Kept {
			fmt.Fprintf(f.Notes, "%s keeps %s, which %s manages. Remove it with epx edit.\n",
				o, kept.Path, output.Printable(kept.Manager, ""))
		}

		if err != nil {
			return fmt.Errorf("%s: %s: %w; nothing was applied", o.Path, o, err)
		}
		writes = append(writes, w)
		edits = append(edits, w.Edit)
	}

	if err := change.CheckPrices(ctx, c, edits...); err != nil {
		return fmt.Errorf("%w; nothing was applied", err)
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
