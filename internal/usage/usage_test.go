package usage

import (
	"fmt"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

func TestSum_CoversTheWindowAndForgetsAfterADay(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Date(2030, 1, 2, 0, 0, 0, 0, time.UTC))
	s := New(clock)
	for range 48 * 60 {
		s.Add("a", "ns/p", "shop.example", Totals{Connections: 1})
		s.Add("b", "ns/p", "shop.example", Totals{Bans: 1})
		clock.Step(time.Minute)
	}
	for window, want := range map[time.Duration]int64{time.Minute: 5, 15 * time.Minute: 15, time.Hour: 60, 3 * time.Hour: 180, Retention: 1440} {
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
	if n := len(s.latest[ownedTarget{"a", "shop.example"}]); n > 15+5 {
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
	if len(got) != maxTargetsPerPrincipal+2 || got[gatewayapi.Other].Connections != 2*maxTargets-maxTargetsPerPrincipal || got["shop.example"].Connections != 1 {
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
