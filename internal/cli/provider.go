package cli

import (
	"context"
	"errors"
	"os"

	"github.com/spf13/cobra"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/createprovider"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

func (a *app) createProviderCommand() *cobra.Command {
	return createprovider.Command(createprovider.Env{
		Host: a.providersHost, Kube: a.kubeIfRunning, Getenv: os.Getenv, Print: a.print, Self: a.self,
		Printable: func(text string) string { return printable(text, "") },
	})
}

var errClusterProviders = usagef(`this command changes the providers file of epx up, and a cluster has its own
In a cluster, store the credentials in a Secret, and add the provider to the chart value providers.entries or to your
kustomize overlay's providers.yaml. docs/providers/ has the steps for each cloud. For epx up, pass --data-dir and no cluster.`)

// providersHost pins epx to its data directory, which need not exist yet, unless the command line means a cluster.
func (a *app) providersHost() (createprovider.Host, error) {
	if a.kubeconfig+a.context != "" || a.dataDir == "" && a.plugin {
		return nil, errClusterProviders
	}
	dir, err := a.dir()
	if err != nil {
		return nil, err
	}
	up, _ := dir.Running()
	// EGRESS_API outlives the epx up whose epx env has set it.
	otherAPI := a.apiURL != "" && (up == nil && !dir.Used() || up != nil && up.API != a.apiURL)
	if a.dataDir == "" && otherAPI {
		return nil, errClusterProviders
	}
	a.useOnly(dir)
	return dir, nil
}

func (a *app) kubeIfRunning(ctx context.Context) (kube.Client, error) {
	c, _, err := a.kube(ctx)
	if errors.Is(err, standalone.ErrNotRunning) {
		return nil, nil
	}
	return c, err
}
