package operator

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// electionLease is the default duration of the election Lease, which these tests' replicas use.
const electionLease = 15 * time.Second

// replicas are operators of one installation behind a Service, with a cloud.
type replicas struct {
	*cloudOnHost
	service *service
}

func newReplicas(t *testing.T, subnet int) *replicas {
	t.Helper()
	x := newCloudOnHost(t, subnet)
	return &replicas{x, newService(x.world)}
}

func (r *replicas) replica(args ...string) *operatorProcess {
	r.Helper()
	return r.service.replica(r.start, append([]string{"--provider-call-timeout=5s", "--clock-skew-allowance=0s", "--drain-timeout=1s"}, args...)...)
}

// leaseOnNewConnection requests a lease over a new connection. It returns the status, or 0 if there
// was no response within a second.
func (r *replicas) leaseOnNewConnection(body string) int {
	req, err := http.NewRequest(http.MethodPost, r.service.front.url()+"/v1/leases", strings.NewReader(body))
	fatal(r.T, err)
	req.Header.Set("Authorization", "Bearer "+testToken)
	res, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Second}).Do(req)
	if err != nil {
		return 0
	}
	res.Body.Close()
	return res.StatusCode
}

// TestTheStandbyTakesOverWithinTheElectionLease kills or suspends the leader while it creates
// instances. The standby must lead within the duration of the election Lease and then grant leases.
// Each Proxy must get exactly one instance, in its first attempt.
func TestTheStandbyTakesOverWithinTheElectionLease(t *testing.T) {
	t.Parallel()
	for i, c := range []struct {
		name   string
		signal syscall.Signal
	}{{"SIGKILL", syscall.SIGKILL}, {"SIGSTOP", syscall.SIGSTOP}} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := newReplicas(t, 96+i)
			r.add("leased", r.external(noContent))
			first := r.replica()
			crawler := r.service.front.client(t)
			eventually.True(t, "the first leads", func() bool { return first.status("/v1/proxies") == http.StatusOK })
			second := r.replica()
			before, err := crawler.Acquire(t.Context(), client.Request{Wait: 20 * time.Second, TTL: 10 * time.Second})
			fatal(t, err)

			// At the signal, one creation has taken effect but has no response, one is in flight,
			// and one has not begun.
			answered, _ := r.emulator.HoldAnswer(gcpemulator.Match{Call: "instances.insert"})
			r.add("answer-held", r.vm("cloud"))
			<-answered
			arrived, release := r.emulator.Hold(gcpemulator.Match{Call: "instances.insert"})
			r.add("call-held", r.vm("cloud"))
			<-arrived
			fatal(t, first.Process.Signal(c.signal))
			began := time.Now()
			r.add("not-begun", r.vm("cloud"))
			release()

			eventually.True(t, "a lease of the second", func() bool { return r.leaseOnNewConnection(leaseRequest) == http.StatusCreated })
			took := time.Since(began)
			var lock coordinationv1.Lease
			fatal(t, r.c.Get(t.Context(), types.NamespacedName{Namespace: r.ns, Name: "egress-proxies-operator"}, &lock))
			led := lock.Spec.AcquireTime.Sub(began)
			if led <= 0 {
				t.Errorf("the second led %s before the signal", -led)
			}
			timing.AtMost(t, "takeover_after_"+c.name, led, electionLease)
			// Before its first lease the new leader has to start its components and label its Pod.
			timing.AtMost(t, "first_lease_after_"+c.name, took, electionLease+3*time.Second)

			<-before.Done()
			if err := before.Err(); !errors.Is(err, client.ErrExpired) && !errors.Is(err, client.ErrEpochChanged) && !errors.Is(err, client.ErrUnknownLease) {
				t.Errorf("the lease of before ended with %v", err)
			}

			names := []string{"answer-held", "call-held", "not-begun"}
			if c.signal == syscall.SIGSTOP {
				// The old leader resumes in the middle of its calls, while the other replica leads.
				first.wakeDeposed(t, map[string]string{"GET /v1/proxies": "", "POST /v1/leases": "{}"})
			}

			for _, name := range names {
				eventually.Within(2*time.Minute).True(t, name+" Ready", func() bool { return r.ready(name) })
				if a := r.get(name).Status.Instance.Attempt; a != 1 {
					t.Errorf("%s is of attempt %d", name, a)
				}
			}
			if left := r.emulator.Leftovers(); len(left) != 2*len(names) { // a VM and its disk each
				t.Errorf("there are %v", left)
			}

			r.remove(names...)
			eventually.Within(time.Minute).True(t, "nothing left", func() bool { return len(r.emulator.Leftovers()) == 0 })
			fatal(t, second.stop(t))
		})
	}
}

// TestAFormerLeaderCutsNoDrainShort resumes a suspended leader while a Proxy is being deleted. That
// leader sees no lease on the Proxy, because the lease is in its successor's ledger.
func TestAFormerLeaderCutsNoDrainShort(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, 119)
	first := r.replica("--drain-timeout=10m")
	r.add("leased", r.vm("cloud"))
	eventually.Within(2*time.Minute).True(t, "Ready", func() bool { return r.ready("leased") })
	second := r.replica("--drain-timeout=10m")

	fatal(t, first.Process.Signal(syscall.SIGSTOP))
	eventually.Within(time.Minute).True(t, "a lease of the second", func() bool { return r.leaseOnNewConnection(`{"ttlSeconds":600}`) == http.StatusCreated })
	r.remove("leased")
	eventually.True(t, "it drains", func() bool { return strings.Contains(r.provisioned("leased"), "for active leases to end") })

	first.wakeDeposed(t, nil)
	if n := r.emulator.Calls("instances.delete"); n != 0 {
		t.Errorf("%d calls to delete the leased VM", n)
	}
	fatal(t, second.stop(t))
}

// TestARollOutLosesNoAcquire replaces the replicas one by one, as a Deployment does, while crawlers
// keep requesting leases. Every request must be granted, although it may be delayed. A lease that
// is held during the rollout must end as documented.
func TestARollOutLosesNoAcquire(t *testing.T) {
	t.Parallel()
	r := newReplicas(t, 98)
	for i := range 6 {
		r.add(fmt.Sprintf("external-%d", i), r.external(noContent))
	}
	leader := r.replica()
	eventually.True(t, "six proxies on offer", func() bool {
		return len(leader.crawler(t, testToken).get("/v1/proxies?healthy=true").Proxies) == 6
	})

	standby := r.replica()
	crawler := r.service.front.client(t)
	held, err := crawler.Acquire(t.Context(), client.Request{TTL: time.Minute})
	fatal(t, err)

	var granted atomic.Int64
	stop := keepBusy(4, func(int) {
		lease, err := crawler.Acquire(context.Background(), client.Request{TTL: time.Minute, Wait: 20 * time.Second})
		if err != nil {
			t.Errorf("a request for a lease failed: %v", err)
			return
		}
		granted.Add(1)
		lease.Release(context.Background()) // The lease may have ended with its ledger.
	})
	defer stop()

	traffic := func(when string) {
		at := granted.Load()
		eventually.True(t, "traffic "+when, func() bool { return granted.Load() > at+50 || t.Failed() })
	}

	for range 3 {
		next := r.replica() // the surge Pod of the rollout
		traffic("before")
		fatal(t, leader.stop(t))
		traffic("after")
		leader, standby = standby, next
	}
	stop()

	eventually.Within(time.Minute).True(t, "the end of the lease whose ledger is gone", func() bool { return held.Err() != nil })
	if err := held.Err(); !errors.Is(err, client.ErrEpochChanged) && !errors.Is(err, client.ErrUnknownLease) {
		t.Errorf("the lease that was held ended with %v", err)
	}
	for _, p := range []*operatorProcess{standby, leader} {
		fatal(t, p.stop(t))
	}
}
