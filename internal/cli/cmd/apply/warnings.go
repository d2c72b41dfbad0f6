package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/advice"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// warnAbout names what is valid but will not work yet. It is no error, because a provider or a
// label can be added later.
func warnAbout(ctx context.Context, f *factory.Factory, c kube.Client, edits []change.Edit) {
	// Without the list, no provider is checked.
	providers, _ := factory.ListNames(ctx, c, &v1alpha1.ProviderHealthList{}, "")
	for _, e := range edits {
		provider := ""
		switch o := e.After.(type) {
		case *v1alpha1.Proxy:
			provider = o.Spec.Provider
			if pool := o.PoolRef(); pool != nil && len(e.Settings()) > 0 {
				output.Warn(f.Notes,
					fmt.Sprintf("the pool %s can undo a change of its member %s; to change all members, use epx edit pool %[1]s",
						pool.Name, o.Name))
			}
		case *v1alpha1.ProxyPool:
			provider = o.Spec.Template.Spec.Provider
			advice.WarnAboutProvider(ctx, f.Notes, c, o)
			if e.Before == nil {
				advice.NoteRotationLimit(f.Notes, o, "spec.rotation.maxPerHour")
			}
		case *corev1.Secret:
			if o.Labels[v1alpha1.LabelProxyAuth]+o.Labels[v1alpha1.LabelCloudInit] == "" {
				output.Warn(f.Notes, fmt.Sprintf("Proxies cannot use the Secret %s without the label %s or %s",
					o.Name, v1alpha1.LabelProxyAuth, v1alpha1.LabelCloudInit))
			}
		}

		if provider != "" && len(providers) > 0 && !slices.Contains(providers, provider) {
			output.Warn(f.Notes, fmt.Sprintf("the %s names the provider %s, but the operator has only %s",
				change.Name(e.After), provider, strings.Join(providers, ", ")))
		}
	}
	warnAboutSitesAndBudgets(ctx, f, edits)
}

// warnAboutSitesAndBudgets is the part of warnAbout that needs no Kubernetes.
func warnAboutSitesAndBudgets(ctx context.Context, f *factory.Factory, edits []change.Edit) {
	var principals []string
	for _, e := range edits {
		switch o := e.After.(type) {
		case *v1alpha1.Site:
			output.Warn(f.Notes, advice.SiteWarnings(o)...)
		case *v1alpha1.Budget:
			output.Warn(f.Notes, advice.SmallVolumeWarnings(o)...)
			principals = append(principals, o.Spec.Principals...)
		}
	}

	slices.Sort(principals)
	output.Warn(f.Notes, advice.PrincipalWarnings(ctx, f.Installation, slices.Compact(principals))...)
}

// warnOfReplacements says how many instances the operator will replace because of the Secrets among
// edits.
func warnOfReplacements(ctx context.Context, f *factory.Factory, c kube.Client, edits []change.Edit) {
	proxies := map[string][]v1alpha1.Proxy{}
	types := map[string]string{}
	for _, e := range edits {
		after, ok := e.After.(*corev1.Secret)
		if !ok {
			continue
		}

		if _, listed := proxies[after.Namespace]; !listed {
			found, err := proxiesWithInstances(ctx, c, after.Namespace)
			if err != nil {
				fmt.Fprintf(f.Notes,
					"Warning: applying a Secret may replace running proxies, and those in %s cannot be listed: %s\n",
					after.Namespace, output.Printable(err.Error(), ""))
			}
			proxies[after.Namespace] = found
		}

		if len(proxies[after.Namespace]) == 0 {
			continue
		}

		unless := ""
		before, ok := e.Before.(*corev1.Secret)
		if !ok {
			before = &corev1.Secret{}
			unless = ", unless it has the values with which they were created"
		}

		n := 0
		for _, p := range proxies[after.Namespace] {
			if _, known := types[p.Spec.Provider]; !known {
				types[p.Spec.Provider] = objects.ProviderType(ctx, f.Installation, p.Spec.Provider)
			}
			if change.ReplacesInstance(&p.Spec, types[p.Spec.Provider], before, after) {
				n++
			}
		}

		if n > 0 {
			fmt.Fprintf(f.Notes, "Warning: applying the Secret %s replaces %s%s.\n",
				after.Name, output.Counted(n, "running proxy", "running proxies"), unless)
		}
	}
}

func proxiesWithInstances(ctx context.Context, c kube.Client, namespace string) ([]v1alpha1.Proxy, error) {
	var list v1alpha1.ProxyList
	if err := c.List(ctx, &list, kube.InNamespace(namespace)); err != nil {
		return nil, err
	}

	var found []v1alpha1.Proxy
	for _, p := range list.Items {
		if objects.HasInstance(&p) && p.DeletionTimestamp == nil {
			found = append(found, p)
		}
	}
	return found, nil
}
