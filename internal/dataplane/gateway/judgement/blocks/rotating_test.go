package blocks_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func disposable(n int) blocks.Exit {
	return blocks.Exit{ID: fmt.Sprint(n), Group: "vendor", Rotating: true}
}

func newSite(now time.Time) *blocks.Site {
	return blocks.NewTable(anyPage).Open(blocks.Key{Site: "shop.test"}, "shop.test", "team", now)
}

// drop refuses e and forgets it, as a gateway does.
func drop(s *blocks.Site, e blocks.Exit, now time.Time) {
	refuse(s, e, now)
	s.Observe(blocks.Disposal{ID: e.ID}, now)
}

func TestSite_BlocksAVendorAfterTenRefusedExitsInARow(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	for n := range 9 {
		drop(s, disposable(n), now)
	}
	serve(s, disposable(9), now)

	for n := 10; n < 20; n++ {
		if standing := s.Availability(disposable(n), now).Access; standing != blocks.Open {
			t.Fatalf("after %d refusals in a row, a new exit has the standing %d", n-10, standing)
		}
		drop(s, disposable(n), now)
	}

	// A new ID is no new member, which would get a try at once.
	if got := s.Availability(disposable(20), now); got.Access != blocks.GroupBlocked ||
		!got.Until.Equal(now.Add(time.Minute)) {
		t.Errorf("after ten refusals, a new exit has the standing %d for %v", got.Access, got.Until.Sub(now))
	}
}

func TestSite_BansOfExitsThatHaveWorkedNeverBlockAVendorAndLeaveNothing(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	before := heapInUse()
	for n := range 10_000 {
		e := disposable(n)
		serve(s, e, now)
		if effects := refuse(s, e, now); !has[blocks.Drop](effects) || s.Group(e.Group).Blocked {
			t.Fatalf("refusal %d has the effects %v; blocked: %t", n, effects, s.Group(e.Group).Blocked)
		}
		s.Observe(blocks.Disposal{ID: e.ID}, now)
	}

	if grown := heapInUse() - before; grown > 100<<10 {
		t.Errorf("10,000 forgotten exits take %d KiB", grown>>10)
	}
	runtime.KeepAlive(s)
}

func TestDisposal_ClearsOnlyThatExit(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	refuse(s, disposable(0), now)
	refuse(s, disposable(1), now)
	s.Observe(blocks.Disposal{ID: disposable(0).ID}, now)

	for n, want := range []blocks.Access{blocks.Open, blocks.Excluded} {
		if got := s.Availability(disposable(n), now).Access; got != want {
			t.Errorf("exit %d has the standing %d, want %d", n, got, want)
		}
	}
}

func TestProhibition_BlocksOneGroupForAnHourOrUntilItIsUnbanned(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	want := func(when string, e blocks.Exit, after time.Duration, standing blocks.Access) {
		t.Helper()
		if got := s.Availability(e, now.Add(after)).Access; got != standing {
			t.Errorf("%s: group %s has the standing %d, want %d", when, e.Group, got, standing)
		}
	}
	s.Observe(blocks.Prohibition{Group: "vendor"}, now)
	want("at once", blocks.Exit{ID: "a", Group: "own", GroupSize: 1}, 0, blocks.Open)
	want("before the hour is over", disposable(0), time.Hour-time.Second, blocks.GroupBlocked)
	want("after an hour", disposable(0), time.Hour, blocks.Open)

	// The trial meets the prohibition again, and ends in the order that a gateway uses.
	trial := now.Add(time.Hour)
	if !s.Availability(disposable(0), trial).Trial {
		t.Fatal("the request after an hour is no trial")
	}
	s.Observe(blocks.Sending{Exit: disposable(0)}, trial)
	s.Observe(blocks.TrialOver{Exit: disposable(0)}, trial)
	s.Observe(blocks.Disposal{ID: disposable(0).ID}, now)
	s.Observe(blocks.Prohibition{Group: "vendor"}, trial)
	want("after a failed trial", disposable(1), 2*time.Hour-time.Second, blocks.GroupBlocked)

	s.Observe(blocks.Unban{Exits: map[string]bool{"endpoint": true}, Groups: map[string]bool{"vendor": true}}, trial)
	want("once it is unbanned", disposable(1), time.Hour, blocks.Open)
}
