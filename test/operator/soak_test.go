package operator

import (
	"context"
	"crypto/x509"
	"flag"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

// soakFor is a string because go test prints its whole usage text if it cannot parse a flag's value.
var soakFor = flag.String("soak", "", "how long TestSoak crawls, at least 4m; make soak sets it")

const (
	// soakWave is one period of high and then low load.
	soakWave = 40 * time.Second
	// soakCooldown is how long a site's ban and the operator's cooldown last. It is short so that
	// the ledger soon stops growing.
	soakCooldown = 30 * time.Second
	// soakCap is the lease limit of each of the two Proxies outside the pool.
	soakCap = 2
)

// soak is the whole product under load. Its crawl's operator is the Service in front of the replicas.
type soak struct {
	*crawl
	began   time.Time
	length  time.Duration
	service *service
	valkey  *valkeytest.Server
	// apiServer is the link through which all replicas reach the API server.
	apiServer *apiLink
	// gateways[0] is replaced only at the start, so that a leak in it can show.
	gateways [2]atomic.Pointer[gatewayProcess]
	// replicas are the leader and the standby.
	replicas [2]atomic.Pointer[operatorProcess]
	// outages last from the kill or freeze of a leader until its successor responds.
	outages []period
	// leaderless is true during an outage.
	leaderless atomic.Bool
	// resting asks the clients to end their visits. Each visit holds a read lock on working.
	resting atomic.Bool
	working sync.RWMutex
	// killedGateways maps each *gatewayProcess to the time of its SIGKILL or SIGTERM. The entry is
	// added just before the signal.
	killedGateways sync.Map
	// lastProxyKill is set just before the kill.
	lastProxyKill atomic.Pointer[time.Time]

	// ca signs for inspection, and roots trusts it.
	ca      caFiles
	roots   *x509.CertPool
	web     *soakWeb
	vendors *meteredCrawl
	budgets [2]*soakBudget
	// figures holds the prefixes of the inspected clients' figures.
	figures []string

	mu     sync.Mutex
	counts map[string]float64
}

type period struct{ from, to time.Time }

func (p period) contains(at time.Time) bool { return !at.Before(p.from) && at.Before(p.to) }

// TestSoak, which make soak runs, crawls three sites for 30 minutes through two gateways, two
// operator replicas, Valkey and an autoscaling local pool. Each site bans an exit every 100 pages,
// and a page gets 12 tries. The gateways are rolled with the chart's times while requests are
// queued. A proxy, a gateway, Valkey and the leader are then killed one after another, and the next
// leader is frozen. The API server is then unavailable for longer than a leader's term.
//
// The test fails if the leader does not survive that outage, a page is lost, a cap is exceeded, or
// an instance is leaked. It fails if a request uses an exit more than a second after its ban while
// there is a leader. It also fails if a process's heap, goroutines or descriptors grow between two
// pauses of the crawl.
//
// Another 46 clients crawl HTTPS sites with inspection, through the encrypted pool and three
// rotating vendors. They report nothing, and repeat a request only if their own gateway was killed.
// Some use mirror or send POSTs, and some crawl a site that limits them with 503 or blocks them
// with a firewall. The test also fails in these cases:
//
//   - One of them misses a page, a site sees the gateway's handshake under mirror, or a POST that is
//     not repeatable arrives twice.
//   - A site that is paced at two requests a second sees more than 22 in ten seconds.
//   - A vendor carries more than 1% of the pages that the pool could serve.
//   - A Budget is exceeded by more than two seconds of traffic, or does not stay spent.
func TestSoak(t *testing.T) {
	if *soakFor == "" {
		t.Skip("make soak runs it")
	}
	length, err := time.ParseDuration(*soakFor)
	if err != nil || length < 4*time.Minute {
		t.Fatalf("-soak (SOAK) is %q, and must be a duration of at least 4m", *soakFor)
	}

	t.Setenv("REQUIRE_VALKEY", "1")
	s, pool := startSoak(t, length)
	defer s.checkAlive()
	ctx, cancel := context.WithTimeout(t.Context(), length+soakRest)
	var running sync.WaitGroup
	defer func() { cancel(); running.Wait() }()

	sites, holds := s.startSites(), &soakHolds{}
	for worker := range soakCrawlers {
		running.Go(func() { s.crawlSites(ctx, worker, sites) })
	}
	for worker := range soakHolders {
		running.Go(func() { s.holdCapped(ctx, worker, holds) })
	}

	s.startInspectedClients(ctx, &running)
	running.Go(func() { s.watch(ctx) })

	s.rollGateways(&running)
	early := s.killOneByOne(ctx)
	running.Wait()
	late := s.rest()

	s.wantSome("pages", "retries", "bans", "rotations", "scale_ups", "scale_downs", "proxy_kills", "gateway_kills", "valkey_kills", "leader_kills", "leader_freezes", "api_server_outages")
	s.atMost("pages_lost", s.counts["pages_lost"], 0)
	s.print("most_tries", s.counts["most_tries"])
	s.print("slowest_page_seconds", s.counts["slowest_page_seconds"])
	s.checkBans(sites)
	s.checkCaps(holds)
	s.checkInspected()
	s.checkRollout()
	s.checkMirror()
	s.checkPushback()
	s.checkPosts()
	s.checkPace()
	s.checkTiers()
	s.checkFlat(early, late)
	s.checkBudgets()
	s.checkLeaks(pool)
}

func startSoak(t *testing.T, length time.Duration) (*soak, *v1alpha1.ProxyPool) {
	s := &soak{length: length, valkey: valkeytest.New(t, ""), ca: writeCA(t, t.TempDir()), counts: map[string]float64{}}
	s.crawl = startCrawl(t, 212, 2, func(spec *v1alpha1.ProxySpec) {
		spec.MaxConcurrentLeases, spec.Attributes = ptr.To[int32](soakCap), map[string]v1alpha1.AttributeValue{"kind": "capped"}
	})

	certificate, err := proxytls.NewSecret("pool-tls")
	fatal(t, err)
	certificate.Namespace = s.ns
	fatal(t, s.c.Create(t.Context(), certificate))

	pool := s.createPool(`{
		autoscaling: {minReplicas: 2, maxReplicas: 8, loadPerProxy: 6, scaleDownDelay: 5s}, rotation: {afterBans: 2, maxPerHour: 100000},
		template: {spec: {tls: {secretRef: {name: pool-tls}}, attributes: {crawl: mixed}}}}`)
	fatal(t, s.operator.stop(t))

	s.providers += "    - listen: 127.0.213.0/25\n"
	s.apiServer = newAPILink(t)
	s.env = s.apiServer.env
	s.service = newService(s.world)
	s.operator = s.service.front
	s.replicas[0].Store(s.startReplica())
	s.operator.eventually(t, "/v1/proxies", http.StatusOK)
	s.replicas[1].Store(s.startReplica())
	s.use(s.operator)

	s.roots, err = s.access.RootCAs()
	fatal(t, err)
	s.web = s.startWeb()
	s.addPacedSite()
	s.addVendors()
	for i := range s.gateways {
		s.gateways[i].Store(s.startChartGateway(ports.Address(t)))
	}

	s.began = time.Now()
	return s, pool
}

func (s *soak) startReplica() *operatorProcess {
	args := append(s.ca.flags(), loopbackAllowed, "--lease-store=valkey://"+s.valkey.Address, "--cooldown-window", soakCooldown.String())
	return s.service.replica(s.startOperator, args...)
}

// checkAlive fails the test if a process has exited by itself, which would explain other failures.
func (s *soak) checkAlive() {
	if s.gateways[0].Load().get("/healthz") == "" {
		s.Error("the first gateway does not respond")
	}
	for i := range s.replicas {
		if r := s.replicas[i].Load(); len(r.ended) > 0 {
			s.Errorf("an operator has exited by itself: %v; a leader does so if it is too slow to renew its Lease before the standby takes it", <-r.ended)
		}
	}
}

// checkLeaks deletes the capped Proxies, the vendors and the pool, and counts the processes and
// state files that are left.
func (s *soak) checkLeaks(pool *v1alpha1.ProxyPool) {
	fatal(s.T, s.c.Delete(s.Context(), pool))
	s.remove("p0", "p1")
	s.remove(vendorSchemes...)
	// A lease whose holder could not release it delays a drain until it expires.
	eventually.Within(2*soakLeaseTTL).True(s.T, "the pool and all Proxies are gone", func() bool {
		var proxies v1alpha1.ProxyList
		var pools v1alpha1.ProxyPoolList
		fatal(s.T, s.c.List(s.Context(), &proxies, client.InNamespace(s.ns)))
		fatal(s.T, s.c.List(s.Context(), &pools, client.InNamespace(s.ns)))
		return len(proxies.Items)+len(pools.Items) == 0
	})

	files, err := filepath.Glob(filepath.Join(s.dir, "*"))
	fatal(s.T, err)
	s.atMost("processes_leaked", float64(len(s.processes())), 0)
	s.atMost("state_files_leaked", float64(len(files)), 0)
}

// idle waits for d, and reports whether ctx is still alive.
func idle(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// note logs a message with a timestamp in the format of the programs' logs.
func (s *soak) note(format string, args ...any) {
	s.Helper()
	s.Logf("%s %s", clockOf(time.Now()), fmt.Sprintf(format, args...))
}

func clockOf(at time.Time) string { return at.UTC().Format("15:04:05.000") }

func (s *soak) count(name string, n float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[name] += n
}

// raise keeps the highest value of a figure.
func (s *soak) raise(name string, value float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts[name] = max(s.counts[name], value)
}

func (s *soak) print(name string, value float64) {
	fmt.Printf("bench soak_%s %s\n", name, strings.TrimSuffix(fmt.Sprintf("%.3f", value), ".000"))
}

func (s *soak) atMost(name string, value, bound float64) {
	s.Helper()
	if s.print(name, value); value > bound {
		s.Errorf("%s is %.3f, and the bound is %.3f", name, value, bound)
	}
}

// wantSome fails a run that has not exercised what it is meant to check.
func (s *soak) wantSome(names ...string) {
	s.Helper()
	for _, name := range names {
		if s.print(name, s.counts[name]); s.counts[name] == 0 {
			s.Errorf("the run had no %s", name)
		}
	}
}
