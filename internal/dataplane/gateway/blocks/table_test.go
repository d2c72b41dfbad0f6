package blocks_test

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
)

func heapInUse() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func visitOnce(table *blocks.Table, host, principal string, now time.Time) {
	s := table.Open(blocks.Key{Site: host}, host, principal, now)
	s.Normal(blocks.Exit{ID: "a", Group: "own"}, blocks.Response{Sent: now}, now)
	s.Learn(blocks.Audience{Principal: principal, Group: "own", Address: host + ":443", Host: host}, blocks.Exit{}, blocks.Control{Path: "/page"}, now)
}

func TestTable_ABroadCrawlStaysBoundedAndLeavesTheSitesOfOthers(t *testing.T) {
	table, now := blocks.NewTable(), time.Now()
	visitOnce(table, "shop.test", "modest", now)
	before := heapInUse()
	for n := range 100_000 {
		visitOnce(table, fmt.Sprintf("host-%d.test", n), "broad", now)
	}
	if grown := heapInUse() - before; grown > 48<<20 {
		t.Errorf("100,000 hosts take %d MiB", grown>>20)
	}
	for _, host := range []string{"shop.test", "host-99999.test"} {
		if table.Get(blocks.Key{Site: host}) == nil {
			t.Errorf("%s was forgotten", host)
		}
	}
}

func TestTable_ForgetsABlockedGroupOnlyAfterItsLongestInterval(t *testing.T) {
	table, now := blocks.NewTable(), time.Now()
	table.Open(blocks.Key{Site: "shop.test"}, "shop.test", "team", now).Refuse(blocks.Exit{ID: "a", Group: "own", GroupSize: 1}, now)
	for _, c := range []struct {
		after   time.Duration
		blocked int
	}{{time.Hour, 1}, {3 * time.Hour, 0}} {
		table.Sweep(now.Add(c.after), nil)
		if got := table.CountBlocked(); got != c.blocked {
			t.Errorf("after %v, %d groups are blocked", c.after, got)
		}
	}
}

func TestSite_BlocksALargeGroupAfterThreeExitsOrTenIfItHasWorked(t *testing.T) {
	for worked, want := range map[bool]int{false: 3, true: 10} {
		now := time.Now()
		s := blocks.NewTable().Open(blocks.Key{}, "", "", now)
		if worked {
			s.Normal(blocks.Exit{ID: "first", Group: "own"}, blocks.Response{Sent: now}, now)
		}
		refused := 0
		for ; !s.IsBlocked("own") && refused < 100; refused++ {
			if bans := s.Refuse(blocks.Exit{ID: fmt.Sprint(refused), Group: "own", GroupSize: 100}, now).Bans; len(bans) > 0 {
				t.Errorf("an exit that never worked was banned: %v", bans)
			}
		}
		if refused != want {
			t.Errorf("worked before: %t: blocked after %d exits, want %d", worked, refused, want)
		}
	}
}
