package operator

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

var killCaps = map[string]int32{"one": 1, "two": 2, "open-1": 0, "open-2": 0}

// leaseOp is a call on the capped proxies. An acquisition without an ID was rejected.
type leaseOp struct{ verb, id, proxy string }

// leaseModel has the proxy of each live lease as its state.
var leaseModel = porcupine.Model{
	Init:  func() any { return map[string]string{} },
	Equal: func(a, b any) bool { return maps.Equal(a.(map[string]string), b.(map[string]string)) },
	Step: func(state, input, _ any) (bool, any) {
		live, op := maps.Clone(state.(map[string]string)), input.(leaseOp)
		switch {
		case op.verb == "renew":
			return live[op.id] != "", live
		case op.verb == "release":
			delete(live, op.id)
			return true, live
		case op.id == "":
			return len(live) == 3, live
		}
		live[op.id] = op.proxy
		onProxy := slices.DeleteFunc(slices.Collect(maps.Values(live)), func(p string) bool { return p != op.proxy })
		return len(onProxy) <= int(killCaps[op.proxy]), live
	},
}

// killHistory is what clients have seen across the kills.
type killHistory struct {
	*stored
	// clock orders the calls. life counts the kills.
	clock, life, rounds atomic.Int64

	mu  sync.Mutex
	ops []porcupine.Operation
	// doubts holds the periods of the acquisitions that were repeated. A try that never reached the
	// store can still have made the ledger reject another acquisition.
	doubts    [][2]int64
	sessions  map[int]string
	cooldowns []string
	epochs    map[string]bool
}

// sendUntilServed repeats a request until it gets a response other than 503.
func (h *killHistory) sendUntilServed(method, path, key, body string) (r reply, tries int) {
	if !eventually.Holds(func() bool {
		tries++
		r = h.api.send(method, path, key, body)
		return r.status != 0 && r.status != http.StatusServiceUnavailable
	}) {
		h.Errorf("%s %s is not answered: %+v", method, path, r)
	}

	h.mu.Lock()
	defer h.mu.Unlock()
	if r.Epoch != "" {
		h.epochs[r.Epoch] = true
	}
	return r, tries
}

func (h *killHistory) record(call int64, op leaseOp) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops = append(h.ops, porcupine.Operation{Input: op, Call: call, Return: h.clock.Add(1)})
}

// round takes, renews and releases a capped lease. It also uses the worker's session, and sometimes
// reports a ban.
func (h *killHistory) round(worker int) {
	n, call := h.rounds.Add(1), h.clock.Add(1)
	l, tries := h.sendUntilServed(http.MethodPost, "/v1/leases", fmt.Sprint("key-", n), `{"selector":{"kind":"capped"},"ttlSeconds":3600}`)
	if tries > 1 {
		h.mu.Lock()
		h.doubts = append(h.doubts, [2]int64{call, h.clock.Add(1)})
		h.mu.Unlock()
	}

	if h.record(call, leaseOp{"acquire", l.LeaseID, l.Proxy.Name}); l.status != http.StatusCreated {
		h.useSession(worker)
		return
	}

	call = h.clock.Add(1)
	if r, _ := h.sendUntilServed(http.MethodPost, "/v1/leases/"+l.LeaseID+"/renew", "", `{"ttlSeconds":3600}`); r.status != http.StatusOK {
		h.Errorf("the lease %s was lost: %+v", l.LeaseID, r)
	}
	h.record(call, leaseOp{verb: "renew", id: l.LeaseID})

	// A release that is the last write before a kill may be lost. So it is complete only once the
	// same process has acknowledged a later write.
	call = h.clock.Add(1)
	for life := int64(-1); life != h.life.Load() && !h.Failed(); {
		life = h.life.Load()
		h.sendUntilServed(http.MethodDelete, "/v1/leases/"+l.LeaseID, "", "")
		h.useSession(worker)
	}
	h.record(call, leaseOp{verb: "release", id: l.LeaseID})

	// A proxy can have cooldowns for at most 1,024 targets.
	if target := fmt.Sprintf("site-%d.example", n); n%10 == 0 && n < 9000 {
		if r, _ := h.sendUntilServed(http.MethodPost, "/v1/leases/"+l.LeaseID+"/report", "", `{"result":"banned","target":"`+target+`"}`); r.status != http.StatusNoContent {
			h.Errorf("the late report on %s: %+v", l.LeaseID, r)
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		h.cooldowns = append(h.cooldowns, target)
	}
}

func (h *killHistory) useSession(worker int) {
	r, _ := h.sendUntilServed(http.MethodPost, "/v1/leases", "", fmt.Sprintf(`{"selector":{"kind":"open"},"session":"s%d","ttlSeconds":3600}`, worker))

	h.mu.Lock()
	defer h.mu.Unlock()
	if known := h.sessions[worker]; r.LeaseID == "" || known != "" && known != r.LeaseID {
		h.Errorf("session %d had the lease %s, and got %+v", worker, known, r)
	}
	h.sessions[worker] = r.LeaseID
}

func TestStore_KillsUnderLoadLoseNothingThatWasAcknowledged(t *testing.T) {
	t.Parallel()
	kills := 3
	if tier.All() {
		kills = 55
	}

	for i, kind := range storeKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			h := &killHistory{stored: newStored(t, newStore(t, kind), killCaps), sessions: map[int]string{}, epochs: map[string]bool{}}
			h.args = append(h.args, "--cooldown-window=1h")
			stop := keepBusy(5, h.round)
			defer stop()

			random := rand.New(rand.NewPCG(uint64(i), 1))
			for range kills {
				goal := h.clock.Load() + 10 + random.Int64N(200)
				eventually.True(t, "more load", func() bool { return h.clock.Load() >= goal || t.Failed() })
				h.operator.kill(t)
				h.life.Add(1)
				h.restart()
			}
			stop()

			for _, target := range h.cooldowns {
				if page := h.api.get("/v1/cooldowns?target=" + target); len(page.Cooldowns) != 1 {
					t.Errorf("%s has %d cooldowns", target, len(page.Cooldowns))
				}
			}

			ops := slices.DeleteFunc(h.ops, func(op porcupine.Operation) bool {
				return op.Input.(leaseOp).id == "" && slices.ContainsFunc(h.doubts, func(d [2]int64) bool { return d[0] <= op.Return && op.Call <= d[1] })
			})
			if result := porcupine.CheckOperationsTimeout(leaseModel, ops, 5*time.Minute); result != porcupine.Ok || len(h.epochs) != 1 {
				t.Errorf("the check for linearizability says %s, and the epochs are %v", result, h.epochs)
			}
			t.Logf("%d kills, %d operations on capped proxies, %d cooldowns", kills, len(ops), len(h.cooldowns))
		})
	}
}
