// Package console is the web console of epx.
//
// It has no permissions of its own: it reads the operator's API with the user's token, and
// Kubernetes with the user's credentials. Every page is rendered on the server from cached feeds,
// so its speed depends on neither. The script in static/ fetches the same page again each second
// and patches the differences in.
package console

import (
	"context"
	"crypto/rand"
	"embed"
	"errors"
	"net"
	"net/http"
	"time"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

//go:embed templates static
var files embed.FS

// Options configure a Console.
type Options struct {
	// API is required.
	API *client.Client
	// Attention returns what needs attention, as far as the user may know it. It is required, and
	// can block.
	Attention func(context.Context) ([]attention.Item, error)
	// Kube must know core/v1 and v1alpha1. Without it the console has no pools, providers,
	// conditions or Events, and can change no object.
	Kube kube.Client
	// Advice says how the user changes a Site or a Budget.
	Advice diagnosis.Installation
	// Namespace, if set, hides the proxies and pools of all others.
	Namespace string
	// HomeNamespace is where to look for pools and Budgets, besides the namespaces of proxies, if
	// the user may not list them cluster-wide.
	HomeNamespace string
	// EventLogs are the files with the conclusions about sites, the oldest first. Only epx up and
	// epx serve have them.
	EventLogs []string
	// Run is nil unless the console shows an epx run.
	Run *Run
	// Key verifies the links that Link makes. It is required and secret.
	Key []byte
	// ReadOnly removes all actions, including the one that shows the gateway's password.
	ReadOnly bool

	// pingTimeout replaces the default in tests.
	pingTimeout time.Duration
}

// Console is an http.Handler.
type Console struct {
	o     Options
	mux   *http.ServeMux
	feeds feeds
	// proxyFeeds and siteFeeds are by the proxy and the host of a page.
	proxyFeeds details[kube.ObjectKey, proxyFeeds]
	siteFeeds  details[string, siteFeeds]
	links      links
	ending     runEnding
	// session is the value of the cookie, and csrf the token of every action. Both last as long as
	// the process.
	session, csrf string
	// home is the secret path below which all pages are. Browsers send a cookie to every port of a
	// host (RFC 6265, section 8.5), so only a path that other servers do not know keeps it from them.
	home string
}

// New returns a console. It does not block, and fetches nothing until a page is requested.
func New(o Options) (*Console, error) {
	if o.API == nil || o.Attention == nil || len(o.Key) == 0 {
		return nil, errors.New("console: API, Attention and Key are required")
	}

	c := &Console{
		o: o, mux: http.NewServeMux(), session: rand.Text(), csrf: rand.Text(), home: "/s/" + rand.Text(),
		links:  links{key: o.Key, notBefore: time.Now(), used: map[string]bool{}},
		ending: runEnding{awaiting: make(chan struct{}, maxAwaitingPages), known: make(chan struct{})},
	}
	c.feeds = c.newFeeds()
	c.mux.Handle("GET /{$}", c.page("overview", "Overview", overviewPage))
	c.mux.Handle("GET /pools", c.page("pools", "Pools", poolsPage))
	c.mux.Handle("GET /proxies", c.page("proxies", "Proxies", proxiesPage))
	c.mux.Handle("GET /proxies/{namespace}/{name}", c.page("proxy", "Proxies", proxyPage))
	c.mux.Handle("GET /sites", c.page("sites", "Sites", sitesPage))
	c.mux.Handle("GET /sites/{host}", c.page("site", "Sites", sitePage))
	c.mux.Handle("GET /costs", c.page("costs", "Costs", costsPage))
	c.mux.Handle("GET /principals", c.page("principals", "Principals", principalsPage))
	c.mux.Handle("GET /providers", c.page("providers", "Providers", providersPage))
	c.mux.Handle("GET /connect", c.page("connect", "Connect", connectPage))
	c.mux.HandleFunc("GET /connect/"+caFile, c.downloadCA)
	c.mux.Handle("POST /pools/{namespace}/{name}/scale", c.action(c.scale))
	c.mux.Handle("POST /proxies/{namespace}/{name}/cordon", c.action(c.cordon(true)))
	c.mux.Handle("POST /proxies/{namespace}/{name}/uncordon", c.action(c.cordon(false)))
	c.mux.Handle("POST /proxies/{namespace}/{name}/rotate", c.action(c.rotate))
	c.mux.Handle("POST /proxies/{namespace}/{name}/clear", c.action(c.clearCooldown))
	c.mux.Handle("POST /sites/{host}/unban", c.action(c.unban))
	c.mux.HandleFunc("GET /ending", c.awaitEnding)
	c.mux.Handle("POST /connect/password", c.action(c.password))
	return c, nil
}

// Serve serves on l and blocks until ctx ends, which is no error.
func (c *Console) Serve(ctx context.Context, l net.Listener) error {
	s := &http.Server{
		Handler:           c,
		ReadHeaderTimeout: 10 * time.Second,
		ReadTimeout:       time.Minute,
		WriteTimeout:      time.Minute,
		MaxHeaderBytes:    64 << 10,
	}
	stopped := make(chan struct{})
	defer context.AfterFunc(ctx, func() {
		defer close(stopped)
		c.stop(context.WithoutCancel(ctx), s)
	})()
	if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	<-stopped
	return nil
}
