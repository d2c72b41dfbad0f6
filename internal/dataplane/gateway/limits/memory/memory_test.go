package memory

import (
	"context"
	"math"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const mib = 1 << 20

type stayingClient struct{}

func (stayingClient) Left() bool { return false }

func newTestBudget(shared bool) *Budget {
	return NewBudget(Limits{Total: 64 * mib, Optional: 16 * mib}, func() bool { return shared }, clock.RealClock{})
}

func reserveAtOnce(b *Budget, principal string) bool {
	return b.Requests.Reserve(context.Background(), principal, RequestCost, stayingClient{}, time.Time{})
}

// fill returns how many requests of principal are admitted without waiting.
func fill(b *Budget, principal string) (requests int) {
	for reserveAtOnce(b, principal) {
		requests++
	}
	return requests
}

func mayHold(b *Budget, principal string) bool {
	account := b.Optional.Of(principal)
	if !account.Take(1) {
		return false
	}
	account.Release(1)
	return true
}

func TestBudget_RefusesOptionalDataBeforeItRefusesRequests(t *testing.T) {
	for _, shared := range []bool{false, true} {
		b := newTestBudget(shared)
		for mayHold(b, "a") {
			if !reserveAtOnce(b, "a") {
				t.Fatal("a request was refused while a body could be held")
			}
		}

		if further := fill(b, "a"); further < 30 || b.Used() > 64*mib {
			t.Errorf("shared: %v; %d further requests were admitted, and %d bytes are used", shared, further, b.Used())
		}
	}
}

func TestBudget_CountsAllUsesAgainstOneTotal(t *testing.T) {
	b := newTestBudget(false)
	if !b.Connections.Of("a").Take(30*mib) || !b.Optional.Of("a").Take(10*mib) || !b.NewCache().Resize(4*mib) {
		t.Fatal("an empty budget has no room")
	}
	if got, want := fill(b, "a"), 20*mib/RequestCost; got != want {
		t.Errorf("%d requests were admitted, want %d", got, want)
	}
}

func TestBudget_LeavesRoomForTheRequestsAndBodiesOfAnotherPrincipal(t *testing.T) {
	b := newTestBudget(true)
	greedy := fill(b, "greedy")
	if !mayHold(b, "other") {
		t.Error("the other principal cannot hold a body")
	}
	if other := fill(b, "other"); other < greedy/5 {
		t.Errorf("the principals run %d and %d requests", greedy, other)
	}
}

func TestBudget_WithoutALimitBoundsOnlyOptionalData(t *testing.T) {
	b := NewBudget(Limits{}, func() bool { return true }, clock.RealClock{})
	for range 2000 {
		if !reserveAtOnce(b, "a") {
			t.Fatal("a request was refused")
		}
	}

	if account := b.Optional.Of("a"); account.Take(defaultOptional+1) || !account.Take(defaultOptional) {
		t.Error("optional data does not have its default room")
	}
}

func TestRequests_AreAdmittedInTheirOrderAsOthersEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget(false)
		fill(b, "a")
		admitted := make(chan int, 3)
		for i := range cap(admitted) {
			go func() {
				if b.Requests.Reserve(t.Context(), "a", RequestCost, stayingClient{}, time.Now().Add(time.Hour)) {
					admitted <- i
				}
			}()
			synctest.Wait()
		}

		for i := range cap(admitted) {
			b.Requests.Release("a", RequestCost)
			if reserveAtOnce(b, "a") {
				t.Error("a new request has overtaken the queue")
			}
			synctest.Wait()
			if len(admitted) != 1 || <-admitted != i {
				t.Fatalf("request %d is not the only one that was admitted", i)
			}
		}
	})
}

func TestRequests_ASmallerOneDoesNotOvertakeAStreamThatWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget(false)
		fill(b, "a")
		before := b.Used()
		go b.Requests.Reserve(t.Context(), "a", 2*RequestCost, stayingClient{}, time.Now().Add(time.Hour))
		synctest.Wait()
		b.Requests.Release("a", RequestCost)
		if reserveAtOnce(b, "a") || b.Requests.Waiting() != 1 {
			t.Error("the room for one smaller request has been given away")
		}

		b.Requests.Release("a", RequestCost)
		if b.Requests.Waiting() != 0 || b.Used() != before {
			t.Errorf("%d requests wait and %d bytes are used, want none and %d", b.Requests.Waiting(), b.Used(), before)
		}
	})
}

func TestRequests_NoticeTheRoomThatConnectionsLeave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBudget(false)
		b.Connections.Of("a").Take(mib)
		fill(b, "a")
		time.AfterFunc(time.Second, func() { b.Connections.Of("a").Release(mib) })
		if !b.Requests.Reserve(t.Context(), "a", RequestCost, stayingClient{},
			time.Now().Add(time.Second+2*timing.Recheck)) {
			t.Error("the request was not admitted")
		}
	})
}

func TestCache_GetsAQuarterOfTheOptionalRoomAndCanAlwaysShrink(t *testing.T) {
	b := newTestBudget(true)
	cache := b.NewCache()
	if cache.Resize(4*mib+1) || !cache.Resize(4*mib) {
		t.Error("the cache does not end at a quarter")
	}

	fill(b, "a")
	fill(b, "b")
	if !cache.Resize(mib) || cache.Resize(4*mib) || b.Optional.Used() != mib {
		t.Errorf("the cache has %d bytes of a full budget", b.Optional.Used())
	}
}

func TestLimitsOf_FollowsTheLimitsOfTheProcess(t *testing.T) {
	for process, want := range map[Process]Limits{
		{}:                                  {Optional: 64 * mib},
		{Go: 512 * mib}:                     {Total: 256 * mib, Optional: 64 * mib},
		{Go: 1024 * mib}:                    {Total: 512 * mib, Optional: 128 * mib},
		{Go: 1024 * mib, Cgroup: 128 * mib}: {Total: 64 * mib, Optional: 16 * mib},
		{Cgroup: 128 * mib}:                 {Total: 64 * mib, Optional: 16 * mib},
		{Cgroup: 1024 * mib}:                {Total: 512 * mib, Optional: 64 * mib},
	} {
		if got := LimitsOf(process); got != want {
			t.Errorf("%+v gives %+v, want %+v", process, got, want)
		}
	}
}

func TestReadProcess_HasTheLimitOfGo(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(-1))
	for limit, want := range map[int64]int{512 * mib: 512 * mib, math.MaxInt64: 0} {
		debug.SetMemoryLimit(limit)
		if got := ReadProcess().Go; got != want {
			t.Errorf("got %d, want %d", got, want)
		}
	}
}
