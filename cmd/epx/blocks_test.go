//go:build linux

package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// crawlerOf starts a site on host. The result fetches a path through the pool de with inspection
// and further parameters, and returns the status.
func (u *user) crawlerOf(host, parameters string, handler http.HandlerFunc) (get func(path string) int) {
	site := servers.Site(u.t, host+":0", handler)
	via, _ := url.Parse(strings.Replace(u.epx("url", "--inspect", "--pool", "de"),
		",inspect", ",inspect"+parameters, 1))
	crawler := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(via)}}
	u.t.Cleanup(crawler.CloseIdleConnections)
	return func(path string) int {
		resp, err := crawler.Get(site + path)
		if err != nil {
			u.t.Fatal(err)
		}
		resp.Body.Close()
		return resp.StatusCode
	}
}

// statusShowsABlockedCrawl crawls a site that refuses every address, so the pool is blocked and
// nothing is in cooldown.
func statusShowsABlockedCrawl(u *user) {
	// The site has its own address, so that the block does not affect the other tests.
	const host, pages = "127.0.82.2", 40
	get := u.crawlerOf(host, ",wait=0", func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusForbidden)
	})
	// Once the pool is blocked, the gateway sends only a few more requests to the site, and fails
	// the others itself.
	var refused int64
	for page := range pages {
		switch status := get(fmt.Sprint("/", page)); status {
		case http.StatusForbidden:
			refused++
		case http.StatusServiceUnavailable:
		default:
			u.t.Fatalf("page %d has the status %d", page, status)
		}
	}
	if refused == pages {
		u.t.Fatalf("all %d requests were sent to a site that blocks the pool", pages)
	}

	type status struct {
		LastHour      struct{ Results client.UsageResults }
		BlockedGroups []client.BlockedGroup
	}
	eventually.Succeeds(u.t, "the status showing the block", func() error {
		var s status
		// The totals include the other subtests, so only the site's own line has an exact count.
		if u.decode(&s, "status"); s.LastHour.Results.Banned < refused || len(s.BlockedGroups) != 1 {
			return fmt.Errorf("%+v", s)
		}
		if text := u.epx("status"); !strings.Contains(text,
			fmt.Sprintf("%s has blocked %d of %d recent requests", host, refused, refused)) {
			return errors.New(text)
		}
		return nil
	})
	for _, text := range []string{
		" banned or forbidden, 0 rate limited", host + " blocks the pool de; the next test request is at",
	} {
		u.expect(0, text, "status")
	}
	for _, text := range []string{"! " + host + " blocks the pool de", "blocks every address of the pool de"} {
		u.expect(0, text, "top", "--site", host)
	}
	if text := u.epx("get", "cooldowns", "--target", host, "-o", "json"); strings.Contains(text, `"until"`) {
		u.t.Errorf("the block of a whole pool has banned single exits: %s", text)
	}
	u.expect(0, "Ended ", "unban", "--target", host)
	eventually.True(u.t, "the block ending", func() bool {
		var s status
		u.decode(&s, "status")
		return len(s.BlockedGroups) == 0
	})
}

// statusShowsALearnedRate crawls a host without a Site, which limits one request after it has
// accepted many.
func statusShowsALearnedRate(u *user) {
	const host = "127.0.82.9"
	var requests atomic.Int32
	get := u.crawlerOf(host, "", func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 30 {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	})
	page := 0
	fetch := func() {
		page++
		if status := get(fmt.Sprint("/", page)); status != http.StatusOK {
			u.t.Fatalf("page %d has the status %d", page, status)
		}
	}
	for range 31 {
		fetch()
	}

	learned := func() (rate string) {
		var s struct{ PacedSites []client.PacedTarget }
		u.decode(&s, "status")
		for _, p := range s.PacedSites {
			if p.Target == host {
				rate = p.LearnedPerExit
			}
		}
		return rate
	}
	eventually.True(u.t, "the status showing a learned rate", func() bool {
		fetch() // a rate is learned once the limited exit has worked again
		return learned() != ""
	})
	var sample client.Activity
	eventually.Succeeds(u.t, "epx top showing the rate limit", func() error {
		u.decode(&sample, "top", "--site", host)
		if seen := sample.Total.Inspected; seen == nil || seen.RateLimitedShare == 0 || seen.BannedShare > 0 {
			return fmt.Errorf("%+v", seen)
		}
		return nil
	})
	u.expect(0, "paced at a learned "+diagnosis.PerSecond(learned()), "status")
	u.epx("unban", "--target", host)
	if rate := learned(); rate != "" {
		u.t.Errorf("the rate is %s after epx unban", rate)
	}
}

// topNamesForbiddenURLsAndBans crawls a site with one forbidden URL, which then starts to ban an
// address.
func topNamesForbiddenURLsAndBans(u *user) {
	const host = "127.0.82.17"
	var banned, latest atomic.Value
	get := u.crawlerOf(host, "", func(w http.ResponseWriter, r *http.Request) {
		exit := servers.ExitOf(r)
		if r.URL.Path == "/private" || banned.Load() == exit {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		latest.Store(exit)
	})
	crawlUntil := func(finding string, paths ...string) {
		eventually.Succeeds(u.t, "epx top naming the cause", func() error {
			for _, path := range paths {
				get(path)
			}
			if text := u.epx("top", "--site", host); !strings.Contains(text, finding) {
				return fmt.Errorf("%q is not in:\n%s", finding, text)
			}
			return nil
		})
	}

	crawlUntil(" forbidden", "/1", "/2", "/3", "/private")
	banned.Store(latest.Load())
	crawlUntil("; 1 exit is in cooldown", "/1", "/2", "/3")
	u.epx("unban", "--target", host)
}
