package operator

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/valkeytest"
)

const testToken = "t0ken-of-the-test"

var storeKinds = []string{"file", "valkey"}

// newStore returns the URL of an empty store.
func newStore(t *testing.T, kind string) string {
	if kind == "file" {
		return "file://" + filepath.Join(t.TempDir(), "leases.db")
	}
	return "valkey://" + valkeytest.New(t, "").Address
}

// stored is an operator with a store that can be restarted on one address. Its External proxies have the attribute name.
type stored struct {
	*testing.T
	crawler
	operator *operatorProcess
	ns       string
	args     []string
}

func newStored(t *testing.T, url string, caps map[string]int32) *stored {
	c, address := cluster(t), ports.Address(t)
	x := &stored{T: t, crawler: crawler{t, &operatorProcess{api: address}, testToken}, ns: newNamespace(t, c)}
	x.args = []string{"--namespace", x.ns, "--installation-id", x.ns, "--lease-store", url, "--discovery-bind-address", address, loopbackAllowed}
	for name, limit := range caps {
		p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: x.ns, Name: name}, Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeExternal, Endpoint: startForwardProxy(t), HealthCheck: &v1alpha1.HealthCheck{URL: "http://origin.test/"},
			Attributes: map[string]v1alpha1.AttributeValue{"kind": "open"},
		}}
		if limit > 0 {
			p.Spec.MaxConcurrentLeases, p.Spec.Attributes["kind"] = &limit, "capped"
		}
		fatal(t, c.Create(t.Context(), p))
		t.Cleanup(func() { c.Delete(context.Background(), p) })
	}
	x.start()
	var list v1alpha1.ProxyList
	fatal(t, c.List(t.Context(), &list, client.InNamespace(x.ns)))
	for i := range list.Items {
		until(t, c, &list.Items[i], "is Ready", func() bool { return list.Items[i].Status.Phase == v1alpha1.PhaseReady })
	}
	return x
}

func (x *stored) start() {
	x.operator = startOperator(x.T, noProviders, x.args...)
	x.at.eventually(x.T, "/v1/proxies", http.StatusOK)
}

func (x *stored) kill() {
	fatal(x.T, x.operator.Process.Kill())
	<-x.operator.ended
}

func (x *stored) awaitLog(text string, times int) {
	x.Helper()
	eventually.True(x.T, "the log says: "+text, func() bool { return strings.Count(x.operator.log.String(), text) >= times })
}

const capped, open = `{"selector":{"kind":"capped"}}`, `{"selector":{"kind":"open"}}`

func (x *stored) wantLease(body string, status int) reply {
	x.Helper()
	r := x.lease("", body)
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
		{"", server.Kill, func() { fatal(t, server.Restart()) }}, // it comes back empty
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
	x.kill()
	x.start()
	for _, l := range leases {
		if r := x.get("/v1/leases/" + l.LeaseID); r.status != http.StatusOK || r.Epoch != leases[0].Epoch {
			t.Errorf("after the restart, %+v is %+v", l, r)
		}
	}

	x.kill()
	server.Do(t, "HSET", "egress-proxies:"+x.ns+":meta", "format", "2")
	x.operator = startOperator(t, noProviders, x.args...)
	if x.operator.wait(t, eventually.DefaultLimit) == nil || !strings.Contains(x.operator.log.String(), "reads only version 1") {
		t.Error("the operator did not fail with a message about the format")
	}
}

func TestStore_ATruncatedFileIsSetAsideAndStartsANewEpoch(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "leases.db")
	x := newStored(t, "file://"+path, map[string]int32{"capped": 1})
	before := x.wantLease(capped, http.StatusCreated)
	x.kill()
	fatal(t, os.Truncate(path, 9000))
	x.start()
	x.awaitLog("the lease store was damaged and has been set aside", 1)
	if aside, _ := filepath.Glob(path + ".damaged-*"); len(aside) != 1 || x.wantLease(capped, http.StatusCreated).Epoch == before.Epoch {
		t.Errorf("the files set aside are %v, or the epoch is the same", aside)
	}
}

func TestStore_APausedLeaderGrantsAndWritesNothingAfterATakeover(t *testing.T) {
	tier.Full(t, "it waits for an election")
	t.Parallel()
	server, r := valkeytest.New(t, ""), newReplicas(t, 181)
	createExternal(t, r.c, r.ns, "first", startForwardProxy(t))
	first := r.replica("--lease-store=valkey://" + server.Address)
	var before reply
	eventually.True(t, "a lease", func() bool {
		before = first.crawler(t, testToken).lease("", "{}")
		return before.status == http.StatusCreated
	})
	createExternal(t, r.c, r.ns, "second", startForwardProxy(t))
	eventually.True(t, "a free proxy", func() bool { return len(first.crawler(t, testToken).get("/v1/proxies?healthy=true").Proxies) == 2 })
	second := r.replica("--lease-store=valkey://"+server.Address).crawler(t, testToken)
	fatal(t, first.Process.Signal(syscall.SIGSTOP))

	var after reply
	eventually.True(t, "a lease from the successor", func() bool { after = second.lease("", "{}"); return after.status == http.StatusCreated })
	if after.Proxy.Name != "second" || after.Epoch != before.Epoch {
		t.Fatalf("the successor granted %+v after %+v", after, before)
	}
	keys := server.Client.DBSize(t.Context()).Val()
	var asking sync.WaitGroup
	for _, path := range []string{"/v1/leases", "/v1/leases/" + before.LeaseID + "/renew", "/v1/leases/" + before.LeaseID + "/report"} {
		conn, err := net.Dial("tcp", first.api)
		fatal(t, err)
		defer conn.Close()
		body := map[bool]string{true: `{"result":"banned"}`, false: "{}"}[strings.HasSuffix(path, "report")]
		fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", path, testToken, len(body), body)
		asking.Go(func() {
			if response, _ := io.ReadAll(conn); len(response) > 0 && !strings.HasPrefix(string(response), "HTTP/1.1 503") {
				t.Errorf("the old leader responded to %s with %s", path, response)
			}
		})
	}
	fatal(t, first.Process.Signal(syscall.SIGCONT))
	_ = first.wait(t, eventually.DefaultLimit) // it exits with an error
	asking.Wait()
	if now := server.Client.DBSize(t.Context()).Val(); now != keys {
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
			service := newService(t, cluster(t), x.ns)
			replica := func(pod string) *operatorProcess {
				pods{t, cluster(t), x.ns}.create(pod, "")
				p := x.startOperator("--lease-store", url, "--leader-elect", "--leader-election-namespace", x.ns, "--pod-name", pod, "--pod-namespace", x.ns)
				service.runs(pod, p.api)
				eventually.True(t, pod+" serves", func() bool { return p.status("/v1/proxies") != 0 })
				return p
			}
			old := replica("old")
			x.operator = &operatorProcess{api: service.listener.Addr().String()}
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
			proxy := func(name string) *v1alpha1.Proxy {
				return &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: x.ns, Name: name}}
			}
			gone := func(name string) bool {
				return apierrors.IsNotFound(x.c.Get(t.Context(), client.ObjectKeyFromObject(proxy(name)), proxy(name)))
			}
			held := api.lease("", `{"selector":{"use":"drain"}}`)
			fatal(t, x.c.Delete(t.Context(), proxy("p0")))

			if kind == "valkey" { // only Valkey allows two replicas at once
				replica("new")
			}
			if fatal(t, old.stop(t)); kind == "file" {
				replica("new")
			}
			// Once the successor has removed an idle proxy, it would also have removed the other one.
			fatal(t, x.c.Delete(t.Context(), proxy("p1")))
			eventually.True(t, "the idle proxy is gone", func() bool { return gone("p1") })
			if r := api.get("/v1/leases/" + held.LeaseID); r.status != http.StatusOK || len(x.processes()) != 4 {
				t.Errorf("the draining proxy's lease is %+v, and %d proxies are running", r, len(x.processes()))
			}
			for i, id := range leases {
				if now := api.get(fmt.Sprint("/v1/sessions/s", i)).LeaseID; id == "" || now != id || g.exit(x.site, session(i)...) != exits[i] {
					t.Errorf("session %d had the lease %q and has %q, or has moved", i, id, now)
				}
			}
			api.send(http.MethodDelete, "/v1/leases/"+held.LeaseID, "", "")
			eventually.True(t, "the drained proxy is gone", func() bool { return gone("p0") })
		})
	}
}
