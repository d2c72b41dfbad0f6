package breadth

import (
	"fmt"
	"testing"
	"time"
)

func TestTheEffortFollowsTheCrawl(t *testing.T) {
	var table Table
	now := time.Now()
	h := table.Request("team", "shop.test", now)
	want := func(when string, h *Host, at time.Time, effort Effort, findings int) {
		t.Helper()
		if h.Effort(at) != effort || len(table.Findings(at)) != findings {
			t.Errorf("%s: the effort is %d, and the findings are %v", when, h.Effort(at), table.Findings(at))
		}
	}
	want("alone", h, now, Full, 0)
	for n := range manyHosts {
		table.Request("team", fmt.Sprint(n), now)
	}

	want("among many hosts", h, now, Brief, 0)
	want("for another principal", table.Request("other", "shop.test", now), now, Full, 0)
	h.GiveUp("ns", AnyExit)
	want("once it is given up", h, now, Single, 1)
	want("after the broad crawl", h, now.Add(memory), Full, 0)
	h.Served(now, now)
	want("after a page", h, now, Full, 0)
	for range fewURLs {
		h = table.Request("team", "0", now)
	}
	want("with many URLs", h, now, Full, 0)
}

func TestEverNewHostsDisplaceOnlyThoseOfTheirPrincipal(t *testing.T) {
	var table Table
	now := time.Now()
	table.Request("other", "shop.test", now)
	for n := range 3 * maxHosts {
		table.Request("team", fmt.Sprint(n), now)
	}

	if table.hosts.Size() != maxHosts+1 || table.Find("other", "shop.test") == nil {
		t.Errorf("the table has %d hosts, or has lost the other principal's", table.hosts.Size())
	}

	table.Sweep(now.Add(2 * memory))
	if table.hosts.Size()+len(table.crawls) > 0 {
		t.Error("a sweep has left records")
	}
}

func TestHasOtherWork_NeedsARecentPageOfAnotherSite(t *testing.T) {
	var table Table
	now := time.Now()
	table.AddWork("team", "news.test", now)
	table.AddWork("team", "shop.test", now.Add(time.Second))

	for name, c := range map[string]struct {
		principal, site string
		after           time.Duration
		want            bool
	}{
		"the site that has served last": {"team", "shop.test", time.Minute, true},
		"the earlier site":              {"team", "news.test", time.Minute, true},
		"too long ago":                  {"team", "shop.test", time.Minute + time.Second, false},
		"another principal":             {"other", "shop.test", time.Second, false},
	} {
		if got := table.HasOtherWork(c.principal, c.site, now.Add(c.after)); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestIsInterrupted_NeedsAPageShortlyBeforeARecentOutage(t *testing.T) {
	for name, c := range map[string]struct {
		principal, site string
		// down and now count from the pages.
		down, now time.Duration
		want      bool
	}{
		"the site that has served last":  {"team", "shop.test", time.Second, time.Hour, true},
		"an earlier site":                {"team", "news.test", 10 * time.Minute, 69 * time.Minute, true},
		"an outage that is an hour old":  {"team", "shop.test", time.Second, time.Hour + time.Second, false},
		"an outage long after the page":  {"team", "shop.test", 11 * time.Minute, 12 * time.Minute, false},
		"a site that has never served":   {"team", "dead.test", time.Second, time.Minute, false},
		"a site that has served another": {"other", "shop.test", time.Second, time.Minute, false},
	} {
		var table Table
		served := time.Now()
		for _, site := range []string{"news.test", "blog.test", "shop.test"} {
			table.AddWork("team", site, served)
		}

		now := served.Add(c.now)
		table.Sweep(now)
		if got := table.IsInterrupted(c.principal, c.site, served.Add(c.down), now); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
