package factory

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
)

// KubeTimeout bounds a request to the Kubernetes API.
const KubeTimeout = time.Minute

// ErrNoCluster says that the user has given the URL of an API, but has not named the cluster in
// which it runs.
var ErrNoCluster = errors.New("the operator's cluster is unknown; pass --context or --kubeconfig")

// noKubernetesError says that the installation which a command is meant for has no Kubernetes API
// within reach.
type noKubernetesError struct{ error }

func (e noKubernetesError) Unwrap() error { return e.error }

// Kube connects to the Kubernetes API, and returns the namespace for changes.
func (in *Installation) Kube(context.Context) (kube.Client, string, error) {
	if in.fakeKube != nil {
		return in.fakeKube, in.HomeNamespace(), nil
	}

	config, namespace, err := in.KubeConfig()
	if err != nil {
		return nil, "", err
	}

	config.Timeout = KubeTimeout
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return nil, "", err
	}
	c, err := kube.New(config, kube.Options{Scheme: scheme})
	return c, namespace, err
}

// KubeConfig returns the way to the Kubernetes API, and the namespace for changes.
func (in *Installation) KubeConfig() (*rest.Config, string, error) {
	if in.run != nil {
		return nil, "", errRunHasNoKube
	}

	dir, up, err := in.Local()
	if err != nil {
		return nil, "", err
	}
	if up != nil && up.Serves() {
		return nil, "", servedError(up)
	}

	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	if rules.ExplicitPath = in.flags.kubeconfig; up != nil {
		rules.ExplicitPath = dir.Kubeconfig()
	}

	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules,
		&clientcmd.ConfigOverrides{CurrentContext: in.flags.context})
	config, err := loader.ClientConfig()
	switch {
	case clientcmd.IsEmptyConfig(err):
		return nil, "", in.noKubeconfig()
	case err != nil:
		return nil, "", exit.Unreachablef("reading the kubeconfig: %w", err)
	}

	config.QPS, config.UserAgent = -1, "epx"
	namespace, _, err := loader.Namespace()
	return config, cmp.Or(in.flags.namespace, namespace), err
}

// noKubeconfig is the error for a missing kubeconfig.
func (in *Installation) noKubeconfig() error {
	switch {
	case strings.HasPrefix(in.flags.apiURL, "https://"): // A host serves other machines only with TLS.
		return noKubernetesError{
			exit.Unreachablef("a token does not allow this command; ask the gateway's administrator to run it"),
		}
	case in.flags.apiURL != "":
		return noKubernetesError{exit.Unreachablef("this command needs the Kubernetes API, and there is no kubeconfig; set KUBECONFIG to use a cluster, " +
			"or run the command on the host of epx up or epx serve. For the all-in-one image, use docker exec -i epx epx")}
	case in.program.ClientOnly:
		return exit.Unreachablef("found no installation; set EGRESS_API and DISCOVERY_TOKEN, or set KUBECONFIG to use a cluster.\n%w",
			ErrClientOnly)
	}
	return exit.Unreachablef("found neither a running epx up nor a kubeconfig; run epx serve or epx up, or set KUBECONFIG to use a cluster")
}

// servedError is the error of a command that needs Kubernetes, but is meant for epx serve.
func servedError(up *standalone.Running) error {
	remedy := "put it into a file, and add that to the existing flags of epx serve with -f"
	if len(up.Files) > 0 {
		remedy = "edit " + strings.Join(up.Files, " or ")
	}
	return noKubernetesError{exit.Usagef("this command needs Kubernetes, which epx serve does not run.\n"+
		"To change a vendor, %s. With --dry-run, epx create vendor prints its objects.\n"+
		"To change the proxies, edit the list that you gave to --proxies. epx get proxies shows them and the vendors.\n"+
		"Pools and providers need epx up.", remedy)}
}

// Kube is Installation.Kube, but only for the cluster of this operator. A kubeconfig's current
// context can be another cluster.
func (c *API) Kube(ctx context.Context) (kube.Client, string, error) {
	if c.HasKube {
		return c.installation.Kube(ctx)
	}
	if err := c.installation.checkAdministrator(); err != nil {
		return nil, "", err
	}
	if _, up, _ := c.installation.Local(); up != nil && up.Serves() {
		return nil, "", servedError(up)
	}
	return nil, "", noKubernetesError{ErrNoCluster}
}
