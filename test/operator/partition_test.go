package operator

import (
	"net/http"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// replicaBehind starts a replica that reaches the API server through link.
func (r *replicas) replicaBehind(link *apiLink, args ...string) *operatorProcess {
	return r.service.replica(func(args ...string) *operatorProcess { return r.startWith(link.env, args...) }, args...)
}

func (w *world) electionLease() *coordinationv1.Lease {
	w.Helper()
	lock := &coordinationv1.Lease{}
	fatal(w.T, w.c.Get(w.Context(), client.ObjectKey{Namespace: w.ns, Name: "egress-proxies-operator"}, lock))
	return lock
}

// Clients ask both replicas directly for the two slots of a capped proxy, and never release one.
func TestPartition_TheStandbyFollowsALeaderThatIsCutOffAndNoCapIsExceeded(t *testing.T) {
	tier.Full(t, "it waits for a takeover")
	t.Parallel()
	r, link := newReplicas(t, 70), newAPILink(t)
	r.add("capped", r.external(noContent), func(s *v1alpha1.ProxySpec) { s.MaxConcurrentLeases = new(int32(2)) })
	store := "--lease-store=" + newStore(t, "valkey")
	first := r.replicaBehind(link, store)
	r.allReady()
	second := r.replica(store)
	const forAnHour = `{"ttlSeconds":3600}`
	held := first.crawler(t, testToken).lease("", forAnHour)

	link.set(apiIsSilent)
	began := time.Now()
	eventually.True(t, "the term of the first ends", func() bool { return !first.leads() })

	granted := 0
	eventually.True(t, "the second finds the proxy full", func() bool {
		old, successor := first.crawler(t, testToken).lease("", forAnHour), second.crawler(t, testToken).lease("", forAnHour)
		if old.status == http.StatusCreated {
			t.Error("the first has leased a capped proxy after its term")
		}
		if successor.status == http.StatusCreated {
			granted++
		}
		return successor.status == http.StatusConflict
	})

	timing.AtMost(t, "takeover_after_partition", r.electionLease().Spec.AcquireTime.Sub(began), electionLease)
	if kept := second.crawler(t, testToken).get("/v1/leases/" + held.LeaseID); granted != 1 || kept.status != http.StatusOK {
		t.Errorf("the second has granted %d leases, and the earlier one is %+v", granted, kept)
	}

	if first.wait(t) == nil || !strings.Contains(first.log.String(), "taken over the lease store") {
		t.Error("the first has not ended for its successor")
	}
	fatal(t, second.stop(t))
}

func TestPartition_ALeaderWhoseConnectionDiesKeepsItsTermAndItsWatches(t *testing.T) {
	tier.Full(t, "it waits for longer than a takeover would take")
	t.Parallel()
	r, link := newReplicas(t, 41), newAPILink(t)
	r.add("capped", r.external(noContent))
	store := "--lease-store=" + newStore(t, "valkey")
	leader := r.replicaBehind(link, store)
	r.allReady()
	r.replica(store)
	crawler, before := leader.crawler(t, testToken), r.electionLease()

	link.dropConnections()
	r.add("late", r.external(noContent))
	eventually.True(t, "a renewal after the time of a takeover", func() bool {
		lease := crawler.lease("", `{}`)
		if lease.status != http.StatusCreated {
			t.Fatalf("a request for a capped proxy got %+v", lease)
		}
		crawler.send(http.MethodDelete, "/v1/leases/"+lease.LeaseID, "", "")
		return r.electionLease().Spec.RenewTime.Sub(before.Spec.RenewTime.Time) > electionLease
	})

	if holder := *r.electionLease().Spec.HolderIdentity; holder != *before.Spec.HolderIdentity || leader.hasLogged("cut off") {
		t.Errorf("the holder is %s, and was %s", holder, *before.Spec.HolderIdentity)
	}
	// A ping would have revealed the dead connection only after 45 seconds.
	eventually.Within(20*time.Second).True(t, "the leader manages the new Proxy", func() bool { return r.ready("late") })
}

// Without a store, the first leader does not learn of its successor, and both serve.
func TestPartition_GatewaysLeaveALeaderThatIsCutOffForItsSuccessor(t *testing.T) {
	tier.Full(t, "it waits for a takeover and for the end of a watch")
	t.Parallel()
	x := newOutage(t, 71, 1)
	x.env = nil
	successor := x.service.replica(x.startOperator)

	x.link.set(apiRefuses)
	eventually.True(t, "the successor leads", successor.leads)
	eventually.True(t, "the gateway follows the successor", func() bool {
		return sample(scrape(successor.metrics), "proxy_operator_gateways_connected") == "1"
	})

	eventually.True(t, "the crawler follows the successor", func() bool {
		r := x.crawler.lease("", open)
		return r.status == http.StatusCreated && r.Epoch != x.openLease.Epoch
	})

	x.link.set(apiWorks)
	if x.leader.wait(t) == nil || !strings.Contains(x.leader.log.String(), "another replica has taken the Lease") {
		t.Error("the first has not ended for its successor")
	}
}

// The leader can reach everything except its Lease, and each of its components has work waiting.
func TestPartition_ALeaderChangesNothingAfterItsTerm(t *testing.T) {
	tier.Full(t, "it waits for sweeps that must not happen")
	t.Parallel()
	r, link := newReplicas(t, 72), newAPILink(t)
	p := r.replicaBehind(link, shortElection, "--gc-interval=10s", "--gc-min-age=1m", "--gc-allow-namespaced", "--provider-check-interval=1s",
		"--provider-call-timeout=10m", "--deletion-poll=1s")

	r.add("orphan", r.vm("cloud"))
	r.add("deleted", r.vm("cloud"))
	r.add("expired", r.external(noContent))
	r.allReady()
	// When the term ends, this deletion is waiting for the lookup of its instance. It would
	// continue once the cloud responds.
	asked, respond := r.emulator.HoldAnswer(gcpemulator.Match{Call: "instances.get"})
	r.remove("deleted")
	eventually.Receive(t, "the deletion begins", asked)
	link.set(apiDeniesTheLease)
	eventually.True(t, "the leader is cut off", p.isCutOff)

	calls := r.calls()
	respond()
	r.add("new", r.vm("cloud"))
	fatal(t, r.c.Patch(t.Context(), r.proxy("orphan"), mergePatch(`{"metadata":{"finalizers":null}}`)))
	r.remove("orphan")
	fatal(t, r.c.Patch(t.Context(), r.proxy("expired"), mergePatch(`{"metadata":{"labels":{"`+v1alpha1.LabelLifetime+`":"1s"}}}`)))
	fatal(t, r.c.Delete(t.Context(), &v1alpha1.ProviderHealth{Name: r.named("cloud")}))

	hasHealth := func() bool { return strings.HasPrefix(r.health("cloud", v1alpha1.ConditionReady), "True") }
	// The observer keeps listing instances once a second, so 35 lists span three sweeps of the
	// garbage collector and one sweep for expired lifetimes.
	lists := r.emulator.Calls("instances.aggregatedList")
	eventually.Within(2*time.Minute).True(t, "35 lists", func() bool { return r.emulator.Calls("instances.aggregatedList") > lists+35 })
	if r.calls() != calls || r.get("new").Status.Phase != "" || r.get("expired").DeletionTimestamp != nil || r.gone("expired") || hasHealth() {
		t.Fatalf("after its term, it has made %d changes in the cloud; the new Proxy is %q, the expired one is gone: %t, and the ProviderHealth is back: %t",
			r.calls()-calls, r.get("new").Status.Phase, r.gone("expired"), hasHealth())
	}

	link.set(apiWorks)
	eventually.Within(2*time.Minute).True(t, "it catches up on everything", func() bool {
		// The two leftovers are a VM and its disk.
		return r.ready("new") && r.gone("deleted") && r.gone("expired") && hasHealth() && len(r.emulator.Leftovers()) == 2
	})
	fatal(t, p.stop(t))
}

func TestPartition_ARestoreWithoutTheLeaseLeavesOneLeaderAndEveryInstance(t *testing.T) {
	tier.Full(t, "it waits for two terms")
	t.Parallel()
	x := newOutage(t, 73, 2)

	x.link.set(apiRefuses)
	x.wantCutOff()

	fatal(t, x.c.Delete(t.Context(), x.electionLease()))
	x.link.set(apiWorks)
	if x.leader.wait(t) == nil || !strings.Contains(x.leader.log.String(), "the Lease is gone") {
		t.Error("the first has not ended for the missing Lease")
	}

	x.operator.eventually(t, "/v1/proxies", http.StatusOK)
	x.add("late", x.localProxy())
	x.allReady()
	x.wantLedger("after the restore")
	if n := len(x.processes()); n != 5 || x.get("paid").Status.Instance.Attempt != 1 {
		t.Errorf("there are %d instances", n)
	}
}
