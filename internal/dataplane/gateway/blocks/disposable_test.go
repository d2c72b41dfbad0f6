package blocks_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

func disposable(n int) blocks.Exit {
	return blocks.Exit{ID: fmt.Sprint(n), Group: "vendor", Disposable: true}
}

func newSite(now time.Time) *blocks.Site {
	return blocks.NewTable().Open(blocks.Key{Site: "shop.test"}, "shop.test", "team", now)
}

// drop refuses e and forgets it, as a gateway does.
func drop(s *blocks.Site, e blocks.Exit, now time.Time) {
	s.Refuse(e, now)
	s.Forget(e.ID)
}

func TestSite_BlocksAVendorAfterTenRefusedExitsInARow(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	for n := range 9 {
		drop(s, disposable(n), now)
	}
	s.Normal(disposable(9), blocks.Response{Sent: now}, now)
	for n := 10; n < 20; n++ {
		if standing, _ := s.Standing(disposable(n), now); standing != blocks.Open {
			t.Fatalf("after %d refusals in a row, a new exit has the standing %d", n-10, standing)
		}
		drop(s, disposable(n), now)
	}
	// A new ID is no new member, which would get a try at once.
	if standing, until := s.Standing(disposable(20), now); standing != blocks.Blocked || !until.Equal(now.Add(time.Minute)) {
		t.Errorf("after ten refusals, a new exit has the standing %d for %v", standing, until.Sub(now))
	}
}

func TestSite_BansOfExitsThatHaveWorkedNeverBlockAVendorAndLeaveNothing(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	before := heapInUse()
	for n := range 100_000 {
		e := disposable(n)
		s.Normal(e, blocks.Response{Sent: now}, now)
		if bans := s.Refuse(e, now).Bans; len(bans) != 1 || s.IsBlocked(e.Group) {
			t.Fatalf("refusal %d banned %v; blocked: %t", n, bans, s.IsBlocked(e.Group))
		}
		s.Forget(e.ID)
	}
	if grown := heapInUse() - before; grown > 1<<20 {
		t.Errorf("100,000 forgotten exits take %d KiB", grown>>10)
	}
	runtime.KeepAlive(s)
}

func TestForget_ClearsOnlyThatExit(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	s.Refuse(disposable(0), now)
	s.Refuse(disposable(1), now)
	s.Forget(disposable(0).ID)
	for n, want := range []blocks.Standing{blocks.Open, blocks.Excluded} {
		if got, _ := s.Standing(disposable(n), now); got != want {
			t.Errorf("exit %d has the standing %d, want %d", n, got, want)
		}
	}
}

func TestProhibit_BlocksOneGroupForAnHourOrUntilItIsForgiven(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	want := func(when string, e blocks.Exit, after time.Duration, standing blocks.Standing) {
		t.Helper()
		if got, _ := s.Standing(e, now.Add(after)); got != standing {
			t.Errorf("%s: group %s has the standing %d, want %d", when, e.Group, got, standing)
		}
	}
	s.Prohibit("vendor", now)
	want("at once", blocks.Exit{ID: "a", Group: "own", GroupSize: 1}, 0, blocks.Open)
	want("before the hour is over", disposable(0), time.Hour-time.Second, blocks.Blocked)
	want("after an hour", disposable(0), time.Hour, blocks.Open)

	// The trial meets the prohibition again, and ends in the order that a gateway uses.
	trial := now.Add(time.Hour)
	if !s.Begin(disposable(0), func() bool { return false }, trial) {
		t.Fatal("the request after an hour is no trial")
	}
	s.End(disposable(0), trial)
	s.Forget(disposable(0).ID)
	s.Prohibit("vendor", trial)
	want("after a failed trial", disposable(1), 2*time.Hour-time.Second, blocks.Blocked)

	s.Forgive(map[string]bool{"endpoint": true}, map[string]bool{"vendor": true})
	want("once it is forgiven", disposable(1), time.Hour, blocks.Open)
}
