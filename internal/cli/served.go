package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/apiobjects"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// noKubernetesError says that the installation which a command is meant for has no Kubernetes API within reach.
type noKubernetesError struct{ error }

func (e noKubernetesError) Unwrap() error { return e.error }

// servedError is the error of a command that needs Kubernetes, but is meant for epx serve.
func servedError(up *standalone.Running) error {
	remedy := "put the object into a file, and pass that to epx serve with -f"
	if len(up.Files) > 0 {
		remedy = "edit " + strings.Join(up.Files, " or ")
	}
	return noKubernetesError{usagef("this command needs Kubernetes, which epx serve does not run.\n"+
		"To change a Site, a Budget or a vendor, %s. With --dry-run, epx create prints the object.\n"+
		"To change the proxies, edit the list that you gave to --proxies. epx get proxies shows them and the vendors.\n"+
		"Pools and providers need epx up.", remedy)}
}

// listFromAPI is listVisible without Kubernetes. It returns why if the HTTP API does not have that kind.
func (a *app) listFromAPI(ctx context.Context, into kube.ObjectList, why error) error {
	var read func(*client.Client) error
	switch list := into.(type) {
	case *v1alpha1.SiteList:
		read = func(c *client.Client) (err error) {
			list.Items, err = apiobjects.Sites(ctx, c, a.namespace)
			return err
		}
	case *v1alpha1.BudgetList:
		read = func(c *client.Client) (err error) {
			list.Items, err = apiobjects.Budgets(ctx, c, a.namespace)
			return err
		}
	default:
		return why
	}
	c, err := a.api(ctx)
	if err != nil {
		return err
	}
	if err = read(c.Client); errors.Is(err, client.ErrNotFound) { // the operator is too old
		return why
	}
	return err
}

// listOf is listVisible for the installation of c, whatever cluster the user's kubeconfig names.
func (a *app) listOf(ctx context.Context, c *api, into kube.ObjectList) error {
	if c.hasKube {
		return a.listVisible(ctx, into)
	}
	return a.listFromAPI(ctx, into, fmt.Errorf("the operator at %s is too old to list these objects", c.where))
}
