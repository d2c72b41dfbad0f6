package cli

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// This file lists where proxies come from, other than pools: vendors, imported lists and providers.

func getVendorsCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "vendors [NAME...]", Aliases: []string{"vendor"}, Short: "List the vendors of epx create vendor with their prices and budgets",
		ValidArgsFunction: a.complete(&v1alpha1.ProxyList{}),
		RunE:              func(cmd *cobra.Command, names []string) error { return getVendors(a, cmd, names) },
	}
}

func getVendors(a *app, cmd *cobra.Command, names []string) error {
	var all v1alpha1.ProxyList
	if err := a.listVisible(cmd.Context(), &all, kube.HasLabels{v1alpha1.LabelVendor}); err != nil {
		return err
	}
	vendors, err := named(a, "vendor", all.Items, names, func(p v1alpha1.Proxy) (string, string) { return p.Namespace, p.Name })
	if err != nil {
		return err
	}
	var budgets v1alpha1.BudgetList
	if err := a.listVisible(cmd.Context(), &budgets); err != nil && !withoutBudgets(err) {
		return err
	}
	for i := range vendors {
		vendors[i].SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("Proxy"))
		vendors[i].ManagedFields = nil
	}
	return list(a, cmd.OutOrStdout(), vendors, "There are no vendors. Add one with epx create vendor.",
		"NAME STATE ENDPOINT TIER PER-GB BUDGETS ATTRIBUTES", func(p v1alpha1.Proxy) []any {
			endpoint := ptr.Deref(p.Spec.Endpoint, v1alpha1.Endpoint{})
			return []any{
				a.displayName(p.Namespace, p.Name), vendorState(&p), net.JoinHostPort(endpoint.Host, fmt.Sprint(endpoint.Port)), p.Spec.Tier,
				ptr.Deref(p.Spec.Price, v1alpha1.Price{}).PerGB, strings.Join(coveringNames(budgets.Items, &p), ","), pairs(p.Spec.AttributeMap()),
			}
		})
}

func vendorState(p *v1alpha1.Proxy) string {
	if p.Spec.Cordoned {
		return readyReason(p.Status.Conditions) + ",Cordoned"
	}
	return readyReason(p.Status.Conditions)
}

func readyReason(conditions []metav1.Condition) string {
	if c := meta.FindStatusCondition(conditions, v1alpha1.ConditionReady); c != nil {
		return c.Reason
	}
	return "Pending"
}

// sourceItem is the form of epx get sources -o json.
type sourceItem struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
	Proxies   int    `json:"proxies"`
	Ready     int    `json:"ready"`
}

func getSourcesCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "sources [NAME...]", Aliases: []string{"source"}, Short: "List the imported lists with their sizes",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE:              func(cmd *cobra.Command, names []string) error { return getSources(a, cmd, names) },
	}
}

func getSources(a *app, cmd *cobra.Command, names []string) error {
	var all v1alpha1.ProxyList
	if err := a.listVisible(cmd.Context(), &all, kube.HasLabels{v1alpha1.LabelSource}); err != nil {
		return err
	}
	byName := map[string]sourceItem{}
	for _, p := range all.Items {
		name := p.Labels[v1alpha1.LabelSource]
		key := p.Namespace + "/" + name
		s := cmp.Or(byName[key], sourceItem{Namespace: p.Namespace, Name: name})
		s.Proxies++
		if p.Status.Phase == v1alpha1.PhaseReady {
			s.Ready++
		}
		byName[key] = s
	}
	var sources []sourceItem
	for _, key := range slices.Sorted(maps.Keys(byName)) {
		sources = append(sources, byName[key])
	}
	sources, err := named(a, "source", sources, names, func(s sourceItem) (string, string) { return s.Namespace, s.Name })
	if err != nil {
		return err
	}
	return list(a, cmd.OutOrStdout(), sources, "There are no imported lists. Add one with epx import.", "NAME READY", func(s sourceItem) []any {
		return []any{a.displayName(s.Namespace, s.Name), fmt.Sprintf("%d/%d", s.Ready, s.Proxies)}
	})
}

func getProvidersCommand(a *app) *cobra.Command {
	return &cobra.Command{
		Use: "providers [NAME...]", Aliases: []string{"provider"}, Short: "List the operator's providers with their health",
		ValidArgsFunction: a.complete(&v1alpha1.ProviderHealthList{}),
		RunE:              func(cmd *cobra.Command, names []string) error { return getProviders(a, cmd, names) },
	}
}

func getProviders(a *app, cmd *cobra.Command, names []string) error {
	var all v1alpha1.ProviderHealthList
	if err := a.listVisible(cmd.Context(), &all); err != nil {
		return err
	}
	providers, err := named(a, "provider", all.Items, names, func(p v1alpha1.ProviderHealth) (string, string) { return a.homeNamespace(), p.Name })
	if err != nil {
		return err
	}
	for i := range providers {
		providers[i].SetGroupVersionKind(v1alpha1.GroupVersion().WithKind("ProviderHealth"))
		providers[i].ManagedFields = nil
	}
	return list(a, cmd.OutOrStdout(), providers, "There are no providers. Add one with epx create provider.", "NAME TYPE STATE", func(p v1alpha1.ProviderHealth) []any {
		return []any{p.Name, p.Status.Type, readyReason(p.Status.Conditions)}
	})
}
