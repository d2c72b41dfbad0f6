package pool

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func TestThousand_RolloutStaysWithinTheSurge(t *testing.T) {
	tier.Full(t, "it reconciles 1,000 members")
	t.Parallel()
	w := started(t, `replicas: 1000`)
	w.edit(`template: {spec: {placement: {image: new}}}`)
	w.settle()
	want(t, "members created", len(w.created), 1000)
	want(t, "fewest Ready members", w.lowestReady, 1000)
	want(t, "members with the new image", w.count(hasImage("new")), 1000)
}

func TestThousand_ADayOfMaxAgeStaysWithinTheBudget(t *testing.T) {
	tier.Full(t, "it reconciles 1,000 members for a simulated day")
	t.Parallel()
	w := started(t, `{replicas: 1000, rotation: {maxAge: 6h, maxPerHour: 400}}`)
	for range 24 * 60 {
		w.step(time.Minute)
	}
	want(t, "most creations in an hour", w.busiestHour(), 400)
	want(t, "fewest Ready members", w.lowestReady, 1000)

	// All members expire together at first, and 400 an hour then take two and a half hours.
	for _, p := range w.proxies {
		if age := w.clock.Since(p.CreationTimestamp.Time); isLive(p) && age > 6*time.Hour+150*time.Minute {
			t.Fatalf("%s is %s old", p.Name, age)
		}
	}

	if n := len(w.created); n < 3000 || n > 4500 {
		t.Errorf("%d members were created in a day, want 3 to 4.5 generations", n)
	}
}

func TestThousand_AStockOutFillsThePoolFromTheOtherPlacement(t *testing.T) {
	tier.Full(t, "it reconciles 1,000 members")
	t.Parallel()
	w := newWorld(t,
		`{replicas: 1000, placements: [{name: a, weight: 3, placement: {zone: a}}, {name: b, placement: {zone: b}}]}`)
	w.quota["a"] = 100
	w.run(2 * time.Minute)
	want(t, "Ready members in a", w.count(inZone("a")), 100)
	want(t, "Ready members in b", w.count(inZone("b")), 900)
	want(t, "reason of the failure", w.pool.Status.Placements[0].Failure.Reason, v1alpha1.ReasonQuotaExceeded)

	clear(w.quota)
	w.writes, w.liveReads = 0, 0
	w.run(20 * time.Minute)
	want(t, "writes after the stock-out has ended", w.writes, 0)
}

func TestThousand_SawtoothLoadDoesNotFlap(t *testing.T) {
	tier.Full(t, "it reconciles 1,000 members")
	t.Parallel()
	w := started(t, `autoscaling: {minReplicas: 1, maxReplicas: 1000, loadPerProxy: 2}`)
	for range 6 { // the load rises to 2,000 within five minutes, and drops to nothing
		for left := 5 * time.Minute; left > 0; left -= 30 * time.Second {
			for range 200 {
				if _, err := w.ledger.Acquire(t.Context(), lease.Request{TTL: left + time.Second}); err != nil {
					t.Fatal(err)
				}
			}
			w.step(30 * time.Second)
		}
		w.step(time.Minute)
	}

	want(t, "members created", len(w.created), 999)
	want(t, "members deleted", len(w.deleted), 0)
	w.run(11 * time.Minute)
	want(t, "members after the delay", len(w.proxies), 1)
}

func TestThousand_ASettledPoolMakesNoRequest(t *testing.T) {
	tier.Full(t, "it reconciles 1,000 members")
	t.Parallel()
	w := started(t, `{autoscaling: {minReplicas: 1000, maxReplicas: 2000}, rotation: {afterBans: 1, maxAge: 24h}}`)
	w.report(w.names(isReady)[0], lease.ResultBanned)
	w.run(2 * time.Minute)
	w.writes, w.liveReads = 0, 0

	for i := range 90 {
		if w.step(time.Minute); i == 30 {
			w.restart()
		}
	}
	want(t, "writes", w.writes, 0)
	want(t, "lists at the API server", w.liveReads, 0)
}
