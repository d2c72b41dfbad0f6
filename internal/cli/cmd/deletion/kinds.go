package deletion

import (
	"context"

	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/objects"
)

// kind is one subcommand of epx delete.
type kind struct {
	name, short, details string
	// servedAs is the kind of the objects that epx serve stores, or empty if it stores none.
	servedAs string
	// completions is the list whose names the shell offers, or nil.
	completions kube.ObjectList
	find        func(ctx context.Context, c kube.Client, namespace, name string) (target, error)
}

func kinds() []kind {
	return []kind{
		{
			name: "pool", short: "Delete pools and their proxies",
			completions: &v1alpha1.ProxyPoolList{}, find: findPool,
			details: "Proxies in use are drained first.\nThe generated Secret is deleted last, so --no-wait leaves it.",
		},
		{
			name: "proxy", short: "Delete proxies", completions: &v1alpha1.ProxyList{}, find: findProxy,
			details: "A pool replaces a member that you delete.",
		},
		{
			name: "vendor", short: "Delete rotating vendors", completions: &v1alpha1.ProxyList{}, find: findVendor,
			details: "Their Secrets and the budgets of --budget are deleted\nlast, so --no-wait leaves them. What such a budget has spent is forgotten.",
		},
		{
			name: "site", short: "Delete sites", completions: &v1alpha1.SiteList{},
			find: findSite, servedAs: v1alpha1.KindSite,
			details: "Cooldowns that have begun stay.",
		},
		{
			name: "budget", short: "Delete budgets", completions: &v1alpha1.BudgetList{},
			find: findBudget, servedAs: v1alpha1.KindBudget,
			details: "What they have spent is forgotten. Only epx serve keeps it, for a\nnew budget with the same name.",
		},
		{
			name: "source", short: "Delete the proxies of imported lists", find: findSource,
			details: "Their Secrets are deleted last, so --no-wait leaves them.",
		},
	}
}

func findPool(ctx context.Context, c kube.Client, namespace, name string) (target, error) {
	var pool v1alpha1.ProxyPool
	err := objects.Get(ctx, c, namespace, name, &pool)
	return target{objects: []kube.Object{&pool}, labels: kube.MatchingLabels{v1alpha1.LabelPool: pool.Name}}, err
}

func findProxy(ctx context.Context, c kube.Client, namespace, name string) (target, error) {
	var proxy v1alpha1.Proxy
	return target{objects: []kube.Object{&proxy}}, objects.Get(ctx, c, namespace, name, &proxy)
}

func findVendor(ctx context.Context, c kube.Client, namespace, name string) (target, error) {
	var p v1alpha1.Proxy
	if err := objects.Get(ctx, c, namespace, name, &p); err != nil {
		return target{}, err
	}
	if p.Labels[v1alpha1.LabelVendor] != p.Name {
		return target{}, exit.NotFoundf("the proxy %s was not made by epx create vendor; use epx delete proxy", p.Name)
	}

	budget, err := vendorBudget(ctx, c, &p)
	return target{
		objects: []kube.Object{&p},
		labels:  kube.MatchingLabels{v1alpha1.LabelVendor: p.Name},
		budget:  budget,
	}, err
}

// vendorBudget returns the Budget that epx create vendor has made for p, or nil.
func vendorBudget(ctx context.Context, c kube.Client, p *v1alpha1.Proxy) (*v1alpha1.Budget, error) {
	b, err := objects.ExistingBudget(ctx, c, kube.ObjectKeyFromObject(p))
	if objects.BudgetsUnavailable(err) || b != nil && b.Labels[v1alpha1.LabelVendor] != p.Name {
		return nil, nil
	}
	return b, err
}

func findSite(ctx context.Context, c kube.Client, namespace, name string) (target, error) {
	var s v1alpha1.Site
	return target{objects: []kube.Object{&s}}, objects.Get(ctx, c, namespace, name, &s)
}

func findBudget(ctx context.Context, c kube.Client, namespace, name string) (target, error) {
	var b v1alpha1.Budget
	return target{objects: []kube.Object{&b}}, objects.Get(ctx, c, namespace, name, &b)
}

func findSource(ctx context.Context, c kube.Client, namespace, name string) (target, error) {
	d := target{labels: kube.MatchingLabels{v1alpha1.LabelSource: name}}
	if name == "" || len(validation.IsValidLabelValue(name)) > 0 {
		return d, exit.Usagef("%q is not the name of a source", name)
	}

	var list v1alpha1.ProxyList
	if err := c.List(ctx, &list, kube.InNamespace(namespace), d.labels); err != nil {
		return d, err
	}

	for i := range list.Items {
		d.objects = append(d.objects, &list.Items[i])
	}
	if len(d.objects) == 0 {
		return d, exit.NotFoundf("no proxy in the namespace %s has the source %s", namespace, name)
	}
	return d, nil
}
