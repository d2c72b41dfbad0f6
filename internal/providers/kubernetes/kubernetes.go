package kubernetes

import (
	"context"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/client/config"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// visibility is how long a create request may still take effect after the call has ended. etcd abandons
// a write after 5 s plus two election timeouts of 1 s each, even if the caller has given up earlier.
const visibility = 10 * time.Second

var instanceName = regexp.MustCompile(`^proxy-[a-z2-7]{16}$`)

// Provider runs Pods with Squid. It is safe for concurrent use, also by several operator processes.
type Provider struct {
	name   string
	config Config
	api    *api
	owner  provider.Owner
	window provider.Window
	// squid holds the Squid settings that all Pods share. The port and authentication are added for
	// each request.
	squid squidSettings
	// pageSize is the number of objects per page of a list, which limits how many are in memory at once.
	pageSize int64
	// hashCost is the bcrypt cost of password hashes.
	hashCost int
}

var (
	_ provider.Provider             = (*Provider)(nil)
	_ provider.CredentialUpdater    = (*Provider)(nil)
	_ provider.CredentialOverlapper = (*Provider)(nil)
	_ provider.Watcher              = (*Provider)(nil)
	_ provider.Checker              = (*Provider)(nil)
	_ io.Closer                     = (*Provider)(nil)
)

// New returns a Kubernetes provider for the configuration in opts. It does not connect to the API
// server.
func New(_ context.Context, opts provider.Options) (provider.Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}

	cluster, err := clusterConfig(c.Kubeconfig)
	if err != nil {
		return nil, opts.Block.Errorf("kubeconfig", "%v", err)
	}
	return newProvider(opts, c, cluster)
}

func newProvider(opts provider.Options, c Config, cluster *rest.Config) (*Provider, error) {
	for _, value := range []string{opts.Owner.Installation, opts.Owner.Cluster} {
		if len(validation.IsValidLabelValue(value)) > 0 {
			return nil, opts.Block.Errorf("", "installation or cluster ID %q is not a valid label value", value)
		}
	}

	a, err := newAPI(cluster, c.Kubeconfig)
	if err != nil {
		return nil, opts.Block.Errorf("kubeconfig", "%v", err)
	}

	w := opts.Window
	w.Visibility = visibility
	return &Provider{
		name: opts.Name, config: c, api: a, owner: opts.Owner, window: w, pageSize: pageSize, hashCost: hashCost,
		squid: squidSettings{
			clients: clientSpans(c.AllowClients),
			refused: refusedDestinations(clusterNetworks(c.ClusterCIDRs), c.AllowDestinations),
		},
	}, nil
}

// clusterConfig loads the kubeconfig at path or, if path is empty, the client configuration for the
// operator's own cluster.
func clusterConfig(path string) (*rest.Config, error) {
	if path != "" {
		return clientcmd.BuildConfigFromFlags("", path)
	}
	return ctrlconfig.GetConfig()
}

// Close closes idle connections to the API server. The Pods keep running.
func (p *Provider) Close() error {
	p.api.close()
	return nil
}

// Plan checks req and returns <namespace>/<name>.
func (p *Provider) Plan(ctx context.Context, req provider.CreateRequest) (string, error) {
	const op = "plan"
	if err := ctx.Err(); err != nil {
		return "", p.fail(op, "", err)
	}
	if err := p.check(op, "", req); err != nil {
		return "", err
	}
	return p.planned(req).String(), nil
}

// place is the namespace and name that an instance's Pod and Secret share.
type place struct{ namespace, name string }

func (l place) String() string { return l.namespace + "/" + l.name }

func (p *Provider) planned(req provider.CreateRequest) place {
	if p.config.Namespace != "" {
		return place{p.config.Namespace, req.Name}
	}
	return place{req.Namespace, req.Name}
}

// inScope reports whether the provider's configuration allows Pods in the namespace.
func (p *Provider) inScope(namespace string) bool {
	if p.config.Namespace != "" {
		return namespace == p.config.Namespace
	}
	return len(p.config.Namespaces) == 0 || slices.Contains(p.config.Namespaces, namespace)
}

// placeOf parses an instance ID. For a malformed ID or a namespace that is not configured, it
// returns ErrPermanent with reason ScopeMismatch.
func (p *Provider) placeOf(op, id string) (place, error) {
	mismatch := func(format string, args ...any) (place, error) {
		return place{}, provider.Wrap(provider.ErrPermanent, op, p.name, id, fmt.Errorf(format, args...)).
			WithReason(provider.ReasonScopeMismatch)
	}

	namespace, name, _ := strings.Cut(id, "/")
	switch {
	case len(validation.IsDNS1123Label(namespace)) > 0 || !instanceName.MatchString(name):
		return mismatch("the ID does not identify a Pod of this operator")
	case !p.inScope(namespace):
		return mismatch("namespace %q is not configured for this provider", namespace)
	}
	return place{namespace, name}, nil
}

// bound returns a context that ends after the provider's call timeout.
func (p *Provider) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, p.window.CallTimeout)
}
