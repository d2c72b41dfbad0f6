package route

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cluster"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/principals"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Gateway is how a client uses the gateway.
type Gateway struct {
	API    *factory.API
	Access client.Access
	// URL is for clients on this machine, and Public is the one that the API names. Both have the
	// credentials.
	URL, Public *url.URL
}

// EnvRun has the ID of the run whose command has started this process, so that the requests through
// its epx forward or epx url count too.
const EnvRun = "EGRESS_RUN"

// IsInRun reports whether the command of a run with a summary has started this process.
func IsInRun() bool { return os.Getenv(EnvRun) != "" }

var errNoGateway = exit.Unreachablef("the operator serves no gateway; it needs GATEWAY_TOKEN and an API token, which the chart's gateway.enabled provides")

// Find returns the gateway of an installation, with the flags in its user name.
func Find(ctx context.Context, in *factory.Installation, r *Flags) (*Gateway, error) {
	parameters, err := r.Parameters(in.Namespace())
	if err != nil {
		return nil, err
	}

	if id := cmp.Or(r.Run, os.Getenv(EnvRun)); id != "" {
		if !gatewayapi.ValidSession(id) {
			return nil, exit.Usagef("%s is not the ID that epx run has set; unset it", EnvRun)
		}
		parameters = append(parameters, runapi.MemberWord+id)
	}

	c, err := apiAs(ctx, in, r.As)
	if err != nil {
		return nil, err
	}

	g, err := GatewayOf(ctx, c, parameters)
	if err == nil && r.Inspected() && g.Access.CACertificate == "" {
		return nil, errNoCA
	}
	return g, err
}

// GatewayOf returns the gateway of an API, with the parameters in its user name.
func GatewayOf(ctx context.Context, c *factory.API, parameters []string) (*Gateway, error) {
	access, err := c.Access(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return nil, errNoGateway
	} else if err != nil {
		return nil, err
	}

	u, err := access.ProxyURL(parameters...)
	if err != nil {
		return nil, exit.Unreachablef("the operator does not know the gateway's address; start it with --gateway-url")
	}

	g := &Gateway{API: c, Access: access, URL: u, Public: u}
	if c.LocalGateway != "" {
		if g.URL, err = url.Parse(c.LocalGateway); err != nil {
			return nil, err
		}
		g.URL.User = u.User
	}
	return g, nil
}

// InCluster reports whether the gateway's name resolves only inside the cluster, and this program
// is outside of it.
func (g *Gateway) InCluster() bool {
	_, _, ok := cluster.ServiceOf(g.URL.Hostname())
	return ok && g.API.Forwarded != nil
}

// Dialer returns the way from this host to the gateway. A port-forward that it needs ends with the
// factory.
func (g *Gateway) Dialer(ctx context.Context) (through.DialFunc, error) {
	if g.InCluster() {
		name, namespace, _ := cluster.ServiceOf(g.URL.Hostname())
		tunnel, err := g.API.Forwarded.Gateway(ctx, name, namespace)
		if err != nil {
			return nil, err
		}
		return tunnel.Dial, nil
	}

	return func(ctx context.Context) (net.Conn, error) { return g.API.Dial(ctx, g.URL) }, nil
}

// apiAs connects to the API as a principal of this host, or as usual if name is empty.
func apiAs(ctx context.Context, in *factory.Installation, name string) (*factory.API, error) {
	if name == "" {
		return in.API(ctx)
	}

	stored, err := principals.Open(in.AsAdministrator())
	if err != nil {
		return nil, err
	}

	token, err := stored.Token(name)
	if err != nil {
		return nil, err
	}

	c, err := in.Pin(stored.Dir).API(ctx)
	if err != nil {
		return nil, err
	}
	return c.WithToken(token)
}
