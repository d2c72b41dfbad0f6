package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cluster"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/publictls"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	dialTimeout = 10 * time.Second
	kubeTimeout = time.Minute
)

// app holds the global flags, and finds the operator's API and the Kubernetes API from them.
type app struct {
	dataDir, apiURL, kubeconfig, context string
	namespace, operatorNamespace, output string

	// name and args are the command line.
	name string
	args []string
	// pinned is the data directory of a command that works only with epx up.
	pinned standalone.Dir
	// own is the API inside this process, or nil. trustDir then gets the files of its CA.
	own      *api
	trustDir string
	// home caches the namespace in which a name needs no prefix.
	home string
	// plugin says that kubectl runs this program, so the user means kubectl's cluster.
	plugin bool
	// clientOnly says that epx up does not run on this system.
	clientOnly bool
	// contained says that this is the epx up of the all-in-one image.
	contained bool
	// started says that the command line was accepted.
	started bool
	notes   io.Writer
	closers []func()
}

func (a *app) checkFlags(cmd *cobra.Command) error {
	formats := []string{"json", "yaml"}
	if cmd.Annotations[printsCSV] != "" {
		formats = append(formats, printsCSV)
	}
	if a.output != "" && !slices.Contains(formats, a.output) {
		return usagef("--output must be %s", either(formats))
	}
	if a.namespace != "" && len(validation.IsDNS1123Label(a.namespace)) > 0 {
		return usagef("--namespace must be 1 to 63 lowercase letters, digits and hyphens")
	}
	a.dataDir = cmp.Or(a.dataDir, os.Getenv("EPX_DATA_DIR"))
	if _, err := a.dir(); a.clientOnly && a.dataDir != "" && err != nil && cmd.Name() != serveCommandName {
		// A command that was meant for epx up must not change a cluster instead.
		return usagef("--data-dir and EPX_DATA_DIR apply only to epx up and epx serve.\n%w", errClientOnly)
	}
	a.apiURL = strings.TrimRight(cmp.Or(a.apiURL, os.Getenv("EGRESS_API")), "/")
	return nil
}

func (a *app) close() {
	for _, c := range a.closers {
		c()
	}
}

// dir is dataDirectory, unless that could only be for an epx up which does not run on this system.
func (a *app) dir() (standalone.Dir, error) {
	dir, err := a.dataDirectory()
	if a.clientOnly && (err != nil || dir.Command() != standalone.ServeCommand) {
		return "", errClientOnly
	}
	return dir, err
}

func (a *app) dataDirectory() (standalone.Dir, error) {
	if a.dataDir == "" {
		return standalone.DefaultDir()
	}
	path, err := filepath.Abs(a.dataDir)
	return standalone.Dir(path), err
}

// local returns the running epx up or epx serve that commands are meant for, or nil if they are meant for a cluster.
func (a *app) local() (standalone.Dir, *standalone.Running, error) {
	if a.pinned != "" {
		up, err := a.pinned.Running()
		return a.pinned, up, err
	}
	dir, err := a.dir()
	if err != nil || a.kubeconfig+a.context != "" || a.plugin && a.dataDir == "" {
		return "", nil, nil //nolint:nilerr // without a home directory or Linux, there is no epx up to find
	}
	up, err := dir.Running()
	switch {
	case err == nil && (a.apiURL == "" || a.apiURL == up.API || a.dataDir != ""):
		return dir, up, nil
	case a.dataDir != "":
		return "", nil, err
	case a.apiURL != "" || err == nil || errors.Is(err, fs.ErrPermission):
		return "", nil, nil
	case errors.Is(err, standalone.ErrNotRunning) && !dir.Used():
		return "", nil, nil
	}
	// A command that was meant for a stopped epx up must not change a cluster instead.
	return "", nil, unreachablef("%w; start it with %s, or choose a cluster with --context", err, dir.Command())
}

// kubeConfig returns the way to the Kubernetes API, and the namespace for changes.
func (a *app) kubeConfig() (*rest.Config, string, error) {
	dir, up, err := a.local()
	if err != nil {
		return nil, "", err
	}
	if up != nil && up.Serves() {
		return nil, "", servedError(up)
	}
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	if rules.ExplicitPath = a.kubeconfig; up != nil {
		rules.ExplicitPath = dir.Kubeconfig()
	}
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: a.context})
	config, err := loader.ClientConfig()
	switch {
	case clientcmd.IsEmptyConfig(err):
		return nil, "", a.noKubeconfig()
	case err != nil:
		return nil, "", unreachablef("reading the kubeconfig: %w", err)
	}
	config.QPS, config.UserAgent = -1, "epx"
	namespace, _, err := loader.Namespace()
	return config, cmp.Or(a.namespace, namespace), err
}

// noKubeconfig is the error for a missing kubeconfig.
func (a *app) noKubeconfig() error {
	switch {
	case a.apiURL != "":
		return noKubernetesError{unreachablef("this command needs the Kubernetes API, and there is no kubeconfig; set KUBECONFIG to use a cluster, " +
			"or run the command where epx up runs. For the all-in-one image, use docker exec -i epx epx")}
	case a.clientOnly:
		return unreachablef("found no installation; set EGRESS_API and DISCOVERY_TOKEN, or set KUBECONFIG to use a cluster.\n%w", errClientOnly)
	}
	return unreachablef("found neither a running epx up nor a kubeconfig; run epx serve or epx up, or set KUBECONFIG to use a cluster")
}

// kube connects to the Kubernetes API, and returns the namespace for changes.
func (a *app) kube(context.Context) (kube.Client, string, error) {
	config, namespace, err := a.kubeConfig()
	if err != nil {
		return nil, "", err
	}
	config.Timeout = kubeTimeout
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return nil, "", err
	}
	c, err := kube.New(config, kube.Options{Scheme: scheme})
	return c, namespace, err
}

// api is a connection to the operator's API.
type api struct {
	*client.Client
	// where describes it for the user.
	where string
	// endpoints are the URLs to which this program sends tokens.
	endpoints []string
	// demoSite is the URL of the site of epx up --demo.
	demoSite string
	// forwarded is set if the API is reached by port-forward.
	forwarded *cluster.Operator
	// hasKube says that the Kubernetes API which this program would use belongs to this operator.
	hasKube bool
	// tamperProof says that nobody on the network can alter the API's responses.
	tamperProof bool
	// tls verifies the API and its gateway. It is nil for the usual verification.
	tls *tls.Config
	// localGateway is the URL of the gateway on this host, if the API names one for other machines.
	localGateway string
}

// api connects to the operator's API. It fails at once if nothing listens there, where the client would retry for ten seconds.
func (a *app) api(ctx context.Context) (*api, error) {
	if a.own != nil {
		return a.own, nil
	}
	o := client.Options{BaseURL: a.apiURL, Token: strings.TrimSpace(os.Getenv("DISCOVERY_TOKEN"))}
	dir, up, err := a.local()
	if err != nil && a.apiURL == "" {
		return nil, err
	}
	found := &api{where: a.apiURL, hasKube: a.kubeconfig+a.context != ""}
	switch {
	case up != nil && (a.apiURL == "" || a.apiURL == up.API):
		found = &api{where: fmt.Sprintf("%s (%s in %s)", up.API, dir.Command(), dir), hasKube: !up.Serves(), tamperProof: true, demoSite: up.Site}
		if up.Public != nil {
			found.localGateway = up.Gateway
		}
		if o.BaseURL = up.API; o.Token == "" || a.pinned != "" {
			o.Token = up.Token
		}
	case a.apiURL == "":
		if found, err = a.forward(ctx, &o); err != nil {
			return nil, err
		}
	default:
		if err := found.usePin(&o); err != nil {
			return nil, err
		}
	}
	if found.Client, err = client.New(o); err != nil {
		return nil, usagef("%s", strings.NewReplacer("client: ", "", "BaseURL", "--api or EGRESS_API", "Token", "DISCOVERY_TOKEN").Replace(err.Error()))
	}
	if found.forwarded == nil {
		found.endpoints = []string{o.BaseURL}
		u, _ := url.Parse(o.BaseURL) // New has checked it.
		found.tamperProof = found.tamperProof || tamperProof(u)
		if err := found.checkReachable(ctx, u); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// usePin makes c and o trust exactly the key that the environment names, if it names one.
func (c *api) usePin(o *client.Options) (err error) {
	pin := strings.TrimSpace(os.Getenv(envPin))
	if pin == "" {
		return nil
	}
	if c.tls, err = publictls.ClientConfig(pin); err != nil {
		return usagef("%s %w", envPin, err)
	}
	o.HTTPClient = &http.Client{Transport: &http.Transport{TLSClientConfig: c.tls, TLSHandshakeTimeout: dialTimeout}}
	return nil
}

func (c *api) checkReachable(ctx context.Context, u *url.URL) error {
	conn, err := c.dial(ctx, u)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	switch {
	case untrusted, errors.Is(err, publictls.ErrOtherKey):
		return unreachablef("the API at %s is not trusted: %w; for epx up or epx serve, set %s as epx env --as NAME prints it there", c.where, err, envPin)
	case err != nil:
		return unreachablef("the API at %s is not reachable: %w", c.where, err)
	}
	_ = conn.Close()
	return nil
}

// dial connects to the API or its gateway, with TLS if the URL says so.
func (c *api) dial(ctx context.Context, u *url.URL) (net.Conn, error) {
	if u.Scheme != "https" {
		return dialURL(ctx, u)
	}
	return (&tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: c.tls}).DialContext(ctx, "tcp", addressOf(u))
}

// forward completes o with a port-forward to the cluster's operator, and with that operator's token unless o has one.
func (a *app) forward(ctx context.Context, o *client.Options) (*api, error) {
	config, _, err := a.kubeConfig()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, kubeTimeout)
	defer cancel()
	operator, err := cluster.FindOperator(ctx, config, a.operatorNamespace)
	if err == nil {
		a.closers = append(a.closers, operator.Close)
		var conn net.Conn
		if conn, err = operator.Dial(ctx); err == nil {
			_ = conn.Close()
		}
	}
	if err != nil {
		return nil, unreachablef("in the cluster at %s: %w\nPass --operator-namespace or --api, or run epx up to work without a cluster.", config.Host, err)
	}
	if o.Token == "" {
		if o.Token, err = operator.Token(ctx); err != nil {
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
	where := fmt.Sprintf("a port-forward to the namespace %s at %s", a.operatorNamespace, config.Host)
	return &api{where: where, endpoints: []string{config.Host}, forwarded: operator, hasKube: true, tamperProof: true}, nil
}

func addressOf(u *url.URL) string {
	if u.Scheme == "https" {
		return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))
}

func dialURL(ctx context.Context, u *url.URL) (net.Conn, error) {
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addressOf(u))
}
