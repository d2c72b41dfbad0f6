package lease

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// These tests use each part of the ledger without a ledger.

func TestCooldownTable_ExtendsButNeverShortensAndExpiresInOrder(t *testing.T) {
	table, set := newCooldownTable(10), &cooldownSet{}
	start := func(target string, result Result, lasts time.Duration) *cooldown {
		c, _ := table.start(set, cooldownRequest{target: target, result: result, until: epoch.Add(lasts)}, epoch)
		return c
	}
	shop, news := start("shop.example", ResultBanned,
		2*time.Minute), start("news.example", ResultRateLimited, time.Minute)
	start("shop.example", ResultRateLimited, time.Second)
	start("news.example", ResultRateLimited, 3*time.Minute)

	www := policy.Target{Host: "www.shop.example"}
	if got := set.addTo(policy.Cooldown{}, www,
		epoch); got != (policy.Cooldown{Until: epoch.Add(2 * time.Minute), Banned: true}) {
		t.Errorf("a subdomain has %+v", got)
	}
	now := epoch.Add(2 * time.Minute)
	if len(table.setsFor(www, 1)) != 1 || table.takeExpired(now) != shop ||
		table.takeExpired(now) != nil || len(table.setsFor(www, 1)) != 0 {
		t.Error("exactly the cooldown for shop.example must end after two minutes, and leave the index")
	}
	if !shop.ended() || news.ended() {
		t.Errorf("ended: shop %t, news %t", shop.ended(), news.ended())
	}
}

func TestSessionTable_ALostSessionStaysAliveUntilItWouldHaveExpired(t *testing.T) {
	table, id := newSessionTable(time.Minute, newJournal(false)), sessionName("crawler", "s")
	first, second := &record{id: "1", account: &account{}}, &record{
		id: "2", account: &account{}, expires: epoch.Add(time.Hour),
	}
	if table.bind(first, id, [16]byte{}) != nil || table.bind(second, id, [16]byte{}) != first || first.session != nil {
		t.Fatal("a move must return the earlier lease, without its session")
	}

	table.unbind(second, endGone, epoch)
	before := second.expires.Add(-time.Second)
	table.expire(before)
	if s := table.alive(id, before); s == nil || s.lastID != "2" {
		t.Fatalf("before its expiry, the session is %+v", s)
	}

	table.expire(second.expires)
	if len(table.byName) != 0 {
		t.Error("the session is remembered after its expiry")
	}
}

func TestGatewayTable_ASilentGatewayStopsCounting(t *testing.T) {
	table, key := newGatewayTable(0), fleet.LeaseKey{UID: "a"}
	table.record(&GatewayReport{Gateway: "informed", Version: 7, Open: map[string]int{key.ID(): 3}}, nil, epoch)
	table.record(&GatewayReport{Gateway: "behind", Version: 6}, nil, epoch.Add(time.Second))
	for after, want := range map[time.Duration]int{
		GatewaySilence: 4, GatewaySilence + time.Second: 1, GatewaySilence + 2*time.Second: 0,
	} {
		if got := table.users(key, 7, epoch.Add(after)); got != want {
			t.Errorf("after %s a drain waits for %d users, want %d", after, got, want)
		}
	}
}

func TestWaiters_ARepeatedRequestGetsTheLeaseOfTheFirst(t *testing.T) {
	ws := newWaiters(10)
	join := func(body byte) *waiter {
		return ws.join(&claim{Principal: "crawler", Key: "k", Body: [32]byte{body}}, "class", nil)
	}
	first, twin, other := join(1), join(1), join(2)
	ws.answer(first, outcome{lease: Lease{ID: "1"}})
	ws.answerRepeats(&first.claim, Lease{ID: "1"})
	if got, served := twin.served(); !served || got.lease.ID != "1" {
		t.Errorf("the repeated request got %+v", got)
	}
	if _, served := other.served(); served || ws.count != 1 {
		t.Errorf("%d requests wait, want only the one with another body", ws.count)
	}
}

func TestDemandTable_WakesAPoolOncePerObservation(t *testing.T) {
	var woken []string
	table := &demandTable{onDemand: func(key types.NamespacedName) { woken = append(woken, key.Name) }}
	table.blocked = func(fleet.Group, policy.Target) bool { return false }
	placements := map[string]map[string]string{"only": nil}
	table.set(Pool{Key: name("full"), Placements: placements, Full: true})
	table.set(Pool{Key: name("growing"), Placements: placements})
	table.noteWaiting(need{})
	table.noteWaiting(need{})
	table.observe(name("growing"), new(newLines()), slices.Values([]*move{}))
	table.noteRefused(picker.Class{}, epoch) // it counts only for an empty pool
	table.noteWaiting(need{})
	if want := []string{"growing", "growing"}; !slices.Equal(woken, want) {
		t.Errorf("woke %v, want %v", woken, want)
	}
}
