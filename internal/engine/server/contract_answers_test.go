package server

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/listener"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// collector sends requests and notes which of the contract's answers came back.
type collector struct {
	t    *testing.T
	c    *apiContract
	seen map[string]bool
}

// get sends a request as it is and returns the answer, which f.raw has held against the contract.
func (col *collector) get(f *fixture, text string) answer {
	col.t.Helper()
	r, err := http.ReadRequest(bufio.NewReader(strings.NewReader(text)))
	if err != nil {
		col.t.Fatal(err)
	}

	a := f.raw(col.t, []byte(text))
	o, _ := col.c.find(r.Method, r.URL)
	code := ""
	if a.StatusCode >= 400 {
		code = a.code(col.t)
	}
	col.seen[answerName(o, a.StatusCode, code)] = true
	return a
}

// call writes a request with a token and a body.
func call(name, body string, headers ...string) string {
	method, path, _ := strings.Cut(name, " ")
	return fmt.Sprintf("%s %s HTTP/1.1\r\nHost: x\r\n%s%sContent-Length: %d\r\n\r\n%s",
		method, path, bearer, lines(headers), len(body), body)
}

// sample is a valid request of each operation.
var sample = map[string][2]string{
	"GET /healthz":                          {"GET /healthz", ""},
	"GET /openapi.json":                     {"GET /openapi.json", ""},
	"GET /v1/proxies":                       {"GET /v1/proxies", ""},
	"GET /v1/proxies/{namespace}/{name}":    {"GET /v1/proxies/ns/a", ""},
	"POST /v1/leases":                       {"POST /v1/leases", `{}`},
	"GET /v1/leases/{id}":                   {"GET /v1/leases/x", ""},
	"DELETE /v1/leases/{id}":                {"DELETE /v1/leases/x", ""},
	"POST /v1/leases/{id}/renew":            {"POST /v1/leases/x/renew", `{}`},
	"POST /v1/leases/{id}/report":           {"POST /v1/leases/x/report", `{"result":"ok"}`},
	"DELETE /v1/cooldowns":                  {"DELETE /v1/cooldowns?proxy=ns/a", ""},
	"DELETE /v1/targets/{target}/cooldowns": {"DELETE /v1/targets/shop.example/cooldowns", ""},
	"GET /v1/leases":                        {"GET /v1/leases", ""},
	"GET /v1/cooldowns":                     {"GET /v1/cooldowns", ""},
	"POST /v1/cooldowns":                    {"POST /v1/cooldowns", `{"proxy":"ns/a","result":"ok"}`},
	"GET /v1/sessions/{id}":                 {"GET /v1/sessions/x", ""},
	"DELETE /v1/sessions/{id}":              {"DELETE /v1/sessions/x", ""},
	"POST /v1/sessions/{id}/report":         {"POST /v1/sessions/x/report", `{"result":"ok"}`},
	"GET /v1/access":                        {"GET /v1/access", ""},
	"GET /v1/status":                        {"GET /v1/status", ""},
	"GET /v1/providers/{name}/check":        {"GET /v1/providers/cloud/check", ""},
	"GET /v1/activity":                      {"GET /v1/activity", ""},
	"GET /v1/holders":                       {"GET /v1/holders", ""},
	"GET /v1/sites":                         {"GET /v1/sites", ""},
	"GET /v1/budgets":                       {"GET /v1/budgets", ""},
	"GET /v1/requests":                      {"GET /v1/requests", ""},
	"GET /v1/standings":                     {"GET /v1/standings", ""},
	"GET /v1/memory":                        {"GET /v1/memory", ""},
	"GET /v1/usage":                         {"GET /v1/usage", ""},
	"other methods":                         {"PATCH /v1/leases", ""},
	"other paths":                           {"GET /v1/nothing", ""},
}

// The contract promises no answer that the API does not give: each of them is provoked here, and
// each answer is held against the contract on its way.
func TestEveryAnswerOfTheContractIsGiven(t *testing.T) {
	col := &collector{t, mustContract(t), map[string]bool{}}
	f := newFixture(t)
	f.put("a")
	standby := newFixture(t, func(o *Options) { o.Leading = func() bool { return false } })
	broken := newFixture(t, func(o *Options) { o.Leading = func() bool { panic("as a test") } })
	crowded := newFixture(t, func(o *Options) { o.Tokens = tokens{"another": {Name: "another"}} })
	crowded.server.public.middleware.running.counts.Add(DefaultPrincipal, listener.DefaultMaxConnections)
	limited := newFixture(t, func(o *Options) {
		o.Token = ""
		o.Tokens = tokens{testToken: {Name: "agent", Hosts: &hostlist.List{Allow: []string{"shop.example"}}}}
	})
	for _, s := range sample {
		plain := call(s[0], s[1])
		col.get(f, plain)
		col.get(f, strings.Replace(plain, bearer, "", 1))
		col.get(f, call(s[0], sized(65537)))
		col.get(standby, plain)
		col.get(limited, plain)
		col.get(broken, plain)
		if strings.Contains(s[0], " /v1/") && s[0] != "GET /v1/nothing" && !strings.HasPrefix(s[0], "PATCH") {
			col.get(crowded, plain)
		}
		if strings.HasPrefix(s[0], "POST") {
			col.get(f, call(s[0], s[1], "Content-Encoding: gzip"))
		}

		// Every route that reads a body rejects a truncated body.
		if s[0] != "GET /healthz" && s[0] != "GET /v1/nothing" && !strings.HasPrefix(s[0], "PATCH") {
			col.get(f, strings.Replace(plain, "Content-Length: ", "Content-Length: 1", 1))
		}
	}
	col.lives(f)
	col.ends(f)
	col.overload()
	col.storeDown()
	col.crowdedLists()
	col.sessions()
	col.narrowed()
	col.providerChecks()

	var missing []string
	for _, want := range col.c.everyAnswer() {
		if !col.seen[want] {
			missing = append(missing, want)
		}
	}
	if len(missing) > 0 {
		t.Errorf("answers of the contract that the API never gave:\n%s", strings.Join(missing, "\n"))
	}
	if names := slices.Sorted(func(yield func(string) bool) {
		for name := range col.c.operations {
			if _, ok := sample[name]; !ok && !yield(name) {
				return
			}
		}
	}); len(names) > 0 {
		t.Errorf("operations without a sample: %v", names)
	}
}

// lives provokes the responses of the operations on an active lease, including their errors.
func (col *collector) lives(f *fixture) {
	l := f.acquire(col.t, `{}`)
	col.get(f, call("GET /v1/leases/"+l.LeaseID, ""))
	col.get(f, call("POST /v1/leases/"+l.LeaseID+"/renew", `{}`))
	col.get(f, call("POST /v1/leases/"+l.LeaseID+"/renew", `{"ttlSeconds":0}`))
	col.get(f, call("POST /v1/leases/"+l.LeaseID+"/report", `{"result":"ok"}`))
	col.get(f, call("POST /v1/leases/"+l.LeaseID+"/report", `{}`))
	col.get(f, call("POST /v1/leases", `{"ttlSeconds":0}`))
	col.get(f, call("POST /v1/leases", `{"namespace":"other"}`))
	col.get(f, call("POST /v1/leases", `{}`, "Idempotency-Key: k"))
	col.get(f, call("POST /v1/leases", `{ }`, "Idempotency-Key: k"))
	col.get(f, call("GET /v1/proxies/ns/nobody", ""))
	col.get(f, call("DELETE /v1/cooldowns?proxy=ns/nobody", ""))
	col.get(f, call("POST /v1/cooldowns", `{"proxy":"ns/nobody","result":"ok"}`))
	col.get(f, call("POST /v1/cooldowns", `{"proxy":"ns/a"}`))
}

// ends provokes the responses about a lease that has ended.
func (col *collector) ends(f *fixture) {
	short, long := f.acquire(col.t, `{"ttlSeconds":1}`), f.acquire(col.t, `{"ttlSeconds":3600}`)
	f.clock.Step(time.Second)
	both := func(l leaseView) {
		col.get(f, call("GET /v1/leases/"+l.LeaseID, ""))
		col.get(f, call("POST /v1/leases/"+l.LeaseID+"/renew", `{}`))
	}
	both(short)
	f.ledger.Withdraw(f.fleet.Get(types.NamespacedName{Namespace: "ns", Name: "a"}).LeaseKey())
	both(long)
	f.put("a", func(p *fleet.Proxy) { p.Attempt = 2 })
	both(long)
}

func (col *collector) overload() {
	f := newFixture(col.t, func(o *Options) {
		ledger, err := lease.New(lease.Options{Fleet: o.Fleet, Clock: o.Clock.(clockWithTicker), MaxLive: 1})
		if err != nil {
			col.t.Fatal(err)
		}
		o.Ledger = ledger
	})
	f.put("a")
	f.acquire(col.t, `{}`)
	col.get(f, call("POST /v1/leases", `{}`))
	putLong(f)
	for range maxLists {
		f.server.public.lists.slots.all <- struct{}{}
	}
	col.get(f, call("GET /v1/proxies", ""))
}

// withoutStore is a ledger whose store has become unavailable for renewals.
type withoutStore struct{ Ledger }

func (withoutStore) Renew(context.Context, string, string, time.Duration) (lease.Lease, error) {
	return lease.Lease{}, lease.ErrStoreUnavailable
}

func (col *collector) storeDown() {
	f := newFixture(col.t, func(o *Options) { o.Ledger = withoutStore{o.Ledger} })
	f.put("a")
	held, err := f.ledger.Acquire(col.t.Context(), lease.Request{TTL: time.Minute})
	if err != nil {
		col.t.Fatal(err)
	}
	col.get(f, call("POST /v1/leases/"+held.ID+"/renew", `{}`))
}

// crowdedLists provokes the rejection of long lists of leases and cooldowns.
func (col *collector) crowdedLists() {
	f := newFixture(col.t)
	f.put("a")
	for i := range 300 {
		f.server.o.Usage.Add("default", fmt.Sprint("ns/proxy", i), "shop.example", usage.Totals{Connections: 1})
		l := f.acquire(col.t, `{}`)
		f.want(col.t, http.StatusNoContent, http.MethodPost, "/v1/leases/"+l.LeaseID+"/report",
			fmt.Sprintf(`{"result":"banned","target":"site%d.example"}`, i))
	}

	for i := range 300 {
		if _, err := f.ledger.Acquire(col.t.Context(), lease.Request{
			Principal: fmt.Sprint("crawler-number-", i), TTL: time.Minute,
		}); err != nil {
			col.t.Fatal(err)
		}
	}

	for range maxLists {
		f.server.public.lists.slots.all <- struct{}{}
	}
	f.server.o.Archive.Add("default", "shop.example", "ns/pool/own", usage.Figures{TrafficCost: 1})
	col.get(f, call("GET /v1/usage?by=site", ""))
	for i := range 300 {
		f.server.o.Activity.Add(&usage.Traffic{Principal: "default", Host: fmt.Sprintf("site%d.example", i)})
	}

	col.get(f, call("GET /v1/activity?limit=1", ""))
	col.get(f, call("GET /v1/activity", ""))
	col.get(f, call("GET /v1/holders", ""))
	col.get(f, call("GET /v1/sites", ""))
	col.get(f, call("GET /v1/budgets", ""))
	col.get(f, call("GET /v1/leases", ""))
	col.get(f, call("GET /v1/cooldowns", ""))
	col.get(f, call("GET /v1/usage", ""))
}

// sessions provokes the responses about a session, and the gateway's credentials.
func (col *collector) sessions() {
	f := newFixture(col.t, func(o *Options) { o.Gateway.Token = "token-of-the-gateways" })
	f.put("a")
	f.acquire(col.t, `{"session":"short","ttlSeconds":1}`)
	f.acquire(col.t, `{"session":"long"}`)
	col.get(f, call("GET /v1/access", ""))
	col.get(f, call("GET /v1/sessions/long", ""))
	col.get(f, call("POST /v1/leases", `{"session":"long","namespace":"ns"}`))
	col.get(f, call("POST /v1/sessions/long/report", `{"result":"ok"}`))
	col.get(f, call("POST /v1/sessions/long/report", `{}`))
	f.clock.Step(time.Second)
	col.get(f, call("GET /v1/sessions/short", ""))
	f.put("a", func(p *fleet.Proxy) { p.Attempt = 2 })
	col.get(f, call("GET /v1/sessions/long", ""))
}

// narrowed provokes what a principal is told of a lease on a proxy that it sees no longer.
func (col *collector) narrowed() {
	ring := newRing("a", "ns")
	f := newFixture(col.t, open, ring.use)
	f.put("a")
	again := call("POST /v1/leases", `{}`, "Idempotency-Key: k")
	col.get(f, again)
	ring.set("a", "elsewhere")
	col.get(f, again)
}
