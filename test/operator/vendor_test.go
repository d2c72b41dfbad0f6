package operator

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const sessionCount, sessionPrefix = 1000, "basket"

// exitsOfSessions uses every session once. The sessions alternate between the gateways, beginning
// with the first.
func exitsOfSessions(gateways ...*gatewayProcess) []string {
	const workers = 8
	exits := make([]string, sessionCount)
	var running sync.WaitGroup
	for worker := range workers {
		running.Go(func() {
			for i := worker; i < sessionCount; i += workers {
				g := gateways[i%len(gateways)]
				exits[i] = g.exit(g.site, fmt.Sprint("session=", sessionPrefix, i))
			}
		})
	}
	running.Wait()
	return exits
}

func TestVendor_SessionsKeepDifferentIDsAndABanMovesOne(t *testing.T) {
	tier.Full(t, "it opens thousands of tunnels and restarts the operator")
	t.Parallel()
	for _, kind := range storeKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x := newVendorCrawl(t, demovendor.Username, demovendor.Password, "--lease-store", newStore(t, kind))
			vendor := x.addVendor("http")
			x.allReady()
			a, b := x.startGateway(), x.startGateway()
			// The vendor gives each ID its own address.
			want := exitsOfSessions(a, b)
			if n := len(slices.Compact(slices.Sorted(slices.Values(want)))); n != sessionCount {
				t.Fatalf("%d sessions have %d different exits", sessionCount, n)
			}

			check := func(when string, gateways ...*gatewayProcess) {
				t.Helper()
				for i, exit := range exitsOfSessions(gateways...) {
					if exit != want[i] {
						t.Fatalf("%s, session %d has the exit %q instead of %s", when, i, exit, want[i])
					}
				}
			}
			check("at the other gateway", b, a)

			x.operator.kill(t)
			x.restart()
			fresh := x.startGateway() // It has no cache, so its exits come from the store.
			check("after a restart of the operator", fresh)
			if exit := fresh.exit(x.site, "session=late"); slices.Contains(want, exit) {
				t.Errorf("after the restart, a new session got %s, which another session has", exit)
			}

			want[0] = x.banEightTimes(sessionPrefix+"0", a, b, fresh)
			if slices.Contains(want[1:], want[0]) {
				t.Errorf("the banned session has moved to %s, which another session has", want[0])
			}
			check("after the ban", a, b, fresh)
			for cooldown, err := range x.api.Cooldowns(t.Context(), api.CooldownOptions{}) {
				t.Errorf("the ban started a cooldown: %+v, %v", cooldown, err)
			}
			if i := slices.IndexFunc(vendor.Usernames(), func(name string) bool { return strings.Contains(name, sessionPrefix) }); i >= 0 {
				t.Errorf("the vendor got a client's session ID in %s", vendor.Usernames()[i])
			}
		})
	}
}

// banEightTimes reports a ban of the session's exit from eight workers at once, each of which then
// uses the session. It repeats the report once more afterwards, and returns the one exit that the
// session has moved to.
func (x *vendorCrawl) banEightTimes(session string, gateways ...*gatewayProcess) string {
	banned, header, err := fetch(gateways[0].url("session="+session), nil, "http://"+x.site)
	fatal(x.T, err)
	report := api.Report{Result: api.ResultBanned, Proxy: header.Get("X-Egress-Proxy"), Exit: header.Get("X-Egress-Exit")}
	if report.Exit == "" {
		x.Fatalf("the response names no exit: %v", header)
	}

	var moved sync.Map
	reportAndUse := func(g *gatewayProcess) {
		if err := x.api.ReportSession(x.Context(), session, report); err != nil {
			x.Error(err)
		}
		// Until the gateway has learned of the ban, it uses the old exit, and may then cut that
		// request.
		if !eventually.Holds(func() bool {
			exit, _, err := fetch(g.url("session="+session), nil, "http://"+x.site)
			if err != nil || exit == banned {
				return false
			}
			moved.Store(exit, true)
			return true
		}) {
			x.Errorf("the session does not leave the banned exit %s", banned)
		}
	}

	var workers sync.WaitGroup
	for i := range 8 {
		workers.Go(func() { reportAndUse(gateways[i%len(gateways)]) })
	}
	workers.Wait()

	before, err := x.api.Session(x.Context(), session)
	fatal(x.T, err)
	reportAndUse(gateways[0])
	if after, err := x.api.Session(x.Context(), session); err != nil || after.Exit != before.Exit {
		x.Errorf("a late report moved the session from %s to %q (%v)", before.Exit, after.Exit, err)
	}

	exits := slices.Collect(maps.Keys(maps.Collect(moved.Range)))
	if len(exits) != 1 {
		x.Fatalf("the session has moved to %v, want one exit", exits)
	}
	return exits[0].(string)
}

// addOrdinaryProxy creates a Proxy that does not rotate, and whose exit is 127.0.0.1.
func (x *vendorCrawl) addOrdinaryProxy() {
	loopback := forwardproxy.DestinationPolicy{Allow: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	l := servers.Listen(x.T, servers.AnyPort)
	servers.Proxy(x.T, l, forwardproxy.Config{Dial: forwardproxy.NewDialer(loopback, netip.MustParseAddr("127.0.0.1"), 0)})
	x.add("ordinary", v1alpha1.ProxySpec{Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "127.0.0.1", Port: servers.Port(l)}}, rarelyProbed)
}

// The vendor is probed every five minutes, so the operator learns of the exhausted account from the
// gateway.
func TestVendor_AnExhaustedAccountFailsOverAndReturns(t *testing.T) {
	tier.Full(t, "it waits for the probe that finds the account usable again")
	t.Parallel()
	x := newVendorCrawl(t, demovendor.Username, demovendor.Password)
	vendor := x.addVendor("http")
	x.allReady()
	g := x.startGateway()

	for _, session := range []string{"session=2", "session=3"} {
		if exit := g.exit(x.site, session); !isVendorExit(exit) {
			t.Fatalf("the only Proxy is the vendor, but the exit is %q", exit)
		}
	}

	x.addOrdinaryProxy()
	eventually.True(t, "the gateway uses the other Proxy", func() bool { return g.exit(x.site) == "127.0.0.1" })

	// The workers use tunnels and plain requests, without and with a session.
	var pages [4]atomic.Int32
	stop := keepBusy(len(pages), func(worker int) {
		var parameters []string
		if worker >= 2 {
			parameters = []string{fmt.Sprint("session=", worker)}
		}
		if worker%2 == 0 {
			g.exit(x.site, parameters...)
		} else if _, _, err := fetch(g.url(parameters...), nil, "http://"+x.site); err != nil {
			t.Errorf("worker %d lost a request: %v", worker, err)
		}
		pages[worker].Add(1)
	})
	defer stop()

	await := func(what string, condition func() bool) {
		t.Helper()
		eventually.Within(2*eventually.DefaultLimit).True(t, what, func() bool { return t.Failed() || condition() })
	}
	const pagesEach = 100
	awaitPages := func() {
		for i := range pages {
			before := pages[i].Load()
			await("more pages", func() bool { return pages[i].Load() > before+pagesEach })
		}
	}

	awaitPages()

	vendor.SetFaults(demovendor.Faults{Exhausted: true})
	before := vendor.Connections()
	awaitPages()
	// Each worker can get the error once. The remainder of the limit allows for probes, and for the
	// gateway's trials of a Proxy that it avoids.
	if tries := vendor.Connections() - before; tries > pagesEach/4 {
		t.Errorf("the exhausted vendor got %d connections while each worker fetched at least %d pages", tries, pagesEach)
	}

	await("the reason of the condition", func() bool {
		healthy := conditionText(x.get("http").Status.Conditions, v1alpha1.ConditionHealthy)
		return strings.HasPrefix(healthy, "False "+v1alpha1.ReasonAccountExhausted) && strings.Contains(healthy, "traffic limit")
	})
	if p, err := x.api.Proxy(t.Context(), x.ns, "http"); err != nil || !strings.Contains(p.Exhausted, "traffic limit") {
		t.Errorf("the API shows %+v, %v", p, err)
	}

	awaitPages()
	stop()

	vendor.SetFaults(demovendor.Faults{})
	await("the vendor is used again", func() bool { return x.ready("http") && isVendorExit(g.exit(x.site)) })
	for cooldown, err := range x.api.Cooldowns(t.Context(), api.CooldownOptions{}) {
		t.Errorf("the exhausted account started a cooldown: %+v, %v", cooldown, err)
	}
}
