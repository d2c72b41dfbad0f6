package usage

import (
	"fmt"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestSum_CoversTheWindowAndForgetsAfterADay(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC))
	s := New(clock)
	for range 48 * 60 {
		s.Add("a", "ns/p", "shop.example", Totals{Connections: 1})
		s.Add("b", "ns/p", "shop.example", Totals{Bans: 1})
		clock.Step(time.Minute)
	}

	for window, want := range map[time.Duration]int64{
		time.Minute: 5, 15 * time.Minute: 15, time.Hour: 60, 3 * time.Hour: 180, Retention: 1440,
	} {
		if got := s.Sum(ByProxy, "", window)["ns/p"]; got != (Totals{Connections: want, Bans: want}) {
			t.Errorf("%v: got %+v, want %d of each", window, got, want)
		}
	}

	if got := s.Sum(ByPrincipal, "a", time.Hour); len(got) != 1 || got["a"] != (Totals{Connections: 60}) {
		t.Errorf("one principal sees %+v", got)
	}
	if n := len(s.proxies.series["a"]["ns/p"]); n > 12+26 {
		t.Errorf("a series has %d buckets", n)
	}
	if n := len(s.recent["a"]); n > 60+5 {
		t.Errorf("the history has %d buckets", n)
	}
	if n := len(s.latest[ownedKey{"a", "shop.example"}]); n > 15+5 {
		t.Errorf("the history of a target has %d buckets", n)
	}

	clock.Step(Retention + time.Hour)
	if s.Add("c", "ns/q", "", Totals{}); s.proxies.count != 1 {
		t.Errorf("%d series are left", s.proxies.count)
	}
}

func TestAdd_BroadCrawlLosesNoTotalAndLeavesRoom(t *testing.T) {
	s := New(clocktesting.NewFakeClock(time.Now()))
	for i := range 2 * maxTargets {
		s.Add("broad", "ns/p", fmt.Sprint("site", i), Totals{Connections: 1})
	}
	s.Add("narrow", "ns/p", "shop.example", Totals{Connections: 1})
	got := s.Sum(ByTarget, "", time.Hour)
	named := len(got) - 2
	if named > maxTargetsPerPrincipal || got[gatewayapi.Other].Connections != int64(2*maxTargets-named) ||
		got["shop.example"].Connections != 1 {
		t.Errorf("%d targets, with %+v under other", len(got), got[gatewayapi.Other])
	}
	if len(s.latest) > len(got) {
		t.Errorf("%d targets have a history", len(s.latest))
	}
}

func TestAdd_AFullTableMakesRoomForAnotherPrincipalAndLosesNoTraffic(t *testing.T) {
	s := New(clocktesting.NewFakeClock(time.Unix(1e9, 0)))
	for i := range maxProxies {
		s.Add(fmt.Sprint("greedy", i%4), fmt.Sprint("ns/p", i), fmt.Sprint("site", i), Totals{Connections: 1})
	}

	for i := range 10 {
		s.Add("late", fmt.Sprint("ns/p", i), fmt.Sprint("site", i), Totals{Connections: 1})
	}
	for by, most := range map[By]int{ByProxy: maxProxies, ByTarget: maxTargets} {
		if got := s.Sum(by, "late", time.Hour); len(got) != 10 {
			t.Errorf("by %s, the late principal has %v", by, got)
		}

		var connections int64
		series := 0
		for _, principal := range []string{"greedy0", "greedy1", "greedy2", "greedy3", "late"} {
			for _, sum := range s.Sum(by, principal, time.Hour) {
				connections += sum.Connections
				series++
			}
		}

		if connections != maxProxies+10 || series > most+4 { // each principal's (other) comes on top
			t.Errorf("by %s, there are %d connections in %d series", by, connections, series)
		}
	}
}

func TestAdd_ABusySiteDisplacesIdleOnes(t *testing.T) {
	clock := clocktesting.NewFakeClock(midnight)
	s := New(clock)
	s.Add("a", "ns/p", "largest.example", Totals{Connections: 1e6})
	for i := range maxTargetsPerPrincipal {
		s.Add("a", "ns/p", fmt.Sprint("earlier", i), Totals{Connections: 1000})
	}
	clock.Step(time.Hour)

	const rounds = 3 * maxTargetsPerPrincipal / 50
	for round := range rounds {
		s.Add("a", "ns/p", "busy.example", Totals{Connections: 2})
		s.Add("a", "ns/p", "leased.example", Totals{Bans: 2})
		for i := range 50 {
			s.Add("a", "ns/p", fmt.Sprint("once", round, "-", i), Totals{Connections: 1})
		}
	}

	got := s.Sum(ByTarget, "a", Retention)
	for host, want := range map[string]Totals{
		"busy.example": {Connections: 2 * rounds}, "leased.example": {Bans: 2 * rounds},
		"largest.example": {Connections: 1e6},
	} {
		if got[host] != want {
			t.Errorf("%s has %+v, want %+v", host, got[host], want)
		}
	}

	if history := s.TargetHistory("a", "busy.example",
		latestSpan); history["2030-01-01T01:00:00Z"].Connections != 2*rounds {
		t.Errorf("the history of the busy site is %v", history)
	}
}

func TestAdd_ANewProxyDisplacesReplacedOnes(t *testing.T) {
	clock := clocktesting.NewFakeClock(midnight)
	s := New(clock)
	for i := range maxProxies {
		s.Add("a", fmt.Sprint("ns/replaced", i), "shop.example", Totals{Connections: 5})
	}
	clock.Step(time.Hour)
	s.Add("a", "ns/new", "shop.example", Totals{Connections: 1})
	if got := s.Sum(ByProxy, "a", time.Minute); len(got) != 1 || got["ns/new"].Connections != 1 {
		t.Errorf("the last minute has %v", got)
	}
}

func TestActivity_ANewBanDisplacesTheOldestOfTheLargestPrincipal(t *testing.T) {
	clock := clocktesting.NewFakeClock(midnight)
	a := NewActivity(clock)
	ban := func(principal, host string) {
		a.Add(&Traffic{Principal: principal, Host: host, Bans: 1})
		clock.Step(time.Millisecond)
	}
	ban("narrow", "shop.example")
	for i := range maxBannedSites {
		ban("broad", fmt.Sprint("site", i))
	}

	ban("broad", "last.example")
	clock.Step(time.Minute)
	for host, want := range map[string]int{"shop.example": 1, "last.example": 1, "site0": 0} {
		if rows := a.Summary(ActivityQuery{By: BySite, Host: host, Limit: 1}).Rows; len(rows) != want {
			t.Errorf("%s has %d rows, want %d", host, len(rows), want)
		}
	}
}
