package operator

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

var storeKinds = []string{"file", "valkey"}

// newStore returns the URL of an empty store.
func newStore(t *testing.T, kind string) string {
	if kind == "file" {
		return "file://" + filepath.Join(t.TempDir(), "leases.db")
	}
	return "valkey://" + valkeytest.New(t, "").Address
}

// stored is an operator with a lease store, and can be restarted on the same address. Its External
// proxies have the attribute "kind", which is "capped" or "open".
type stored struct {
	*world
	api      crawler
	operator *operatorProcess
	args     []string
}

func newStored(t *testing.T, url string, caps map[string]int32) *stored {
	address := ports.Address(t)
	x := &stored{world: newWorld(t), api: crawler{t, &operatorProcess{api: address}, testToken}, args: []string{"--lease-store", url, "--discovery-bind-address", address}}
	for name, limit := range caps {
		spec, kind := x.external(noContent), "capped"
		if spec.MaxConcurrentLeases = &limit; limit == 0 {
			spec.MaxConcurrentLeases, kind = nil, "open"
		}
		x.add(name, spec, rarelyProbed, attribute("kind", kind))
	}

	x.restart()
	x.allReady()
	return x
}

func (x *stored) restart() {
	x.operator = x.start(x.args...)
	x.api.at.eventually(x.T, "/v1/proxies", http.StatusOK)
}

func (x *stored) awaitLog(text string, times int) {
	x.Helper()
	eventually.True(x.T, "the log says: "+text, func() bool { return strings.Count(x.operator.log.String(), text) >= times })
}

const capped, open = `{"selector":{"kind":"capped"}}`, `{"selector":{"kind":"open"}}`

func (x *stored) wantLease(body string, status int) reply {
	x.Helper()
	r := x.api.lease("", body)
	if r.status != status {
		x.Fatalf("%s: got %+v, want the status %d", body, r, status)
	}
	return r
}

func TestStore_OutagesOfValkeyWithholdOnlyCappedProxies(t *testing.T) {
	tier.Full(t, "a stopped server takes seconds to notice")
	t.Parallel()
	server := valkeytest.New(t, "")
	x := newStored(t, "valkey://"+server.Address, map[string]int32{"capped": 100, "open": 0})
	leases := []reply{x.wantLease(capped, http.StatusCreated)}

	for i, c := range []struct {
		logged        string
		start, repair func()
	}{
		{"OOM command not allowed", func() { server.Do(t, "CONFIG", "SET", "maxmemory", "1") }, func() { server.Do(t, "CONFIG", "SET", "maxmemory", "0") }},
		{"", func() { fatal(t, server.Process.Signal(syscall.SIGSTOP)) }, func() { fatal(t, server.Process.Signal(syscall.SIGCONT)) }},
		{"", server.Kill, func() { fatal(t, server.Restart()) }}, // Valkey restarts empty.
	} {
		c.start()
		x.awaitLog("the lease store is unavailable", i+1)
		x.awaitLog(c.logged, 1)
		x.wantLease(capped, http.StatusServiceUnavailable)
		leases = append(leases, x.wantLease(open, http.StatusCreated))

		c.repair()
		x.awaitLog("the lease store is available again", i+1)
		leases = append(leases, x.wantLease(capped, http.StatusCreated))
	}

	server.Do(t, "FLUSHALL")
	leases = append(leases, x.wantLease(capped, http.StatusCreated))
	x.awaitLog("is being rewritten from memory", 2)

	x.operator.kill(t)
	x.restart()
	for _, l := range leases {
		if r := x.api.get("/v1/leases/" + l.LeaseID); r.status != http.StatusOK || r.Epoch != leases[0].Epoch {
			t.Errorf("after the restart, %+v is %+v", l, r)
		}
	}

	x.operator.kill(t)
	server.Do(t, "HSET", "egress-proxies:"+x.ns+":meta", "format", "2")
	x.operator = x.start(x.args...)
	if x.operator.wait(t) == nil || !strings.Contains(x.operator.log.String(), "reads only version 1") {
		t.Error("the operator did not fail with a message about the format")
	}
}

func TestStore_AValkeyThatEvictsIsNamedInTheLogAndTheStatus(t *testing.T) {
	t.Parallel()
	x := newStored(t, "valkey://"+valkeytest.New(t, "maxmemory-policy volatile-lru").Address, map[string]int32{"open": 0})
	x.awaitLog("set maxmemory-policy to noeviction", 1)
	if r := x.api.get("/v1/status"); r.LeaseStore.EvictionPolicy != "volatile-lru" {
		t.Errorf("the status is %+v", r)
	}
}

func TestStore_ATruncatedFileIsSetAsideAndStartsANewEpoch(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "leases.db")
	x := newStored(t, "file://"+path, map[string]int32{"capped": 1})
	before := x.wantLease(capped, http.StatusCreated)

	x.operator.kill(t)
	fatal(t, os.Truncate(path, 9000))
	x.restart()

	x.awaitLog("the lease store was damaged and has been set aside", 1)
	if aside, _ := filepath.Glob(path + ".damaged-*"); len(aside) != 1 || x.wantLease(capped, http.StatusCreated).Epoch == before.Epoch {
		t.Errorf("the files set aside are %v, or the epoch is the same", aside)
	}
}

func TestStore_APausedLeaderGrantsAndWritesNothingAfterATakeover(t *testing.T) {
	tier.Full(t, "it waits for an election")
	t.Parallel()
	server, r := valkeytest.New(t, ""), newReplicas(t, 181)
	r.add("first", r.external(noContent))
	first := r.replica("--lease-store=valkey://" + server.Address)
	var before reply
	eventually.True(t, "a lease", func() bool {
		before = first.crawler(t, testToken).lease("", "{}")
		return before.status == http.StatusCreated
	})

	r.add("second", r.external(noContent))
	eventually.True(t, "a free proxy", func() bool { return len(first.crawler(t, testToken).get("/v1/proxies?healthy=true").Proxies) == 2 })
	second := r.replica("--lease-store=valkey://"+server.Address).crawler(t, testToken)
	fatal(t, first.Process.Signal(syscall.SIGSTOP))

	var after reply
	eventually.True(t, "a lease from the successor", func() bool { after = second.lease("", "{}"); return after.status == http.StatusCreated })
	if after.Proxy.Name != "second" || after.Epoch != before.Epoch {
		t.Fatalf("the successor granted %+v after %+v", after, before)
	}

	// The successor keeps writing to the usage store, so only the keys of the lease store count.
	count := func() int { return len(server.Client.Keys(t.Context(), "egress-proxies:"+r.ns+":entry:*").Val()) }
	keys := count()
	held := "POST /v1/leases/" + before.LeaseID
	first.wakeDeposed(t, map[string]string{"POST /v1/leases": "{}", held + "/renew": "{}", held + "/report": `{"result":"banned"}`})
	if now := count(); now != keys || keys == 0 {
		t.Errorf("the store has %d keys, and had %d", now, keys)
	}
	if r := second.send(http.MethodPost, "/v1/leases/"+before.LeaseID+"/renew", "", "{}"); r.status != http.StatusOK {
		t.Errorf("renewing at the successor: %+v", r)
	}
}

func TestStore_ARollingRestartMovesNoSessionAndShortensNoDrain(t *testing.T) {
	tier.Full(t, "it waits for an election and for the gateways' grace period")
	t.Parallel()
	for i, kind := range storeKinds {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			url, n := newStore(t, kind), 0
			x := startCrawl(t, 182+i, 5, func(s *v1alpha1.ProxySpec) {
				s.Attributes = map[string]v1alpha1.AttributeValue{"use": []v1alpha1.AttributeValue{"drain", "idle", "crawl", "crawl", "crawl"}[n]}
				n++
			})

			fatal(t, x.operator.stop(t))
			service := newService(x.world)
			replica := func() *operatorProcess { return service.replica(x.startOperator, "--lease-store", url) }
			old := replica()
			x.operator = service.front
			g, api := x.startGateway(), x.operator.crawler(t, testToken)

			var exits, leases [6]string
			session := func(i int) []string { return []string{"use=crawl", fmt.Sprint("session=s", i)} }
			for i := range exits {
				exits[i], leases[i] = g.exit(x.site, session(i)...), api.get(fmt.Sprint("/v1/sessions/s", i)).LeaseID
			}

			stop := keepBusy(2, func(worker int) {
				for i, exit := range exits[:3] { // the other three stay idle
					if g.exit(x.site, "use=crawl"); g.exit(x.site, session(i)...) != exit {
						t.Errorf("session %d has moved", i)
					}
				}
			})
			defer stop()
			held := api.lease("", `{"selector":{"use":"drain"}}`)
			x.remove("p0")

			if kind == "valkey" { // only Valkey allows two replicas at once
				replica()
			}
			if fatal(t, old.stop(t)); kind == "file" {
				replica()
			}
			// Once the successor has removed an idle proxy, it would also have removed the other one.
			x.remove("p1")
			eventually.True(t, "the idle proxy is gone", func() bool { return x.gone("p1") })
			if r := api.get("/v1/leases/" + held.LeaseID); r.status != http.StatusOK || len(x.processes()) != 4 {
				t.Errorf("the draining proxy's lease is %+v, and %d proxies are running", r, len(x.processes()))
			}

			for i, id := range leases {
				if now := api.get(fmt.Sprint("/v1/sessions/s", i)).LeaseID; id == "" || now != id || g.exit(x.site, session(i)...) != exits[i] {
					t.Errorf("session %d had the lease %q and has %q, or has moved", i, id, now)
				}
			}

			api.send(http.MethodDelete, "/v1/leases/"+held.LeaseID, "", "")
			eventually.True(t, "the drained proxy is gone", func() bool { return x.gone("p0") })
		})
	}
}
