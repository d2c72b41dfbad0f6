package operator

import (
	"net/http"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const leaseRequest = `{"target":"shop.example"}`

// TestLeasesAndKeysEndWithTheirLedger restarts the operator, with and without a standby to take
// over. The new epoch tells clients that earlier leases and idempotency keys are no longer valid.
func TestLeasesAndKeysEndWithTheirLedger(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.add("one", w.external(noContent))

	start := func(more ...string) (*operatorProcess, crawler) {
		p := w.start(append(more, "--leader-elect", shortElection)...)
		return p, p.crawler(t, testToken)
	}
	awaitAvailable := func(who crawler) {
		t.Helper()
		eventually.True(t, "the proxy offered", func() bool { return len(who.get("/v1/proxies?healthy=true").Proxies) == 1 })
	}

	var epochs []string
	// leases checks that the proxy's only slot can be leased, and that the idempotency key then
	// refers to that lease.
	leases := func(who crawler) reply {
		t.Helper()
		got := who.lease("the-key", leaseRequest)
		if got.status != http.StatusCreated || got.Epoch == "" || slices.Contains(epochs, got.Epoch) {
			t.Fatalf("the first lease of an operator: %+v, epochs before %v", got, epochs)
		}
		epochs = append(epochs, got.Epoch)
		if again := who.lease("the-key", leaseRequest); again.status != http.StatusCreated || again.LeaseID != got.LeaseID || again.Epoch != got.Epoch {
			t.Fatalf("the same key: %+v, want the lease %s again", again, got.LeaseID)
		}
		if other := who.lease("the-key", `{}`); other.status != http.StatusUnprocessableEntity {
			t.Fatalf("the same key with another body: %+v", other)
		}
		if more := who.lease("another-key", leaseRequest); more.status != http.StatusConflict {
			t.Fatalf("a second place on a proxy with one: %+v", more)
		}
		return got
	}

	wantForgotten := func(who crawler, old reply) {
		t.Helper()
		if got := who.get("/v1/leases/" + old.LeaseID); got.status != http.StatusNotFound || got.Error != "unknown_lease" {
			t.Errorf("a lease of before: %+v", got)
		}
		if got := who.send(http.MethodPost, "/v1/leases/"+old.LeaseID+"/renew", "", `{}`); got.status != http.StatusNotFound {
			t.Errorf("renewing a lease of before: %+v", got)
		}
		if got := who.send(http.MethodPost, "/v1/leases/"+old.LeaseID+"/report", "", `{"result":"banned"}`); got.status != http.StatusNotFound {
			t.Errorf("a report on a lease of before: %+v", got)
		}
	}

	first, atFirst := start()
	awaitAvailable(atFirst)
	before := leases(atFirst)

	second, atSecond := start()
	second.eventually(t, "/v1/proxies", http.StatusServiceUnavailable)
	if got := atSecond.lease("the-key", leaseRequest); got.status != http.StatusServiceUnavailable || got.Error != "not_leader" {
		t.Errorf("a standby: %+v", got)
	}

	fatal(t, first.stop(t))
	// The second replica takes over.
	awaitAvailable(atSecond)
	wantForgotten(atSecond, before)
	after := leases(atSecond)
	if after.LeaseID == before.LeaseID {
		t.Error("the key yields a lease of the leader before")
	}

	fatal(t, second.stop(t))
	// After a restart, the startup hold withholds a capped proxy, because earlier leases may still
	// be in use.
	third, atThird := start("--lease-startup-hold=1h")
	awaitAvailable(atThird)
	wantForgotten(atThird, after)
	if got := atThird.lease("the-key", leaseRequest); got.status != http.StatusConflict || got.Considered != 1 || got.Unhealthy != 1 {
		t.Errorf("a proxy with a cap during the hold: %+v", got)
	}
	fatal(t, third.stop(t))
}
