//go:build linux

package cli

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	clocktesting "k8s.io/utils/clock/testing"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/standalone"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/instancelock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// problem is one kind of thing that needs attention.
type problem struct {
	name string
	// report is what the gateway says, and cause changes anything else. It can be nil.
	report gatewayapi.Report
	cause  func(*fakeHost)
	// want is a pattern for all items, and link is where the console leads from one of them.
	want, link string
	notPosted  bool
}

func kindsOfProblem() []problem {
	finding := func(f gatewayapi.Finding) gatewayapi.Report {
		f.Namespace, f.Host, f.Principal = "default", "shop.example", "default"
		return gatewayapi.Report{Findings: []gatewayapi.Finding{f}}
	}

	condition := func(kind string, status metav1.ConditionStatus, reason string) []metav1.Condition {
		return []metav1.Condition{{Type: kind, Status: status, Reason: reason, Message: "the cause"}}
	}
	named := metav1.ObjectMeta{Namespace: "default", Name: "eu"}
	pool := func(conditions []metav1.Condition) func(*fakeHost) {
		return creates(&v1alpha1.ProxyPool{ObjectMeta: named, Status: v1alpha1.ProxyPoolStatus{Conditions: conditions}})
	}
	budget := func(conditions []metav1.Condition) func(*fakeHost) {
		return creates(&v1alpha1.Budget{
			ObjectMeta: named, Spec: v1alpha1.BudgetSpec{MaxCost: "5"},
			Status: v1alpha1.BudgetStatus{Conditions: conditions},
		})
	}

	budgetFor := func(readsTokens bool, principals ...string) func(*fakeHost) {
		return func(h *fakeHost) {
			h.running.ReadsTokens = readsTokens
			h.write("keys/tokens.yaml", "tokens: [{name: alice, token: the-token-of-alice-in-this-test}]")
			creates(&v1alpha1.Budget{
				ObjectMeta: named, Spec: v1alpha1.BudgetSpec{MaxCost: "5", Principals: principals},
			})(h)
		}
	}

	cloud := func(status v1alpha1.ProviderHealthStatus) func(*fakeHost) {
		return creates(&v1alpha1.ProviderHealth{Name: "cloud", Status: status})
	}
	refused := fleet.Verdict{Health: fleet.Unhealthy, Message: "refused"}
	const site, proxies, pools = "/sites/shop.example", "/proxies?sort=-state", "/pools?pool=default%2Feu"
	return []problem{
		{name: "nothing"},
		{name: "only cordoned proxies and an empty pool", cause: func(h *fakeHost) {
			h.change("pqrst", fleet.Verdict{}, func(p *fleet.Proxy) { p.Cordoned = true })
			pool(condition(v1alpha1.ConditionReady, metav1.ConditionFalse, v1alpha1.PoolReasonScaledToZero))(h)
		}},
		{name: "only some proxies are starting", cause: func(h *fakeHost) { h.change("pqrs", fleet.Verdict{}, nil) }},

		{name: "a typo in a file", want: `crawl.yaml:7: rate is unknown`, cause: func(h *fakeHost) {
			h.write("problems.json", `["crawl.yaml:7: rate is unknown"]`)
		}},
		{name: "a full disk", want: `the disk of .* has 1 MiB of free space.*`, cause: (*fakeHost).shrinkDisk},
		{
			name: "a failing store", want: `the lease store is failing.*`,
			cause: func(h *fakeHost) { h.store.Up = false },
		},
		{
			name: "a lost store", want: `the lease store was found damaged.*`,
			cause: func(h *fakeHost) { h.store.LostAt = time.Now() },
		},
		{name: "a missing certificate", want: `.*the next start will fail`, cause: func(h *fakeHost) {
			h.running.Public = &standalone.Public{
				Host: "crawl.example", CertFile: filepath.Join(h.dir, "none"),
				KeyFile: filepath.Join(h.dir, "none"),
			}
		}},
		{name: "a failing receiver", want: `messages do not reach --notify-url: 404`,
			notPosted: true, cause: func(h *fakeHost) {
				h.write("notifications.json", `{"failure": "404"}`)
			}},
		{
			name: "a stopped gateway", want: `the gateway is not reachable.*`,
			cause: func(h *fakeHost) { h.running.Gateway = "http://" + ports.Address(h) },
		},
		{
			name: "a silent gateway", want: `the gateway has stopped reporting.*`,
			cause: func(h *fakeHost) { h.clock.Step(time.Minute) },
		},
		{
			name: "an operator that is cut off", want: `the operator has been cut off.*`,
			cause: func(h *fakeHost) { h.cutOffSince = time.Now() },
		},
		{name: "Secrets that cannot be read",
			want: `the operator has not been able to read Secret objects.*`, cause: func(h *fakeHost) {
				h.unreadable = []client.UnreadableKind{
					{Kind: "Secret", Since: time.Now(), Effect: "nothing is delivered"},
				}
			}},

		{name: "no proxy has started", want: `no proxy has become healthy yet`,
			link: proxies, cause: func(h *fakeHost) {
				h.change("pqrst", fleet.Verdict{}, nil)
			}},
		{
			name: "a dead entry of a list", link: "/proxies/default/p",
			want: `1 proxy is unhealthy; p.example:80 has failed like this: refused`,
			cause: func(h *fakeHost) {
				h.change("pq", fleet.Verdict{Health: fleet.Healthy}, func(p *fleet.Proxy) { p.Source = "list" })
				h.change("p", refused, nil)
			},
		},
		{name: "a dead list", want: `no proxy of the list a is available.*\n2 proxies are unhealthy.*`,
			link: proxies, cause: func(h *fakeHost) {
				h.change("pq", refused, func(p *fleet.Proxy) { p.Source = "a" })
			}},
		{name: "all proxies are dead", want: `no proxy is available.*\n5 proxies are unhealthy.*`,
			link: proxies, cause: func(h *fakeHost) {
				h.change("pqrst", refused, nil)
			}},
		{name: "an exhausted account", want: `proxy p: no traffic is left`,
			link: "/proxies/default/p", cause: func(h *fakeHost) {
				h.change("p", fleet.Verdict{
					Health: fleet.Unhealthy, Reason: v1alpha1.ReasonAccountExhausted, Message: "no traffic is left",
				}, nil)
			}},
		{name: "a missing Secret", want: `1 proxy has a missing or invalid Secret.*`,
			link: proxies, cause: func(h *fakeHost) {
				h.change("p", fleet.Verdict{}, func(p *fleet.Proxy) { p.CredentialsMissing = true })
			}},
		{name: "a proxy without an instance", want: `proxy p cannot start: Broken: the cause`,
			link: "/proxies/default/p", cause: func(h *fakeHost) {
				h.change("pq", fleet.Verdict{}, func(p *fleet.Proxy) { p.Provisioned = false })
				for name, reason := range map[string]string{"p": "Broken", "q": v1alpha1.ReasonProvisioning} {
					status := v1alpha1.ProxyStatus{
						Conditions: condition(v1alpha1.ConditionReady, metav1.ConditionFalse, reason),
					}
					creates(&v1alpha1.Proxy{
						Namespace: "default", Name: name, Status: status,
					})(h)
				}
			}},

		{
			name: "a failing pool", want: `pool eu: the cause`, link: pools,
			cause: pool(condition(v1alpha1.ConditionReady, metav1.ConditionFalse, "Broken")),
		},
		{
			name: "unowned proxies", want: `pool eu: the cause`, link: pools,
			cause: pool(condition(v1alpha1.ConditionUnownedProxies, metav1.ConditionTrue, "Found")),
		},
		{
			name: "a failing provider", want: `provider cloud: the cause`, link: "/providers?provider=cloud",
			cause: cloud(v1alpha1.ProviderHealthStatus{
				Conditions: condition(v1alpha1.ConditionReady, metav1.ConditionFalse, "Broken"),
			}),
		},
		{
			name: "a provider's warning", want: `provider cloud: the cause`, link: "/providers?provider=cloud",
			cause: cloud(v1alpha1.ProviderHealthStatus{
				Targets: []v1alpha1.ProviderTarget{{Message: provider.WarningPrefix + "the cause"}},
			}),
		},
		{name: "a removed provider", want: `provider old is not in the providers file.*`,
			link: "/providers?provider=old", cause: func(h *fakeHost) {
				h.change("p", fleet.Verdict{Health: fleet.Healthy}, func(p *fleet.Proxy) { p.Provider = "old" })
			}},
		{
			name: "a spent Budget",
			want: `budget eu: the cause; to change it, run epx edit budget default/eu`, link: "/costs",
			cause: budget(condition(v1alpha1.BudgetConditionExhausted,
				metav1.ConditionTrue, v1alpha1.BudgetReasonSpent)),
		},
		{
			name: "a nearly spent Budget",
			want: `budget eu: the cause; to change it, run epx edit budget default/eu`, link: "/costs",
			cause: budget(condition(v1alpha1.BudgetConditionExhausted,
				metav1.ConditionFalse, v1alpha1.BudgetReasonNearlySpent)),
		},
		{
			name: "a Budget for a mistyped principal",
			want: `budget eu: none of its principals \(alcie\) has a token.*`,
			link: "/costs", cause: budgetFor(true, "alcie"),
		},
		{name: "only one principal of a Budget has no token", cause: budgetFor(true, "alice", "bob")},
		{name: "only a Budget for the administrator", cause: budgetFor(true, "default")},
		{name: "only a Budget for everybody", cause: budgetFor(true)},
		{name: "only a Budget for a principal of another token file", cause: budgetFor(false, "bob")},
		{
			name: "a Budget without effect",
			want: `budget eu: the cause; to change it, run epx edit budget default/eu`, link: "/costs",
			cause: budget(condition(v1alpha1.BudgetConditionEffective, metav1.ConditionFalse, "Broken")),
		},

		{
			name: "a stalled crawl", want: `shop.example: the crawl stands still.*`,
			link: site, report: stalledFor(map[string]string{"default": "shop.example"}),
		},
		{name: "blocked requests", want: `shop.example has blocked 20 of 50 recent requests`,
			link: site, report: gatewayapi.Report{Usage: []gatewayapi.Usage{{
				Proxy: "default/p", Principal: "default", Target: "shop.example",
				Connections: 50, Results: gatewayapi.Results{OK: 30, Banned: 20, Tries: 50},
			}}}},
		{name: "a blocked group", want: `shop.example blocks the proxy p; .*`,
			link: site, report: gatewayapi.Report{Blocked: []gatewayapi.BlockedGroup{{
				Namespace: "default", Group: "proxy/p", Host: "shop.example", Principal: "default", NextTrial: 60_000,
			}}}},
		{
			name: "clients that time out", want: `shop.example has a queue that outlasts.*`, link: site,
			report: finding(gatewayapi.Finding{
				Conclusion: gatewayapi.ClientsLeave, Timeout: 10_000, EnoughConnections: 27,
			}),
		},
		{
			name: "a rejected CA", want: `shop.example has a client that keeps rejecting the CA.*`,
			link: site, report: finding(gatewayapi.Finding{Conclusion: gatewayapi.RejectsCA}),
		},
		{
			name: "an unknown block page", want: `shop.example probably sends a block.*`, link: site,
			report: finding(gatewayapi.Finding{Conclusion: gatewayapi.UnknownPage, Responses: 90}),
		},
		{
			name: "a rule that rejects everything",
			want: `shop.example has served no page, and the likely cause is rules.*`, link: site,
			report: finding(gatewayapi.Finding{Conclusion: gatewayapi.RuleMatchesAll, Sign: "rules[0]", Responses: 12}),
		},
	}
}

func stalledFor(hostByPrincipal map[string]string) (r gatewayapi.Report) {
	for principal, host := range hostByPrincipal {
		r.Waiting = append(r.Waiting, gatewayapi.Waiting{
			Principal: principal, Host: host, Cause: gatewayapi.ForExit, Count: 8, Longest: 12_000,
		})
	}
	return r
}

// fakeHost is the data directory of a running epx up. It has the real API with the proxies p to t,
// and Kubernetes in memory.
type fakeHost struct {
	*testing.T
	dir     string
	running standalone.Running
	cluster kube.Client
	fleet   *fleet.Store
	clock   *clocktesting.FakeClock

	store       lease.StoreStats
	cutOffSince time.Time
	unreadable  []client.UnreadableKind
}

// startHost points epx at a host that has the problem.
func startHost(t *testing.T, p problem) *fakeHost {
	h := &fakeHost{T: t, cluster: fakeCluster(t), store: lease.StoreStats{Up: true}}
	serveReport(t, p.report, func(o *server.Options) {
		h.fleet = o.Fleet
		h.clock = o.Clock.(*clocktesting.FakeClock)
		o.Usage = usage.New(o.Clock)
		o.Ledger = ledgerWithStore{o.Ledger, &h.store}
		o.CutOffSince = func() time.Time { return h.cutOffSince }
		o.Unreadable = func() []client.UnreadableKind { return h.unreadable }
		o.Tokens = onlyAlice{}
	})

	h.dir = os.Getenv("EPX_DATA_DIR")
	api := os.Getenv("EGRESS_API")

	// Only a connection is made to the gateway.
	h.running = standalone.Running{PID: os.Getpid(), API: api, Gateway: api}
	if p.cause != nil {
		p.cause(h)
	}

	running, err := json.Marshal(h.running)
	h.must(err)
	h.write("running.json", string(running))
	h.write("epx.json", `{"version": 1, "discoveryToken": "token"}`)
	lock, err := os.OpenFile(h.write("epx.lock", strconv.Itoa(h.running.PID)), os.O_RDWR, 0)
	h.must(err)
	t.Cleanup(func() { lock.Close() })
	_, err = instancelock.TryTake(lock)
	h.must(err)
	return h
}

func (h *fakeHost) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

func (h *fakeHost) write(name, text string) string { return writeFile(h.T, h.dir, name, text) }

func creates(object kube.Object) func(*fakeHost) {
	return func(h *fakeHost) { h.must(h.cluster.Create(h.Context(), object)) }
}

// change gives a verdict to the proxies that the letters name. edit can be nil.
func (h *fakeHost) change(letters string, verdict fleet.Verdict, edit func(*fleet.Proxy)) {
	for _, letter := range letters {
		p := *h.fleet.Get(types.NamespacedName{Namespace: "default", Name: string(letter)})
		if edit != nil {
			edit(&p)
		}
		verdict.Subject = p.Subject()
		h.fleet.Apply(&p)
		h.fleet.SetVerdict(p.Key, verdict)
	}
}

func (h *fakeHost) shrinkDisk() {
	err := syscall.Mount("tmpfs", h.dir, "tmpfs", 0, "size=1500k")
	if errors.Is(err, syscall.EPERM) {
		h.Skip("mounting a file system needs root")
	}
	h.must(err)
	h.Cleanup(func() { h.must(syscall.Unmount(h.dir, syscall.MNT_DETACH)) })
}

type ledgerWithStore struct {
	server.Ledger
	store *lease.StoreStats
}

func (l ledgerWithStore) Stats() lease.Stats {
	stats := l.Ledger.Stats()
	stats.Store = l.store
	return stats
}

const alicesToken = "the-token-of-alice"

// onlyAlice implements server.Tokens.
type onlyAlice struct{}

func (a onlyAlice) Principal(hash [sha256.Size]byte) (server.Principal, bool) {
	principal, known := a.All()[hash]
	return principal, known
}

func (onlyAlice) All() map[[sha256.Size]byte]server.Principal {
	return map[[sha256.Size]byte]server.Principal{sha256.Sum256([]byte(alicesToken)): {Name: "alice"}}
}

func (onlyAlice) Changed() <-chan struct{} { return nil }
