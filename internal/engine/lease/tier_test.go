package lease

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

func onTier(tier policy.Tier) func(*fleet.Proxy) { return func(p *fleet.Proxy) { p.Tier = tier } }

func wantOn(t *testing.T, what string, l Lease, want string) {
	t.Helper()
	if l.Proxy.Key != name(want) {
		t.Errorf("%s is on %s, want %s", what, l.Proxy.Key.Name, want)
	}
}

func TestTier_ALeaseMovesUpOnlyWhileNothingCheaperIsFree(t *testing.T) {
	t.Parallel()
	for _, gateway := range []string{"", "g"} { // a gateway prefers proxies without a cap
		f := newFixture(t)
		f.put("own", withCap(2))
		f.put("capped", withCap(1), onTier(1))
		f.put("vendor", onTier(1))
		f.put("dearest", onTier(2))
		req := ask("shop.example")
		req.Gateway = gateway

		first := f.acquire(t, req)
		wantOn(t, "the first lease", first, "own")
		wantOn(t, "the second lease", f.acquire(t, req), "own")
		wantOn(t, "the third lease", f.acquire(t, req), map[string]string{"": "capped", "g": "vendor"}[gateway])
		f.clock.Step(req.TTL)
		wantOn(t, "a lease after the others have expired", f.acquire(t, req), "own")
	}
}

func TestTier_ChangesInPlace(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("a")
	f.put("b", onTier(1))
	cheap := ask("")
	cheap.Bars = policy.Bars{{Tiers: policy.Above(1)}}

	held := f.acquire(t, cheap)
	f.put("a", onTier(2))
	_, err := f.ledger.Renew(t.Context(), held.ID, held.Principal, time.Minute)
	wantErr(t, "Renew", err, nil)
	f.unhealthy("b")
	if refused := f.refused(t, cheap); refused != (NoMatchError{Considered: 1, Unhealthy: 1, Barred: true}) {
		t.Errorf("got %+v", refused)
	}
}

func TestTier_ASessionStaysOnADearerTierUntilItIsBarred(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.put("vendor", onTier(1))
	req := ask("shop.example")
	req.Session.ID = "s"
	f.acquire(t, req)
	f.put("own")
	wantOn(t, "the session", f.acquire(t, req), "vendor")
	req.Bars = policy.Bars{{Tiers: policy.Above(0)}}
	wantOn(t, "the barred session", f.acquire(t, req), "own")
	req.Bars = nil
	wantErr(t, "EndSession", f.ledger.EndSession(t.Context(), req.Principal, "s"), nil)
	wantOn(t, "the session after its end", f.acquire(t, req), "own")
}

func TestTier_TheLimitOfASiteHoldsForWaitingRequestsSessionsAndPools(t *testing.T) {
	t.Parallel()
	index := site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.example"}, BarredTiers: policy.Above(0)},
	})
	f := newFixture(t, func(o *Options) { o.Sites = func() *site.Index { return index } })
	f.ledger.SetPool(poolOnTier("dear", 1))
	if refused := f.refused(t, ask("shop.example")); refused != (NoMatchError{Barred: true}) {
		t.Errorf("with only a dearer pool, got %+v", refused)
	}

	f.put("own", withCap(1))
	held := f.acquire(t, ask("shop.example"))
	req := ask("www.shop.example")
	req.Wait = time.Minute
	_, w, _ := f.tryOrQueue(req)
	f.put("vendor", onTier(1))
	wantOn(t, "a lease for another site", f.acquire(t, ask("news.example")), "vendor")

	forShop := ask("images.example")
	forShop.Gateway, forShop.Session = "g", Session{ID: "s", Target: "shop.example"}
	f.refused(t, forShop)
	f.wantDemand(t, "while a request waits", map[string]int{"dear": 0})
	wantErr(t, "Release", f.ledger.Release(held.ID, held.Principal), nil)
	served, err := f.lastTry(w)
	wantErr(t, "the wait", err, nil)
	wantOn(t, "the request that waited", served, "own")
}

func poolOnTier(poolName string, tier policy.Tier) Pool {
	p := poolIn("de", poolName)
	p.Tier = tier
	return p
}

func (f *fixture) wantDemand(t *testing.T, when string, want map[string]int) {
	t.Helper()
	for pool, n := range want {
		if demand, _ := f.ledger.Observe(name(pool), nil); demand.Waiting != n {
			t.Errorf("%s, the pool %s has a demand of %d, want %d", when, pool, demand.Waiting, n)
		}
	}
}

func TestDemand_ALeaseThatMovesUpCountsForTheCheapestPoolThatCanServeIt(t *testing.T) {
	t.Parallel()
	var woken []types.NamespacedName
	f := newFixture(t, withSites, func(o *Options) {
		o.OnDemand = func(pool types.NamespacedName) { woken = append(woken, pool) }
	})
	f.put("vendor", onTier(2))
	for _, p := range []Pool{poolOnTier("dear", 2), poolOnTier("middle", 1), poolOnTier("own", 0)} {
		f.ledger.SetPool(p)
	}

	f.next(t, ask("shop.example"))
	if demand, _ := f.ledger.Observe(name("own"), nil); demand.Waiting != 0 ||
		demand.LastRefused.IsZero() || !slices.Equal(woken, []types.NamespacedName{name("own")}) {
		t.Errorf("a short lease has left the demand %+v, and has woken %v", demand, woken)
	}

	f.acquire(t, ask("shop.example"))
	f.acquire(t, ask("shop.example"))
	f.acquire(t, ask("news.example"))
	forbidden := ask("news.example")
	forbidden.Gateway, forbidden.Bars = "g", policy.Bars{{Tiers: policy.Below(2)}}
	f.acquire(t, forbidden)
	f.wantDemand(t, "at first", map[string]int{"own": 3, "middle": 0, "dear": 0})
	f.reportGateway(t, GatewayReport{Gateway: "g", Blocked: ownBlocked})
	f.wantDemand(t, "after a block", map[string]int{"own": 1, "middle": 2, "dear": 0})
	f.ledger.SetPool(poolOnTier("middle", 3))
	f.wantDemand(t, "after a change of tier", map[string]int{"own": 1, "middle": 0, "dear": 0})
	f.clock.Step(time.Minute)
	f.wantDemand(t, "after the leases have expired", map[string]int{"own": 0})
}

func TestDemand_AMemberInCooldownIsUnusableForALeaseThatMovedUp(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.ledger.SetPool(poolOnTier("own", 0))
	f.put("member", inPool("own"))
	f.put("vendor", onTier(1))
	f.report(t, f.acquire(t, ask("shop.example")), "shop.example")

	for _, want := range []bool{false, true} {
		if _, uses := f.ledger.Observe(name("own"), []string{"member"}); uses[0].Unusable != want {
			t.Errorf("Unusable is %t, want %t", uses[0].Unusable, want)
		}
		f.acquire(t, ask("shop.example"))
	}
}

func TestDemand_ReportedMovesAreReplacedAndLapse(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withSites)
	f.ledger.SetPool(poolOnTier("own", 0))
	moved := func(n int) []MovedUp { return []MovedUp{{Target: "shop.example", Tier: 1, Count: n}} }
	for _, step := range []struct {
		what   string
		report GatewayReport
		want   int
	}{
		{"a report", GatewayReport{Gateway: "g", MovedUp: moved(5)}, 5},
		{"another gateway's", GatewayReport{Gateway: "h", MovedUp: moved(2)}, 7},
		{"an uncounted one", GatewayReport{Gateway: "g", Uncounted: true}, 7},
		{"a lower count", GatewayReport{Gateway: "g", MovedUp: moved(1)}, 3},
		{"a block", GatewayReport{Gateway: "h", Blocked: ownBlocked}, 0},
		{"the exit of its gateway", GatewayReport{Gateway: "h", Leaving: true}, 1},
	} {
		f.reportGateway(t, step.report)
		f.wantDemand(t, "after "+step.what, map[string]int{"own": step.want})
	}

	f.clock.Step(GatewaySilence + time.Second)
	f.wantDemand(t, "after a silence", map[string]int{"own": 0})
}

func TestDemand_AWaitingRequestCountsForTheLowestTierThatCanGrow(t *testing.T) {
	t.Parallel()
	f := newFixture(t, withSites)
	own := poolOnTier("own", 0)
	f.ledger.SetPool(poolOnTier("dear", 1))
	f.ledger.SetPool(own)
	req := ask("shop.example")
	req.Wait = time.Minute
	f.tryOrQueue(req)
	f.wantDemand(t, "at first", map[string]int{"own": 1, "dear": 0})
	f.reportGateway(t, GatewayReport{Gateway: "g", Blocked: ownBlocked})
	f.wantDemand(t, "while the cheaper pool is blocked", map[string]int{"own": 0, "dear": 1})
	f.reportGateway(t, GatewayReport{Gateway: "g"})
	own.Full = true
	f.ledger.SetPool(own)
	f.wantDemand(t, "while the cheaper pool is full", map[string]int{"own": 0, "dear": 1})
}
