package factory

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cluster"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// API is a connection to the operator's API.
type API struct {
	*client.Client
	// Where describes it for the user.
	Where string
	// Endpoints are the URLs to which this program sends tokens.
	Endpoints []string
	// DemoSite is the URL of the site of epx up --demo.
	DemoSite string
	// Forwarded is set if the API is reached by port-forward.
	Forwarded *cluster.Operator
	// HasKube says that the Kubernetes API which this program would use belongs to this operator.
	HasKube bool
	// TamperProof says that nobody on the network can alter the API's responses.
	TamperProof bool
	// tls verifies the API and its gateway. It is nil for the usual verification.
	tls *tls.Config
	// LocalGateway is the URL of the gateway on this host, if the API names one for other machines.
	LocalGateway string

	installation *Installation
}

// API connects to the operator's API, and keeps the connection for later calls. It fails at once if
// nothing listens there, where the client would retry for ten seconds.
func (in *Installation) API(ctx context.Context) (*API, error) {
	in.mu.Lock()
	defer in.mu.Unlock()

	if in.api == nil {
		c, err := in.connect(ctx)
		if err != nil {
			return nil, err
		}
		c.installation = in
		in.api = c
	}
	return in.api, nil
}

func givenToken() string { return strings.TrimSpace(os.Getenv("DISCOVERY_TOKEN")) }

func (in *Installation) connect(ctx context.Context) (*API, error) {
	if in.run != nil {
		return connectToRun(in.run)
	}

	o := client.Options{BaseURL: in.flags.apiURL, Token: givenToken()}
	dir, up, err := in.local()
	if err != nil && in.flags.apiURL == "" {
		return nil, err
	}

	found := &API{Where: in.flags.apiURL, HasKube: in.flags.namesCluster()}
	switch {
	case in.usesAPIOf(up):
		found = &API{
			Where:       fmt.Sprintf("%s (%s in %s)", up.API, dir.Command(), dir),
			HasKube:     !up.Serves() && in.checkAdministrator() == nil,
			TamperProof: true,
			DemoSite:    up.Site,
		}
		if up.Public != nil {
			found.LocalGateway = up.Gateway
		}
		if o.BaseURL = up.API; o.Token == "" || in.pinned != "" {
			o.Token = up.Token
		}
	case in.flags.apiURL == "":
		if found, err = in.forward(ctx, &o); err != nil {
			return nil, err
		}
	default:
		if err := found.usePin(&o); err != nil {
			return nil, err
		}
	}

	if found.Client, err = client.New(o); err != nil {
		return nil, exit.Usagef("%s",
			strings.NewReplacer("client: ", "", "BaseURL", "--api or EGRESS_API",
				"Token", "DISCOVERY_TOKEN").Replace(err.Error()))
	}

	if found.Forwarded == nil {
		found.Endpoints = []string{o.BaseURL}
		u, _ := url.Parse(o.BaseURL) // New has checked it.
		found.TamperProof = found.TamperProof || TamperProof(u)
		if err := found.checkReachable(ctx, u); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// forward completes o with a port-forward to the cluster's operator, and with that operator's token
// unless o has one.
func (in *Installation) forward(ctx context.Context, o *client.Options) (*API, error) {
	config, _, err := in.KubeConfig()
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, KubeTimeout)
	defer cancel()

	operator, err := cluster.FindOperator(ctx, config, in.flags.operatorNamespace)
	if err == nil {
		var conn net.Conn
		if conn, err = operator.Dial(ctx); err == nil {
			_ = conn.Close()
		}
	}

	if err != nil {
		return nil, exit.Unreachablef("in the cluster at %s: %w\nPass --operator-namespace or --api, or run epx up to work without a cluster.",
			config.Host, err)
	}

	if o.Token == "" {
		if o.Token, err = operator.Token(ctx); err != nil {
			operator.Close()
			return nil, err
		}
	}

	if o.BaseURL = "http://operator"; operator.TLS {
		o.BaseURL = "https://operator"
	}
	o.HTTPClient = &http.Client{Transport: &http.Transport{
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return operator.Dial(ctx) },
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, //nolint:gosec // the port-forward has already authenticated the Pod
	}}

	where := fmt.Sprintf("a port-forward to the namespace %s at %s", in.flags.operatorNamespace, config.Host)
	return &API{
		Where:       where,
		Endpoints:   []string{config.Host},
		Forwarded:   operator,
		HasKube:     true,
		TamperProof: true,
	}, nil
}

// Advice says how the user changes the Sites and Budgets of this operator.
func (c *API) Advice() diagnosis.Installation {
	in := c.installation
	advice := diagnosis.Installation{Kind: diagnosis.Remote}
	if c.HasKube {
		advice.Kind = diagnosis.Kubernetes
	} else if in.run != nil {
		advice.Kind = diagnosis.Run
	} else if dir, up := in.Host(); up != nil {
		advice = dir.Advice()
	}
	advice.Program = in.Self()
	return advice
}

// WithToken returns a connection as another principal. It is only for the API of a pinned installation.
func (c *API) WithToken(token string) (_ *API, err error) {
	other := *c
	other.Client, err = client.New(client.Options{BaseURL: c.Endpoints[0], Token: token})
	return &other, err
}
