package provider

import (
	"context"
	"errors"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

var errClusterProviders = exit.Usagef(`this command changes the providers file of epx up, and a cluster has its own
In a cluster, store the credentials in a Secret, and add the provider to the chart value providers.entries or to your
kustomize overlay's providers.yaml. docs/providers/ has the steps for each cloud. For epx up, pass --data-dir and no cluster.`)

// providersHost returns the data directory whose providers file is meant.
func providersHost(in *factory.Installation) (standalone.Dir, error) {
	dir, err := in.HostDir(errClusterProviders)
	if err == nil && dir.Command() == standalone.ServeCommand {
		return "", exit.Usagef("%s belongs to epx serve, which has no providers; they need epx up, with another --data-dir", dir)
	}
	return dir, err
}

// kubeIfRunning returns no client and no error if epx up is not running.
func kubeIfRunning(ctx context.Context, in *factory.Installation) (kube.Client, error) {
	c, _, err := in.Kube(ctx)
	if errors.Is(err, standalone.ErrNotRunning) {
		return nil, nil
	}
	return c, err
}
