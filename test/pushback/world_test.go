package pushback_test

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const apiToken, teamToken, gatewayToken = "token-of-the-default-principal", "token-of-a-team", "token-of-the-gateways"

const vendorName = "vendor"

// idLifetime is the default for how long a vendor keeps an address.
const idLifetime = 10 * time.Minute

// mainHost has the pages unless a case says otherwise.
const mainHost = "shop.test"

// result is the result of one crawl.
type result struct {
	setup
	delivered, requests, rejected, vendorPages, vendorBytes int
	// asked counts the pages that the clients have taken from their list.
	asked int
	// purchases has the time at which each exit was bought.
	purchases []time.Duration
	// took is the time for the whole crawl, and lastPage that until the last page was delivered.
	took, lastPage time.Duration
	// deliveredAt has the time of each page that was delivered.
	deliveredAt map[int]time.Duration
	// doubted has the proxies whose health a gateway has asked the operator to check.
	doubted []string
	// findings are the conclusions that the operator has at the end.
	findings []string
	// told has what the user of a watched crawl has read.
	told []statement
	// blockedTries counts the responses that the operator's usage records as banned or rate limited.
	blockedTries int
	// slowest is the longest time for one page.
	slowest time.Duration
	// failures counts the gateway's own responses by their codes, and broken bodies by their errors.
	failures map[string]int
	// skippedBatches counts the batches of cursors that no client has got.
	skippedBatches int
	// digest is empty unless the process follows a schedule.
	digest string
}

func (r *result) String() string {
	return fmt.Sprintf("%d of %d pages in %.0f s, %d rejected, %d other requests, %d bought, %d through the vendor, %v (round trip %v, new exit %v)",
		r.delivered, r.pages, r.took.Seconds(), r.rejected, r.requests-r.rejected-r.delivered, len(r.purchases), r.vendorPages, r.findings, r.roundTrip, r.newExit)
}

// check returns what is wrong with a result, or nil.
type check func(*result) error

// simulate runs one crawl for each seed. prepare completes the setup, and returns the check for its
// result.
func simulate(t *testing.T, prepare func(*setup) check) {
	t.Helper()
	for seed := range seedCount() {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			s := newSetup(seed)
			if err := crawlOnce(t, s, prepare(s)); err != nil {
				t.Error(err)
			}
		})
	}
}

func seedCount() int {
	seeds, _ := strconv.Atoi(os.Getenv("PUSHBACK_SEEDS"))
	return cmp.Or(seeds, 2)
}

func crawlOnce(t *testing.T, s *setup, judge check) (miss error) {
	inBubble(t, func(t *testing.T) {
		w := newWorld(t, *s)
		defer w.stop()

		r := w.crawl()
		t.Log(r)
		if err := judge(r); err != nil {
			miss = fmt.Errorf("%v: %w", r, err)
		}
	})
	return miss
}

// world is an operator with a pool, its gateways, and the sites.
type world struct {
	*testing.T
	setup
	sites  *sites
	fleet  *fleet.Store
	ledger *lease.Ledger
	// specs has the operator's Sites.
	specs  *site.Holder
	client *client.Client
	// apiClients and logins have one entry for each principal.
	apiClients []*client.Client
	logins     []client.Access
	replica    []*gateway.Gateway
	began      time.Time
	// balanced counts the requests that were spread round-robin.
	balanced atomic.Int64

	running sync.WaitGroup
	// sending counts the requests that can outlast their clients. They use the context open, which
	// ends before the gateways stop.
	sending sync.WaitGroup
	open    context.Context
	// stops has the functions that stop the parts of the world. They are called in reverse order.
	stops []func()

	mu     sync.Mutex
	result result
	// next is the first page that no client has taken. The pages in requeued follow the last one.
	next     int
	requeued []int
	// connections has the one connection of each client.
	connections []atomic.Value
	// lastBatch has the last batch that each client has got from its cursor.
	lastBatch map[int]int
}

func (w *world) must(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) background(f func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		f(ctx)
	}()
	w.stops = append(w.stops, func() { cancel(); <-done })
}

func (w *world) stop() {
	for _, v := range slices.Backward(w.stops) {
		v()
	}
	w.running.Wait()
	w.audit()
}

func newWorld(t *testing.T, s setup) *world {
	s.trace = traceOf(&s)
	s.decided = cmp.Or(s.decided, decided)
	s.trace.begin(s.gateways)

	w := &world{T: t, setup: s, fleet: fleet.NewStore(), result: result{setup: s, failures: map[string]int{}, deliveredAt: map[int]time.Duration{}}}
	w.lastBatch = map[int]int{}
	w.connections = make([]atomic.Value, s.clients)
	w.sites = newSites(&s)
	if s.unaudited {
		w.sites.log.Close()
	}

	api := w.startOperator()
	entries := s.members
	if s.rotates() {
		entries = 1
	}
	for i := range entries {
		w.addMember(i)
	}
	if s.vendor {
		w.add(&fleet.Proxy{UID: vendorName, Tier: 1, Rotating: fleet.RotatingSpec(&v1alpha1.Rotating{Username: "{username}-id-{id}"})})
	}

	for i := range s.gateways {
		g := gateway.New(gateway.Options{
			API: "http://operator", Token: gatewayToken, DialTimeout: 15 * time.Second, MaxStale: time.Hour, MaxPerPrincipal: 1000, MaxSessions: 1000,
			MaxConnections: 2000, Run: s.run, Network: gateway.Network{Operator: api, Sites: s.senderTo(w.sites), Seed: s.seedOf(1 + i), Trace: s.decided.before(s.trace.ofGateway(1 + i))},
		})
		w.background(g.Run)
		w.replica = append(w.replica, g)
	}

	open, cancel := context.WithCancel(t.Context())
	w.open = open
	w.stops = append(w.stops, w.sending.Wait, cancel)
	synctest.Wait()
	w.began = time.Now()

	if !s.listed {
		w.background(w.replaceBanned)
	}
	if s.outage != nil {
		s.outage.start(w)
	}
	if s.watched {
		w.background(w.keepLooking)
	}
	return w
}

func (w *world) startOperator() http.RoundTripper {
	holder, budgets := &site.Holder{}, &budget.Book{}
	w.specs = holder
	spec := &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
	if w.site != nil {
		spec = new(*w.site)
	}
	if w.repeatable {
		spec.RepeatablePosts = []string{queryPath}
	}
	if w.robots != "" {
		spec.Robots = "crawler"
	}
	if w.site != nil || w.repeatable || w.robots != "" {
		holder.Set(site.NewIndex([]*site.Spec{spec}))
	}

	budgets.SetBudgets(nil)
	if w.unblocker != nil {
		w.unblocker.setBudget(budgets)
	}
	budgets.Loaded()

	var err error
	w.ledger, err = lease.New(lease.Options{Fleet: w.fleet, Clock: clock.RealClock{}, Sites: holder.Index, Seed: w.seedOf(0)})
	w.must(err)
	w.background(func(ctx context.Context) { w.ledger.Start(ctx) })

	certificate, key, err := authority.Generate(time.Now())
	w.must(err)
	ca, err := authority.Parse(certificate, key)
	w.must(err)

	tokens := furtherTokens{}
	for n := 1; n < w.principals; n++ {
		tokens[sha256.Sum256(fmt.Append(nil, teamToken, n))] = server.Principal{Name: fmt.Sprint("team-", n)}
	}
	options := server.Options{
		Token: apiToken, Tokens: tokens, Fleet: w.fleet, Ledger: w.ledger, Clock: clock.RealClock{}, Sites: holder, Budgets: budgets,
		Memory:     w.memory,
		Inspection: server.InspectionOptions{Authority: func() *authority.Authority { return ca }},
		Gateway: server.GatewayOptions{
			Token: gatewayToken, ExternalAllow: []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")},
			Probe: func(types.NamespacedName) {}, Working: func(types.NamespacedName) {},
			Doubt: w.noteDoubt, Confirm: w.outage.confirm,
		},
	}

	api, err := server.New(options)
	w.must(err)
	var transport http.RoundTripper = inMemory{w.trace.ofOperator(api), &w.running}
	if w.newLeaderAfter > 0 {
		next, err := server.New(options)
		w.must(err)
		transport = leaderChange{transport, inMemory{w.trace.ofOperator(next), &w.running}, time.Now().Add(w.newLeaderAfter)}
	}

	w.client = w.logIn(transport, apiToken)
	for n := 1; n < w.principals; n++ {
		w.logIn(transport, fmt.Sprint(teamToken, n))
	}
	return transport
}

func (w *world) logIn(api http.RoundTripper, token string) *client.Client {
	c, err := client.New(client.Options{BaseURL: "http://127.0.0.1", Token: token, HTTPClient: &http.Client{Transport: api}})
	w.must(err)
	w.stops = append(w.stops, func() { c.Close(context.Background()) })

	access, err := c.Access(w.Context())
	w.must(err)
	w.logins = append(w.logins, access)
	w.apiClients = append(w.apiClients, c)
	return c
}

// furtherTokens has the principals beside the default one. They never change.
type furtherTokens map[[sha256.Size]byte]server.Principal

func (t furtherTokens) Principal(hash [sha256.Size]byte) (server.Principal, bool) {
	p, found := t[hash]
	return p, found
}

func (t furtherTokens) All() map[[sha256.Size]byte]server.Principal { return t }

func (furtherTokens) Changed() <-chan struct{} { return nil }

func (w *world) add(p *fleet.Proxy) {
	p.Key = types.NamespacedName{Namespace: "ns", Name: p.UID}
	p.Mode = v1alpha1.ModeExternal
	p.Provisioned = true

	if w.isFree == nil || !w.isFree(p.UID) {
		p.Price.PerGB = w.perGB
	}
	if p.UID == vendorName {
		p.Price.PerRequest = w.perRequest
	}
	if p.UID == vendorName && w.unblocker != nil {
		p.Rotating = fleet.RotatingSpec(w.unblocker.spec)
	}

	p.Endpoint = fleet.Endpoint{Scheme: "http", Host: p.UID + ".test", Port: 3128}
	p.Credentials = &provider.Credentials{Username: p.UID, Password: "secret"}

	subject := p.Subject()
	w.fleet.Apply(p)
	w.fleet.SetVerdict(p.Key, fleet.Verdict{Subject: subject, Health: fleet.Healthy})
}

func member(n int) string { return fmt.Sprint("member-", n) }

func (w *world) addMember(n int) {
	if w.listed {
		w.add(&fleet.Proxy{UID: member(n), Source: "list"})
		return
	}
	w.add(&fleet.Proxy{UID: member(n), Pool: "pool"})
}

// replaceBanned simulates a pool with afterBans: 1. A banned member stays until its successor is ready.
func (w *world) replaceBanned(ctx context.Context) {
	replaced := map[string]bool{}
	var successors sync.WaitGroup
	defer successors.Wait()
	for sleep(ctx, 250*time.Millisecond) {
		cooling, _ := w.ledger.Cooldowns(lease.CooldownQuery{Limit: 100, Keep: func(p *fleet.Proxy) bool { return p.Pool != "" }})
		for _, c := range cooling {
			if c.Result != lease.ResultBanned || replaced[c.Proxy.UID] {
				continue
			}

			successor := w.members + len(replaced)
			replaced[c.Proxy.UID] = true
			w.notePurchase()
			w.trace.add("pool", "%s is replaced by %s, because a gateway has banned it", c.Proxy.UID, member(successor))

			successors.Go(func() {
				if sleep(ctx, w.newExit) {
					w.addMember(successor)
					w.sites.log.ExitEnds(c.Proxy.UID, time.Now())
					w.fleet.Remove(c.Proxy.Key, c.Proxy.UID)
				}
			})
		}
	}
}

func (w *world) noteDoubt(proxy types.NamespacedName) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.doubted = append(w.result.doubted, proxy.Name)
}

func (w *world) notePurchase() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.result.purchases = append(w.result.purchases, time.Since(w.began))
}
