package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

const (
	scenarioProcesses, scenarioVMs, scenarioLost, scenarioPool = 8, 4, 3, 2
	// scenarioReady also counts one External proxy.
	scenarioReady = scenarioProcesses + scenarioVMs + scenarioLost + 1
)

// scenario is the system that Prometheus scrapes: two operators and a gateway, proxies as processes
// and as VMs, crawlers, and faults.
type scenario struct {
	*crawl
	emulator        *gcpemulator.Server
	leader, standby *operatorProcess
	gateway         *gatewayProcess
	// failing makes the origin server fail. That server also serves the control URL.
	failing atomic.Bool
	// unreachable is an address at which nothing listens.
	unreachable  string
	stopCrawlers func()
	fetched      atomic.Int64
}

func newScenario(t *testing.T) *scenario {
	s := &scenario{crawl: &crawl{world: newWorld(t)}, unreachable: ports.Address(t)}
	s.site = s.origin // This server never fails.
	s.origin = serve(t, func(w http.ResponseWriter, r *http.Request) {
		if s.failing.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		noContent(w, r)
	}).URL

	loopback := forwardproxy.DestinationPolicy{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	proxy, err := forwardproxy.New(forwardproxy.Config{Dial: forwardproxy.NewDialer(loopback, netip.Addr{}, 0)})
	fatal(t, err)

	s.emulator = s.withCloud(gcpemulator.Options{
		Projects: []string{"project-used", "project-lost", "project-poor"}, Addresses: s.machines(84, 20, proxy.Serve),
		Delays: gcpemulator.Delays{Insert: 300 * time.Millisecond, Boot: 500 * time.Millisecond, Delete: 500 * time.Millisecond, Stop: 200 * time.Millisecond},
	}).emulator
	s.emulator.Inject(gcpemulator.Match{Call: "instances.insert", Project: "project-poor"}, gcpemulator.Fault{Status: http.StatusForbidden, Reason: "quotaExceeded"})
	s.configure(scenarioProcesses, "project-used")

	// The metrics of the certificate, the token file and the lease store exist only if those are
	// configured.
	certificates, tokens := t.TempDir(), tempFile(t, "tokens.yaml", "tokens: [{name: crawler, token: "+tokenOfA+"}]")
	https := trusting(writeCertificate(t, certificates))
	replica := func(status int) *operatorProcess {
		p := s.start("--discovery-tls-cert-file", certificates+"/tls.crt", "--discovery-tls-key-file", certificates+"/tls.key", "--token-file", tokens, "--require-auth",
			"--lease-store", newStore(t, "file"), "--leader-elect", shortElection, gatewayURL, "--judge-url", s.origin+"/judge",
			"--provider-check-interval=2s", "--gc-interval=10s", "--gc-min-age=1m", "--gc-allow-namespaced", "--drain-timeout=3s", "--cooldown-window=8s",
			"--health-tick=200ms", "--min-report-interval=1s", "--quota-retry=3s")
		p.https = https
		p.eventually(t, "/v1/proxies", status)
		return p
	}

	s.leader, s.standby = replica(http.StatusOK), replica(http.StatusServiceUnavailable)
	s.use(s.leader)
	s.gateway = s.startGateway("--api-ca-file", certificates+"/tls.crt")
	return s
}

func (s *scenario) configure(slots int, project string) {
	gcp := func(name, project, endpoint string) string { return s.gcp(name, project, endpoint, "anonymous: true") }
	s.publish(providersOf(s.local(83, slots), gcp("cloud", project, s.emulator.URL), gcp("lost", "project-lost", s.emulator.URL),
		gcp("poor", "project-poor", s.emulator.URL), gcp("dark", "project-dark", "http://"+s.unreachable)))
}

// play causes a series of events. Before each one, it waits until Prometheus shows the previous one.
func (s *scenario) play(shows func(expr string)) {
	of := func(name string) string { return fmt.Sprintf("{provider=%q}", s.named(name)) }
	s.createObjects()
	shows(fmt.Sprintf(`max(proxy_operator_proxies{phase="Ready"}) >= %d`, scenarioReady))

	s.startCrawlers()
	shows(`sum(rate(proxy_operator_lease_requests_total{outcome="granted"}[5s])) > 5`)
	shows(`max(proxy_operator_lease_requests_waiting) > 0`)
	shows(`max(proxy_operator_lease_cooldowns) > 0`)
	shows(`max(proxy_operator_provider_gates_shut` + of("dark") + `) > 0 and min(proxy_operator_provider_target_up` + of("dark") + `) == 0`)
	shows(`sum(proxy_operator_reconcile_failures_total` + of("poor") + `) > 0`)

	s.misuse()
	for _, outcome := range []string{"invalid", "not_leader", "client_gone"} {
		shows(fmt.Sprintf(`sum(proxy_operator_lease_requests_total{outcome=%q}) > 0`, outcome))
	}
	shows(`sum(proxy_operator_leases_ended_total{how="expired"}) > 0`)

	s.orphan("cloud-3", "lost-0", "lost-1", "lost-2")
	shows(`max(proxy_operator_gc_orphans) > 0`)

	for range scenarioVMs { // This gives a lease to the VM that will vanish.
		s.leader.crawler(s.T, testToken).lease("", `{"selector":{"country":"us"},"ttlSeconds":20}`)
	}
	s.emulator.Preempt(s.get("cloud-0").Status.ProviderID)
	s.emulator.Vanish(s.get("cloud-1").Status.ProviderID)
	s.annotate("host-7", v1alpha1.AnnotationReplace, "now")
	shows(`sum(proxy_operator_replacements_total{cause="annotation"}) > 0 and sum(proxy_operator_instances_lost_total) > 0`)
	shows(`sum(proxy_operator_leases_ended_total{how="gone"}) > 0`)

	s.configure(scenarioProcesses+1, "project-used")
	shows(`min(proxy_operator_provider_config_last_reload_successful) == 1 and sum(proxy_operator_provider_config_reloads_total) >= 2`)
	s.configure(scenarioProcesses+1, "project-moved")
	shows(`max(proxy_operator_provider_config_refused_entries) > 0`)
	s.configure(scenarioProcesses+scenarioPool, "project-used")
	shows(`max(proxy_operator_provider_config_refused_entries) == 0`)

	s.failing.Store(true)
	shows(`max(proxy_operator_healthcheck_shared_causes) > 0 and max(proxy_operator_healthcheck_judge_up) == 0`)
	s.failing.Store(false)
	shows(`max(proxy_operator_healthcheck_shared_causes) == 0 and max(proxy_operator_healthcheck_judge_up) == 1`)

	pool := s.createPool(fmt.Sprintf("replicas: %d", scenarioPool))
	shows(fmt.Sprintf(`max(proxy_operator_pool_members{state="ready"}) == %d`, scenarioPool))
	fatal(s.T, s.c.Patch(s.Context(), pool, mergePatch(`{"spec":{"replicas":0}}`)))
	shows(fmt.Sprintf(`sum(proxy_operator_pool_members_deleted_total{cause="scaled_down"}) == %d`, scenarioPool))

	// One orphan is deleted. The other three are the only instances of their provider, so the
	// garbage collector's breaker keeps them.
	shows(`sum(proxy_operator_orphans_deleted_total` + of("cloud") + `) > 0`)
	shows(`max(proxy_operator_gc_breaker_held` + of("lost") + `) == 3`)
	shows(fmt.Sprintf(`min_over_time(max(proxy_operator_proxies{phase="Ready"})[10s:1s]) >= %d`, scenarioReady-scenarioLost-1))
}

func (s *scenario) createObjects() {
	in := func(country string, leases int32) func(*v1alpha1.ProxySpec) {
		return func(spec *v1alpha1.ProxySpec) {
			attribute("country", country)(spec)
			spec.MaxConcurrentLeases = &leases
		}
	}
	apart := func(spec *v1alpha1.ProxySpec) { spec.HealthCheck.URL = s.site }
	at := func(host string) v1alpha1.ProxySpec {
		return v1alpha1.ProxySpec{Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: host, Port: int32(s.port)}}
	}

	s.add("host-0", s.localProxy(), in("li", 1)) // Many crawlers ask for this one.
	s.add("host-1", s.localProxy(), in("at", 2)) // This one gets banned.
	for i := 2; i < scenarioProcesses; i++ {
		s.add(fmt.Sprint("host-", i), s.localProxy(), in("de", 2))
	}
	for i := range scenarioVMs {
		s.add(fmt.Sprint("cloud-", i), s.vm("cloud"), in("us", 2))
	}
	for i := range scenarioLost {
		s.add(fmt.Sprint("lost-", i), s.vm("lost"), apart)
	}

	s.add("poor", s.vm("poor"), apart)
	s.add("dark", s.vm("dark"), apart)
	s.add("bought", at("127.0.84.19"), attribute("country", "us"))
	s.add("dead", at("127.0.85.1"), attribute("country", "fr"), apart)
	s.add("cordoned", at("127.0.84.18"), apart, func(spec *v1alpha1.ProxySpec) { spec.Cordoned = true })

	paced := &v1alpha1.Site{Spec: v1alpha1.SiteSpec{Hosts: []v1alpha1.SiteHost{"*"}, RateLimit: v1alpha1.SiteRateLimit{Total: "100/s"}}}
	paced.Namespace, paced.Name = s.ns, "paced"
	fatal(s.T, s.c.Create(s.Context(), paced))
	s.createBudget("french", `{selector: {country: fr}, principals: [other], period: Day, maxBytes: 1T}`)

	// Over HTTPS it is certain that a 429 is the target's and not the proxy's.
	strict := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusTooManyRequests) }))
	s.Cleanup(strict.Close)
	s.add("refused", at("127.0.84.20"), func(spec *v1alpha1.ProxySpec) {
		spec.HealthCheck.URL, spec.HealthCheck.TLS = strict.URL, &v1alpha1.HealthCheckTLS{InsecureSkipVerify: true}
	})
}

// startCrawlers keeps leasing proxies and using the gateway. Some crawlers wait, and some ask for
// what does not exist.
func (s *scenario) startCrawlers() {
	ctx, cancel := context.WithCancel(s.Context())
	var running wait.Group
	s.stopCrawlers = func() { cancel(); running.Wait() }
	s.Cleanup(s.stopCrawlers)

	every := func(d time.Duration, do func(context.Context)) {
		running.Start(func() { wait.UntilWithContext(ctx, do, d) })
	}

	for _, behaviour := range []struct {
		crawlers        int
		country, target string
		wait, pause     time.Duration
		result          api.Result
	}{
		{6, "de", "shop.example", 5 * time.Second, 300 * time.Millisecond, api.ResultOK},
		{1, "de", "shop.example", 5 * time.Second, 2 * time.Second, api.ResultRateLimited},
		{3, "us", "", 0, 300 * time.Millisecond, api.ResultOK},
		{3, "li", "", 3 * time.Second, 400 * time.Millisecond, api.ResultOK},
		{1, "li", "", 0, time.Second, api.ResultOK},
		{1, "at", "strict.example", 0, time.Second, api.ResultBanned},
		{1, "fr", "", 0, time.Second, api.ResultOK},
		{1, "aq", "", 0, time.Second, api.ResultOK},
	} {
		for range behaviour.crawlers {
			every(behaviour.pause, func(ctx context.Context) {
				lease, err := s.api.Acquire(ctx, api.Request{Selector: map[string]string{"country": behaviour.country}, Target: behaviour.target, Wait: behaviour.wait})
				if err == nil {
					defer lease.Release(context.WithoutCancel(ctx))
					s.fetch(lease.HTTPProxy)
					idle(ctx, 250*time.Millisecond)
					err = lease.Report(ctx, behaviour.result, "")
				}
				if err != nil && !errors.Is(err, api.ErrNoMatch) && ctx.Err() == nil {
					s.Errorf("a crawler in %s: %v", behaviour.country, err)
				}
			})
		}
	}

	for _, country := range []string{"de", "aq"} {
		every(500*time.Millisecond, func(context.Context) { s.fetch(http.ProxyURL(s.gateway.url("country="+country, "wait=0"))) })
	}
}

// fetch gets a page. A failure is no error, because proxies disappear while they are in use.
func (s *scenario) fetch(proxy func(*http.Request) (*url.URL, error)) {
	c := &http.Client{Transport: &http.Transport{Proxy: proxy, DisableKeepAlives: true}, Timeout: 5 * time.Second}
	if resp, err := c.Get(s.site); err == nil {
		if resp.Body.Close(); resp.StatusCode == http.StatusNoContent {
			s.fetched.Add(1)
		}
	}
}

// misuse sends an invalid request, asks the standby for a lease, abandons a lease, and disconnects
// while it waits for a dead proxy.
func (s *scenario) misuse() {
	c := s.leader.crawler(s.T, testToken)
	got := []int{
		c.lease("", `{"selektor":{}}`).status, s.standby.crawler(s.T, testToken).lease("", `{}`).status,
		c.lease("", `{"selector":{"country":"us"},"ttlSeconds":1}`).status, c.lease("", `{"selector":{"country":"fr"},"waitSeconds":20}`).status,
	}
	if want := []int{http.StatusBadRequest, http.StatusServiceUnavailable, http.StatusCreated, 0}; !slices.Equal(got, want) {
		s.Errorf("the statuses are %v, want %v", got, want)
	}
}

// end deletes every Proxy, and checks that no process is left and that the operators stop cleanly.
func (s *scenario) end() {
	if s.stopCrawlers(); s.fetched.Load() == 0 {
		s.Error("no page came through a proxy")
	}

	// Confirming that they have no instance takes longer than this run.
	s.orphan("dark", "poor")
	fatal(s.T, s.c.DeleteAllOf(s.Context(), &v1alpha1.Proxy{}, client.InNamespace(s.ns)))
	eventually.Within(time.Minute).True(s.T, "no process is left", func() bool { return len(s.processes()) == 0 })
	fatal(s.T, errors.Join(s.gateway.stop(s.T), s.standby.stop(s.T), s.leader.stop(s.T)))
}
