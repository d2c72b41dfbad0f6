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

func (a *app) providersHost() (createprovider.Host, error) {
	dir, err := pinDir(a, errClusterProviders)
	if err == nil && dir.Command() == standalone.ServeCommand {
		return nil, usagef("%s belongs to epx serve, which has no providers; they need epx up, with another --data-dir", dir)
	}
	return dir, err
}

// pinDir pins epx to its data directory, which need not exist yet, unless the command line means a cluster. It then returns inCluster.
func pinDir(a *app, inCluster error) (standalone.Dir, error) {
	if a.kubeconfig+a.context != "" || a.dataDir == "" && a.plugin {
		return "", inCluster
	}
	dir, err := a.dir()
	if err != nil {
		return "", err
	}
	up, _ := dir.Running()
	// EGRESS_API outlives the epx up whose epx env has set it.
	otherAPI := a.apiURL != "" && (up == nil && !dir.Used() || up != nil && up.API != a.apiURL)
	if a.dataDir == "" && otherAPI {
		return "", inCluster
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
