package blocks_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

func TestSweep_ForgetsTheExitsThatAreGoneOrLongUnused(t *testing.T) {
	s, exits := newStory(t), pool(3)
	busy, idle, gone := exits[0], exits[1], exits[2]
	s.warmUp(exits...)
	for _, c := range []struct {
		after              time.Duration
		wantIdle, wantGone bool
	}{
		{time.Minute, true, true}, // the last tries of an exit still count for the site's rate
		{time.Minute, true, false},
		{2 * time.Hour, false, false},
	} {
		s.wait(c.after)
		s.warmUp(busy)
		s.table.Sweep(s.now, func(e blocks.Exit) bool { return e.ID == gone.ID })
		if knowsIdle, knowsGone := s.site.HasServed(idle.ID), s.site.HasServed(gone.ID); knowsIdle != c.wantIdle ||
			knowsGone != c.wantGone {
			t.Errorf("after %v, the idle exit is known: %t, and the one that is gone: %t",
				s.now.Sub(storyStart), knowsIdle, knowsGone)
		}
	}
}

func TestSweep_ForgetsALongUnusedGroupUnlessItIsBlocked(t *testing.T) {
	s := newStory(t)
	s.warmUp(list(1)...)
	s.observe(blocks.Prohibition{Group: "vendor"})
	s.wait(3 * time.Hour)
	s.warmUp(pool(1)...)
	s.table.Sweep(s.now, func(blocks.Exit) bool { return false })
	if used, unused, blocked := s.site.Group("pool"), s.site.Group("list"), s.site.Group("vendor"); !used.HasWorked ||
		unused.HasWorked || !blocked.Blocked {
		t.Errorf("the pool is %+v, the list %+v, and the vendor %+v", used, unused, blocked)
	}
}

func TestTable_ABroadCrawlKeepsAHostWithOnePageThatHasRejectedAnExitOrAGroup(t *testing.T) {
	exits := pool(2)
	for name, before := range map[string]func(*story){
		"an exit": func(s *story) {
			s.reply(retryAfter(status429, time.Hour), times(1))
			s.get(exits[0], "")
		},
		"a group": func(s *story) { s.observe(blocks.Prohibition{Group: "vendor"}) },
	} {
		s := newStory(t)
		before(s)
		s.warmUp(exits[1])
		for n := range 1100 {
			visitOnce(s.table, fmt.Sprint(n), "team", s.now)
		}

		if s.table.Get(storyKey) == nil {
			t.Errorf("the host that has rejected %s is forgotten", name)
		}
	}
}
