package blocks_test

import (
	"fmt"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

func heapInUse() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func request(e blocks.Exit, now time.Time) blocks.Request {
	audience := blocks.Audience{Principal: "team", Group: e.Group, Address: "shop.test:443", Host: "shop.test"}
	return blocks.Request{
		Exit: e, Origin: blocks.Origin{Audience: audience, ControlPath: "/control"},
		Sent: now, Path: "/page", Use: ownership.AsSent,
	}
}

func serve(s *blocks.Site, e blocks.Exit, now time.Time) {
	s.ObserveServed(&blocks.Served{Request: request(e, now), Grade: site.Served}, now)
}

func refuse(s *blocks.Site, e blocks.Exit, now time.Time) []blocks.Effect {
	return reject(s, e, site.Sign{Outcome: site.Refused, Name: "challenge", Final: true}, now)
}

// reject gives a request through e and its control requests that sign, and returns the effects.
func reject(s *blocks.Site, e blocks.Exit, sign site.Sign, now time.Time) []blocks.Effect {
	_, effects := s.Judge(blocks.Rejection{Request: request(e, now), Sign: sign}, now)
	for _, effect := range effects {
		send, ok := effect.(blocks.SendControls)
		for ok && s.NextStep(send.Check, now).Kind == blocks.Urgent {
			effects = append(effects, s.Observe(blocks.ControlResult{
				Check: send.Check, Exit: e, Sign: sign, Sent: now,
			}, now)...)
		}
	}
	return effects
}

func has[E blocks.Effect](effects []blocks.Effect) bool {
	return slices.ContainsFunc(effects, func(effect blocks.Effect) bool {
		_, ok := effect.(E)
		return ok
	})
}

func visitOnce(table *blocks.Table, host, principal string, now time.Time) {
	serve(table.Open(blocks.Key{Site: host}, host, principal, now), blocks.Exit{ID: "a", Group: "own"}, now)
}

// Each host serves two pages, because those that serve only one are forgotten long before the table
// is full.
func TestTable_ABroadCrawlStaysBoundedAndLeavesTheSitesOfOthers(t *testing.T) {
	table, now := blocks.NewTable(anyPage), time.Now()
	visitOnce(table, "shop.test", "modest", now)
	before := heapInUse()
	for n := range 8000 {
		host := fmt.Sprintf("host-%d.test", n)
		visitOnce(table, host, "broad", now)
		visitOnce(table, host, "broad", now)
	}

	if grown := heapInUse() - before; grown > 48<<20 {
		t.Errorf("a full table takes %d MiB", grown>>20)
	}

	for host, want := range map[string]bool{"shop.test": true, "host-0.test": false, "host-7999.test": true} {
		if kept := table.Get(blocks.Key{Site: host}) != nil; kept != want {
			t.Errorf("%s: kept is %t", host, kept)
		}
	}
}

func TestTable_ForgetsABlockedGroupOnlyAfterItsLongestInterval(t *testing.T) {
	table, now := blocks.NewTable(anyPage), time.Now()
	refuse(table.Open(blocks.Key{Site: "shop.test"}, "shop.test", "team", now),
		blocks.Exit{ID: "a", Group: "own", GroupSize: 1}, now)
	for _, c := range []struct {
		after   time.Duration
		blocked int
	}{{time.Hour, 1}, {3 * time.Hour, 0}} {
		table.Sweep(now.Add(c.after), func(blocks.Exit) bool { return false })
		if got := table.CountBlocked(); got != c.blocked {
			t.Errorf("after %v, %d groups are blocked", c.after, got)
		}
	}
}

func TestSite_BlocksALargeGroupAfterThreeExitsOrTenIfItHasWorked(t *testing.T) {
	for worked, want := range map[bool]int{false: 3, true: 10} {
		now := time.Now()
		s := blocks.NewTable(anyPage).Open(blocks.Key{}, "", "", now)
		if worked {
			serve(s, blocks.Exit{ID: "first", Group: "own"}, now)
		}

		refused := 0
		for ; !s.Group("own").Blocked && refused < 100; refused++ {
			if has[blocks.Ban](refuse(s, blocks.Exit{ID: fmt.Sprint(refused), Group: "own", GroupSize: 100}, now)) {
				t.Errorf("exit %d was banned although it has never worked", refused)
			}
		}

		if refused != want {
			t.Errorf("worked before: %t: blocked after %d exits, want %d", worked, refused, want)
		}
	}
}

// A new exit that is soon banned too must not end the evidence that it gives about the old ones.
func TestSite_HoldsANewExitUntilThoseThatWereRejectedTogetherAreTested(t *testing.T) {
	now := time.Now()
	s := newSite(now)
	old, fresh := blocks.Exit{ID: "old", Group: "own", GroupSize: 2}, blocks.Exit{ID: "new", Group: "own", GroupSize: 2}
	serve(s, old, now)

	for range 10 {
		now = now.Add(20 * time.Second)
		reject(s, old, site.Sign{Outcome: site.Limited, Name: "429"}, now)
	}

	now = now.Add(time.Second)
	serve(s, fresh, now)
	if soon, later := s.Availability(fresh, now).Access, s.Availability(fresh,
		now.Add(2*time.Second)).Access; soon != blocks.AwaitsTest || later != blocks.Open {
		t.Errorf("the new exit has the standing %d, and %d two seconds later", soon, later)
	}
}

func TestTable_ForgetsOnlyTheHostsThatABroadCrawlHasVisitedOnce(t *testing.T) {
	table, now, e := blocks.NewTable(anyPage), time.Now(), blocks.Exit{ID: "a", Group: "own", GroupSize: 4}
	visit := func(host, principal string) *blocks.Site {
		s := table.Open(blocks.Key{Site: host}, host, principal, now)
		serve(s, e, now)
		return s
	}
	visit("once", "team")
	visit("foreign", "other")
	serve(visit("twice", "team"), e, now)
	refuse(visit("refusing", "team"), e, now)
	for n := range 1100 {
		visit(fmt.Sprint(n), "team")
	}

	for host, want := range map[string]bool{"once": false, "foreign": true, "twice": true, "refusing": true} {
		if kept := table.Get(blocks.Key{Site: host}) != nil; kept != want {
			t.Errorf("%s: kept is %t", host, kept)
		}
	}
}

func anyPage(_, _, _ string) bool { return true }
