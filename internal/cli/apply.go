package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/manifest"
)

func (a *app) applyCommand() *cobra.Command {
	var files []string
	var dryRun bool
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
		RunE: func(cmd *cobra.Command, _ []string) error {
			var objects []manifest.Object
			for _, file := range files {
				more, err := readManifest(cmd, file)
				if err != nil {
					return usagef("%s: %w", file, err)
				}
				objects = append(objects, more...)
			}
			return a.apply(cmd, objects, dryRun)
		},
	}
	cmd.Flags().StringArrayVarP(&files, "filename", "f", nil, "`FILE` to apply, or - for standard input; can be repeated")
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "only check the objects, and print what would change")
	_ = cmd.MarkFlagRequired("filename")
	return cmd
}

func readManifest(cmd *cobra.Command, file string) ([]manifest.Object, error) {
	data, err := readFile(cmd, file, manifest.MaxBytes)
	if err != nil {
		return nil, err
	}
	return manifest.Parse(data)
}

func (a *app) apply(cmd *cobra.Command, objects []manifest.Object, dryRun bool) error {
	ctx := cmd.Context()
	c, namespace, err := a.kube(ctx)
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
		case a.namespace != "" && o.GetNamespace() != a.namespace:
			return usagef("%s: metadata.namespace differs from --namespace", o)
		}
	}
	if slices.ContainsFunc(objects, func(o manifest.Object) bool { return o.Row }) {
		fmt.Fprintf(a.notes, "The output of epx get proxies sets only %s. Change other fields with epx edit proxy.\n", strings.Join(manifest.RowFields(), ", "))
	}
	var writes []manifest.Write
	var edits []change.Edit
	for _, o := range manifest.Ordered(objects) {
		w, err := manifest.Check(ctx, c, o)
		if apierrors.IsNotFound(err) && !o.Row && slices.Contains(newNamespaces, o.GetNamespace()) {
			w, err = manifest.CheckElsewhere(ctx, c, o)
		}
		for _, kept := range w.Kept {
			fmt.Fprintf(a.notes, "%s keeps %s, which %s manages. Remove it with epx edit.\n", o, kept.Path, printable(kept.Manager, ""))
		}
		if err != nil {
			return fmt.Errorf("%s: %w; nothing was applied", o, err)
		}
		writes = append(writes, w)
		edits = append(edits, w.Edit)
	}
	change.Report(ctx, c, a.notes, edits...)
	a.warnAbout(ctx, c, edits)
	a.warnOfReplacements(cmd, c, edits)
	for _, w := range writes {
		result := "is valid"
		if !dryRun {
			result = "applied"
			if err := w.Do(ctx, c); err != nil {
				return err
			}
		}
		fmt.Fprintln(cmd.OutOrStdout(), w.File, result)
	}
	return nil
}

// warnAbout names what is valid but will not work yet. It is no error, because a provider or a label can be added later.
func (a *app) warnAbout(ctx context.Context, c kube.Client, edits []change.Edit) {
	providers, _ := namesIn(ctx, c, &v1alpha1.ProviderHealthList{}, "") // Without the list, no provider is checked.
	var principals []string
	for _, e := range edits {
		provider := ""
		switch o := e.After.(type) {
		case *v1alpha1.Proxy:
			provider = o.Spec.Provider
			if pool := o.PoolRef(); pool != nil && len(e.Settings()) > 0 {
				warn(a.notes, fmt.Sprintf("the pool %s can undo a change of its member %s; to change all members, use epx edit pool %[1]s", pool.Name, o.Name))
			}
		case *v1alpha1.ProxyPool:
			provider = o.Spec.Template.Spec.Provider
			a.warnAboutProvider(ctx, c, o)
			if e.Before == nil {
				noteRotationLimit(a.notes, o, "spec.rotation.maxPerHour")
			}
		case *v1alpha1.Site:
			warn(a.notes, siteWarnings(o)...)
		case *v1alpha1.Budget:
			warn(a.notes, smallVolumeWarnings(o)...)
			principals = append(principals, o.Spec.Principals...)
		case *corev1.Secret:
			if o.Labels[v1alpha1.LabelProxyAuth]+o.Labels[v1alpha1.LabelCloudInit] == "" {
				warn(a.notes, fmt.Sprintf("Proxies cannot use the Secret %s without the label %s or %s", o.Name, v1alpha1.LabelProxyAuth, v1alpha1.LabelCloudInit))
			}
		}
		if provider != "" && len(providers) > 0 && !slices.Contains(providers, provider) {
			warn(a.notes, fmt.Sprintf("the %s names the provider %s, but the operator has only %s", change.Name(e.After), provider, strings.Join(providers, ", ")))
		}
	}
	slices.Sort(principals)
	warn(a.notes, principalWarnings(ctx, a.api, slices.Compact(principals))...)
}
