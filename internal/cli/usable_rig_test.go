package cli

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// gatewayRig is an operator and a gateway in this process, at which it points epx.
type gatewayRig struct {
	*testing.T
	fleet   *fleet.Store
	sites   site.Holder
	budgets budget.Book
	memory  sitememory.Memory
	ledger  *lease.Ledger
	// clock is the gateway's.
	clock       clock.WithTickerAndDelayedExecution
	reports     chan chan struct{}
	stopGateway func()
	address     string
	// api is the administrator's client. passwords has the gateway's password of each principal.
	api       *client.Client
	passwords map[string]string
}

const rigGatewayToken = "the-token-of-the-gateways"

func newGatewayRig(t *testing.T) *gatewayRig { return newGatewayRigOn(t, clock.RealClock{}) }

// newStoppedGatewayRig has a gateway in which no pause ends, and which reports only when it is asked to.
func newStoppedGatewayRig(t *testing.T) (*gatewayRig, *clocktesting.FakeClock) {
	stopped := clocktesting.NewFakeClock(time.Now())
	return newGatewayRigOn(t, stopped), stopped
}

func newGatewayRigOn(t *testing.T, gatewayClock clock.WithTickerAndDelayedExecution) *gatewayRig {
	t.Setenv("KUBECONFIG", filepath.Join(t.TempDir(), "none"))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	r := &gatewayRig{T: t, fleet: fleet.NewStore(), clock: gatewayClock, passwords: map[string]string{}}
	r.budgets.SetBudgets(nil)
	r.budgets.Loaded()
	ledger, err := lease.New(lease.Options{Fleet: r.fleet, Clock: clock.RealClock{}, Sites: r.sites.Index})
	r.must(err)
	certificate, key, err := authority.Generate(time.Now())
	r.must(err)
	ca, err := authority.Parse(certificate, key)
	r.must(err)
	serveAPI(t, clocktesting.NewFakeClock(time.Now()), func(o *server.Options) {
		*o = server.Options{
			Token: o.Token, Fleet: r.fleet, Ledger: ledger,
			Clock: clock.RealClock{}, Sites: &r.sites, Budgets: &r.budgets, Memory: &r.memory, Tokens: onlyAlice{},
		}
		o.Inspection.Authority = func() *authority.Authority { return ca }
		o.Gateway = server.GatewayOptions{
			Token: rigGatewayToken, ExternalAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
		}
	})

	r.ledger = ledger
	r.startGateway()

	for principal, token := range map[string]string{"alice": alicesToken, "default": os.Getenv("DISCOVERY_TOKEN")} {
		api, err := client.New(client.Options{BaseURL: os.Getenv("EGRESS_API"), Token: token})
		r.must(err)
		t.Cleanup(func() { api.Close(context.Background()) })
		access, err := api.Access(t.Context())
		r.must(err)
		r.passwords[principal] = access.Password.Reveal()
		if principal == "default" {
			r.api = api
		}
	}
	return r
}

func (r *gatewayRig) startGateway() {
	r.reports = make(chan chan struct{})
	g := gateway.New(gateway.Options{
		API: os.Getenv("EGRESS_API"), Token: rigGatewayToken, DialTimeout: time.Minute, MaxStale: time.Hour,
		MaxPerPrincipal: 100, MaxSessions: 100, MaxConnections: 200, Clock: r.clock, ReportRequests: r.reports,
	})
	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	running.Go(func() { g.Run(ctx) })
	r.stopGateway = func() { cancel(); running.Wait() }
	r.Cleanup(r.stopGateway)

	listener := servers.Listen(r, servers.AnyPort)
	servers.Proxy(r, listener, forwardproxy.Config{Backend: g})
	r.address = listener.Addr().String()
	eventually.True(r, "the gateway is ready", g.Ready)
}

// settle returns when the gateway and the operator know each other's state.
func (r *gatewayRig) settle() {
	for range 2 { // The first report can bring an update that the second must follow.
		eventually.True(r, "the gateway responds", func() bool {
			all, err := r.api.Standings(r.Context(), client.StandingsQuery{})
			return err == nil && !all.Sites[0].Unchecked
		})
		sent := make(chan struct{})
		r.reports <- sent
		<-sent
	}
}

func (r *gatewayRig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// addProxy adds a proxy that responds in place of every site, and names itself in X-Exit.
func (r *gatewayRig) addProxy(name string, respond http.HandlerFunc, change func(*fleet.Proxy)) {
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		w.Header().Set("X-Exit", name)
		respond(w, req)
	}))
	r.Cleanup(s.Close)

	p := &fleet.Proxy{
		Key: types.NamespacedName{Namespace: "default", Name: name}, UID: name,
		Mode: v1alpha1.ModeExternal, Provisioned: true, HasNoStatus: true,
		Endpoint:   fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: servers.Port(s.Listener)},
		Attributes: map[string]string{"name": name},
	}
	change(p)
	key, subject := p.Key, p.Subject()
	r.fleet.Apply(p)
	r.fleet.SetVerdict(key, fleet.Verdict{Subject: subject, Health: fleet.Healthy})
}

// get sends an inspected request that does not wait, and returns the proxy that has responded, if any.
func (r *gatewayRig) get(page, parameters string) (exit string) {
	return r.getAs("default", page, parameters)
}

func (r *gatewayRig) getAs(principal, page, parameters string) (exit string) {
	user := url.UserPassword(principal+",inspect,wait=0"+parameters, r.passwords[principal])
	transport := &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: r.address, User: user}), DisableKeepAlives: true,
	}
	resp, err := (&http.Client{Transport: transport}).Get(page)
	r.must(err)
	defer resp.Body.Close()
	io.Copy(io.Discard, resp.Body)
	return resp.Header.Get("X-Exit")
}
