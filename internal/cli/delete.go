package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/validation"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/change"
)

// doomed is what one argument of epx delete stands for.
type doomed struct {
	// objects are deleted and waited for.
	objects []kube.Object
	// labels select the Proxies to report progress on, and the generated Secrets to delete afterwards.
	labels kube.MatchingLabels
	// budget is deleted after the objects, so that it counts their last traffic. It can be nil.
	budget *v1alpha1.Budget
}

func (a *app) deleteCommand() *cobra.Command {
	var w waiting
	command := func(kind, short, long string, complete cobra.CompletionFunc, find func(context.Context, kube.Client, string, string) (doomed, error)) *cobra.Command {
		cmd := &cobra.Command{
			Use: kind + " NAME...", Short: short, Long: short + ". " + long, Args: cobra.MinimumNArgs(1), ValidArgsFunction: complete,
			RunE: func(cmd *cobra.Command, names []string) error {
				c, namespace, err := a.kube(cmd.Context())
				if err != nil {
					return err
				}
				all := make([]doomed, len(names))
				for i, name := range names { // A misspelled name deletes nothing.
					if all[i], err = find(cmd.Context(), c, namespace, name); err != nil {
						return err
					}
				}
				if kind == "source" {
					if err := a.forgetImports(all, names); err != nil {
						return err
					}
				}
				return a.delete(cmd, c, kind, names, all, w)
			},
		}
		w.register(cmd)
		return cmd
	}
	return parent("delete", "Delete pools, proxies, vendors, sites, budgets, tokens or an imported list",
		command("pool", "Delete pools and their proxies", "Proxies in use are drained first.\nThe generated Secret is deleted last, so --no-wait leaves it.",
			a.complete(&v1alpha1.ProxyPoolList{}), findPool),
		command("proxy", "Delete proxies", "A pool replaces a member that you delete.", a.complete(&v1alpha1.ProxyList{}), findProxy),
		command("vendor", "Delete rotating vendors", "Their Secrets and the budgets of --budget are deleted\nlast, so --no-wait leaves them. What such a budget has spent is forgotten.",
			a.complete(&v1alpha1.ProxyList{}), findVendor),
		command("site", "Delete sites", "Cooldowns that have begun stay.", a.complete(&v1alpha1.SiteList{}), findSite),
		command("budget", "Delete budgets", "What they have spent is forgotten.", a.complete(&v1alpha1.BudgetList{}), findBudget),
		command("source", "Delete the proxies of imported lists", "Their Secrets are deleted last, so --no-wait leaves them.", cobra.NoFileCompletions, findSource),
		deleteTokenCommand(a),
	)
}

func findPool(ctx context.Context, c kube.Client, namespace, name string) (doomed, error) {
	var pool v1alpha1.ProxyPool
	err := get(ctx, c, namespace, name, &pool)
	return doomed{objects: []kube.Object{&pool}, labels: kube.MatchingLabels{v1alpha1.LabelPool: pool.Name}}, err
}

func findProxy(ctx context.Context, c kube.Client, namespace, name string) (doomed, error) {
	var proxy v1alpha1.Proxy
	return doomed{objects: []kube.Object{&proxy}}, get(ctx, c, namespace, name, &proxy)
}

func findSource(ctx context.Context, c kube.Client, namespace, name string) (doomed, error) {
	d := doomed{labels: kube.MatchingLabels{v1alpha1.LabelSource: name}}
	if name == "" || len(validation.IsValidLabelValue(name)) > 0 {
		return d, usagef("%q is not the name of a source", name)
	}
	var list v1alpha1.ProxyList
	if err := c.List(ctx, &list, kube.InNamespace(namespace), d.labels); err != nil {
		return d, err
	}
	for i := range list.Items {
		d.objects = append(d.objects, &list.Items[i])
	}
	if len(d.objects) == 0 {
		return d, notFoundf("no proxy in the namespace %s has the source %s", namespace, name)
	}
	return d, nil
}

// forgetImports keeps epx up from importing the sources again.
func (a *app) forgetImports(sources []doomed, names []string) error {
	imports, _ := a.savedImports()
	for i := 0; imports != nil && i < len(names); i++ {
		if _, err := imports.DeleteImport(sources[i].objects[0].GetNamespace(), names[i]); err != nil {
			return err
		}
	}
	return nil
}

func (a *app) delete(cmd *cobra.Command, c kube.Client, kind string, names []string, all []doomed, w waiting) error {
	ctx := cmd.Context()
	var edits []change.Edit
	for _, d := range all {
		if d.budget != nil && !w.no {
			edits = append(edits, change.Edit{Before: d.budget})
		}
		for i, o := range d.objects {
			edits = append(edits, change.Edit{Before: o})
			uid := o.GetUID()
			if err := c.Delete(ctx, o, kube.Preconditions{UID: &uid}); kube.IgnoreNotFound(err) != nil {
				return err
			}
			if b, ok := o.(*v1alpha1.Budget); ok {
				warn(a.notes, forgottenSpending(b))
			}
			if i%1000 == 999 {
				fmt.Fprintf(a.notes, "  deleted %d of %d proxies\n", i+1, len(d.objects))
			}
		}
	}
	change.Report(ctx, c, a.notes, edits...)
	for i, d := range all {
		if w.no {
			fmt.Fprintf(cmd.OutOrStdout(), "Started to delete the %s %s.\n", kind, names[i])
			continue
		}
		namespace := kube.InNamespace(d.objects[0].GetNamespace())
		if err := a.await(ctx, w.timeout, func(ctx context.Context) (progress, error) { return d.poll(ctx, c, namespace) }); err != nil {
			return a.stillBilled(ctx, c, all[i:], err)
		}
		if err := d.deleteSecrets(ctx, c, namespace); err != nil {
			return err
		}
		if d.budget != nil {
			if err := c.Delete(ctx, d.budget, kube.Preconditions{UID: &d.budget.UID}); kube.IgnoreNotFound(err) != nil {
				return err
			}
			warn(a.notes, forgottenSpending(d.budget))
		}
		fmt.Fprintf(cmd.OutOrStdout(), "Deleted the %s %s.\n", kind, names[i])
	}
	return nil
}

// stillBilled adds to err what the pools and Managed proxies among left still have running.
func (a *app) stillBilled(ctx context.Context, c kube.Client, left []doomed, err error) error {
	for _, d := range left {
		switch o := d.objects[0].(type) {
		case *v1alpha1.ProxyPool:
			err = a.withBillingNotice(ctx, c, o, err)
		case *v1alpha1.Proxy:
			if o.Managed() {
				err = a.withBillingNotice(ctx, c, o, err)
			}
		}
	}
	return err
}

func (d doomed) poll(ctx context.Context, c kube.Client, namespace kube.InNamespace) (progress, error) {
	var left v1alpha1.ProxyList
	if d.labels != nil {
		if err := c.List(ctx, &left, namespace, d.labels); err != nil {
			return progress{}, err
		}
		if left.Items = slices.DeleteFunc(left.Items, func(p v1alpha1.Proxy) bool { return p.DeletionTimestamp == nil }); len(left.Items) > 0 {
			return deleting(false, left.Items), nil
		}
	}
	o := d.objects[0]
	uid := o.GetUID()
	if err := c.Get(ctx, kube.ObjectKeyFromObject(o), o); err != nil || o.GetUID() != uid {
		return progress{done: true}, kube.IgnoreNotFound(err)
	}
	if p, ok := o.(*v1alpha1.Proxy); ok {
		return deleting(false, []v1alpha1.Proxy{*p}), nil
	}
	return progress{text: "waiting for the operator"}, nil
}

// deleteSecrets deletes the Secrets that epx generated for d, unless another pool or Proxy uses them.
func (d doomed) deleteSecrets(ctx context.Context, c kube.Client, namespace kube.InNamespace) error {
	if d.labels == nil {
		return nil
	}
	var secrets corev1.SecretList
	if err := c.List(ctx, &secrets, namespace, d.labels); apierrors.IsForbidden(err) || err == nil && len(secrets.Items) == 0 {
		return nil
	} else if err != nil {
		return err
	}
	var proxies v1alpha1.ProxyList
	var pools v1alpha1.ProxyPoolList
	if err := errors.Join(c.List(ctx, &proxies, namespace), c.List(ctx, &pools, namespace)); err != nil {
		return err
	}
	used := map[string]bool{}
	use := func(auth *v1alpha1.Auth, tls *v1alpha1.ProxyTLS) {
		if tls != nil {
			used[tls.SecretRef.Name] = true
		}
		if auth != nil {
			used[auth.SecretRef.Name] = true
		}
	}
	for _, p := range proxies.Items {
		use(p.Spec.Auth, p.Spec.TLS)
	}
	for _, p := range pools.Items {
		use(p.Spec.Template.Spec.Auth, p.Spec.Template.Spec.TLS)
	}
	for _, s := range secrets.Items {
		if !used[s.Name] && s.Labels[v1alpha1.LabelProxyAuth] == v1alpha1.LabelValueTrue {
			if err := c.Delete(ctx, &s); kube.IgnoreNotFound(err) != nil {
				return err
			}
		}
	}
	return nil
}
