package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cluster"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/through"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// selection holds the flags that select proxies.
type selection struct {
	attributes attributes
	pool       string
}

func (s *selection) register(a *app, cmd *cobra.Command) {
	cmd.Flags().Var(&s.attributes, "attr", "use only proxies with this attribute; can be repeated")
	cmd.Flags().StringVar(&s.pool, "pool", "", "use only the proxies of the pool `NAME`")
	_ = cmd.RegisterFlagCompletionFunc("pool", a.complete(&v1alpha1.ProxyPoolList{}))
}

func (s *selection) selector() (map[string]string, error) {
	if s.pool != "" {
		if err := s.attributes.Set(v1alpha1.AttributePool + "=" + s.pool); err != nil {
			return nil, usagef("--pool: %w", err)
		}
	}
	return s.attributes, nil
}

// route holds the flags that become the gateway's user name.
type route struct {
	selection
	as                      string
	wait                    *string // nil without --wait
	session, target         string
	ttl                     time.Duration
	strict, inspect, mirror bool
}

func (r *route) inspected() bool { return r.inspect || r.mirror }

func (r *route) register(a *app, cmd *cobra.Command) {
	r.selection.register(a, cmd)
	f := cmd.Flags()
	f.BoolVar(&r.inspect, "inspect", false, "let the gateway read responses and retry blocked requests; the client must trust epx ca")
	f.BoolVar(&r.mirror, "mirror", false, "like --inspect, but show sites the client's own TLS handshake and HTTP/2")
	f.StringVar(&r.as, "as", "", "be the principal `NAME` of epx create token, and not the administrator")
	f.StringVar(&r.session, "session", "", "keep one exit for this `ID`")
	f.DurationVar(&r.ttl, "ttl", 0, "end the session after this long without use (default 10m)")
	f.BoolVar(&r.strict, "strict", false, "fail instead of moving the session to another exit")
	f.StringVar(&r.target, "target", "", "the `HOST` that the session is for (default: the first that it connects to)")
	f.Func("wait", "let a request wait this `DURATION` for an exit, up to 30s, or 5m with inspection (default 10s, or 170s with inspection)", func(text string) error {
		r.wait = &text
		return nil
	})
}

// parseWait returns the seconds of --wait. A plain number means seconds, as it does in the user name.
func parseWait(text string, inspected bool) (int64, error) {
	longest := 30 * time.Second
	if inspected {
		longest = 300 * time.Second
	}
	if _, err := strconv.Atoi(text); err == nil {
		text += "s"
	}
	wait, err := time.ParseDuration(text)
	if err != nil || wait < 0 || wait > longest || wait%time.Second != 0 {
		return 0, usagef("--wait must be whole seconds from 0s to 30s, or to 300s with --inspect or --mirror")
	}
	return int64(wait.Seconds()), nil
}

func (r *route) parameters(namespace string) ([]string, error) {
	selector, err := r.selector()
	if err != nil {
		return nil, err
	}
	var out []string
	if r.mirror {
		out = append(out, client.Mirror)
	} else if r.inspect {
		out = append(out, client.Inspect)
	}
	add := func(given bool, key string, value any) {
		if given {
			out = append(out, fmt.Sprintf("%s=%v", key, value))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(selector)) {
		add(true, gatewayapi.AttributeKey(key), selector[key])
	}
	switch {
	case r.session == "" && (r.ttl != 0 || r.strict || r.target != ""):
		return nil, usagef("--ttl, --strict and --target need --session")
	case r.session != "" && !gatewayapi.ValidSession(r.session):
		return nil, errSessionID
	case r.ttl != 0 && r.ttl < time.Second:
		return nil, usagef("--ttl must be at least 1s")
	}
	if r.target, err = canonicalTarget(r.target); err != nil {
		return nil, err
	}
	add(namespace != "", "namespace", namespace)
	add(r.session != "", "session", r.session)
	add(r.ttl != 0, "ttl", int64(r.ttl.Seconds()))
	add(r.strict, "strict", true)
	add(r.target != "", "target", r.target)
	if r.wait != nil {
		seconds, err := parseWait(*r.wait, r.inspected())
		if err != nil {
			return nil, err
		}
		add(true, "wait", seconds)
	}
	return out, nil
}

var errSessionID = usagef("--session must be 1 to 64 letters, digits and characters of ._~-")

// canonicalTarget also takes a URL, which is what people have at hand.
func canonicalTarget(target string) (string, error) {
	if target == "" {
		return "", nil
	}
	if u, err := url.Parse(target); err == nil && u.Host != "" {
		target = u.Hostname()
	}
	host, err := client.CanonicalTarget(target)
	if err != nil {
		return "", usagef("--target must be a host name, such as shop.example")
	}
	return host, nil
}

// gateway is how a client uses the gateway.
type gateway struct {
	api    *api
	access client.Access
	// url is for clients on this machine, and public is the one that the API names. Both have the credentials.
	url, public *url.URL
}

func (a *app) gateway(ctx context.Context, r *route) (*gateway, error) {
	parameters, err := r.parameters(a.namespace)
	if err != nil {
		return nil, err
	}
	c, err := apiAs(ctx, a, r.as)
	if err != nil {
		return nil, err
	}
	g, err := gatewayOf(ctx, c, parameters)
	if err == nil && r.inspected() && g.access.CACertificate == "" {
		return nil, errNoCA
	}
	return g, err
}

var errNoGateway = unreachablef("the operator serves no gateway; it needs GATEWAY_TOKEN and an API token, which the chart's gateway.enabled provides")

func gatewayOf(ctx context.Context, c *api, parameters []string) (*gateway, error) {
	access, err := c.Access(ctx)
	if errors.Is(err, client.ErrNotFound) {
		return nil, errNoGateway
	} else if err != nil {
		return nil, err
	}
	u, err := access.ProxyURL(parameters...)
	if err != nil {
		return nil, unreachablef("the operator does not know the gateway's address; start it with --gateway-url")
	}
	g := &gateway{api: c, access: access, url: u, public: u}
	if c.localGateway != "" {
		if g.url, err = url.Parse(c.localGateway); err != nil {
			return nil, err
		}
		g.url.User = u.User
	}
	return g, nil
}

// inCluster reports whether the gateway's name resolves only inside the cluster, and this program is outside of it.
func (g *gateway) inCluster() bool {
	_, _, ok := cluster.ServiceOf(g.url.Hostname())
	return ok && g.api.forwarded != nil
}

// dialer returns the way from this host to the gateway.
func (a *app) dialer(ctx context.Context, g *gateway) (through.DialFunc, error) {
	if g.inCluster() {
		name, namespace, _ := cluster.ServiceOf(g.url.Hostname())
		tunnel, err := g.api.forwarded.Gateway(ctx, name, namespace)
		if err != nil {
			return nil, err
		}
		a.closers = append(a.closers, tunnel.Close)
		return tunnel.Dial, nil
	}
	remote := *g.url // epx run goes on to replace g.url with that of its local port.
	return func(ctx context.Context) (net.Conn, error) { return g.api.dial(ctx, &remote) }, nil
}
