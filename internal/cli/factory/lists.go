package factory

import (
	"context"
	"errors"
	"iter"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Objects reads the objects of an installation from Kubernetes, or else from the HTTP API, which
// has only Sites and Budgets.
type Objects struct {
	installation *Installation
	connect      func(context.Context) (kube.Client, string, error)
}

// Objects returns the objects of the cluster that Kube connects to.
func (in *Installation) Objects() Objects { return Objects{in, in.Kube} }

// Objects returns the objects of this operator, whatever cluster the user's kubeconfig names.
func (c *API) Objects() Objects { return Objects{c.installation, c.Kube} }

// HowToAdd returns a sentence that says how to add an object with epx create KIND.
func (o Objects) HowToAdd(ctx context.Context, kind string) string {
	_, _, err := o.connect(ctx)
	_, up, _ := o.installation.Local() // An error leaves up nil.
	switch hasKube := !errors.As(err, &noKubernetesError{}); {
	case !hasKube && up == nil:
		return "The gateway's administrator can add one with epx create " + kind + "."
	case !hasKube && kind == "vendor":
		return "Print one with epx create vendor --dry-run, and add its file to the existing flags of epx serve with -f."
	}
	return "Add one with epx create " + kind + "."
}

// List lists in all namespaces unless --namespace is set, or in the context's namespace if the user
// may not. The HTTP API ignores options.
func (o Objects) List(ctx context.Context, into kube.ObjectList, options ...kube.ListOption) error {
	c, home, err := o.connect(ctx)
	if errors.As(err, &noKubernetesError{}) {
		return o.listFromAPI(ctx, into, err)
	} else if err != nil {
		return err
	}

	namespace := o.installation.Namespace()
	err = c.List(ctx, into, append(options, kube.InNamespace(namespace))...)
	if apierrors.IsForbidden(err) && namespace == "" {
		return c.List(ctx, into, append(options, kube.InNamespace(home))...)
	}
	return err
}

// listFromAPI returns why if the HTTP API does not have that kind.
func (o Objects) listFromAPI(ctx context.Context, into kube.ObjectList, why error) error {
	var read func(*client.Client) error
	switch list := into.(type) {
	case *v1alpha1.SiteList:
		read = func(c *client.Client) (err error) {
			list.Items, err = apiobjects.Sites(ctx, c, o.installation.Namespace())
			return err
		}
	case *v1alpha1.BudgetList:
		read = func(c *client.Client) (err error) {
			list.Items, err = apiobjects.Budgets(ctx, c, o.installation.Namespace())
			return err
		}
	default:
		return why
	}

	c, err := o.installation.API(ctx)
	if err != nil {
		return err
	}
	return read(c.Client)
}

// CooldownsFor lists the cooldowns that keep the gateway from connecting to host, or all without
// one. The API's own filter leaves out the cooldowns of parent domains.
func (c *API) CooldownsFor(ctx context.Context, host string) ([]client.Cooldown, error) {
	namespace := c.installation.Namespace()
	all, err := Collect(c.Cooldowns(ctx, client.CooldownOptions{}))
	return slices.DeleteFunc(all, func(cd client.Cooldown) bool {
		applies := host == "" || cd.Target == "" || strings.HasSuffix("."+host, "."+cd.Target)
		return !applies || namespace != "" && cd.Namespace != namespace
	}), err
}

// Collect reads a paged list. The result is not nil, so that an empty list is [] in JSON.
func Collect[T any](list iter.Seq2[T, error]) ([]T, error) {
	items := []T{}
	for item, err := range list {
		if err != nil {
			return nil, err
		}
		items = append(items, item)
	}
	return items, nil
}
