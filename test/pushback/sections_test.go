package pushback_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// The even pages are the limited part of a site.
func searchAndProducts(page int) (host, path string) {
	return mainHost, fmt.Sprint([]string{"/search/", "/product/"}[page%2], page)
}

func searchAndArticles(page int) (host, path string) {
	return mainHost, fmt.Sprint([]string{"/search/", "/article-"}[page%2], page)
}

func apiAndWWW(page int) (host, path string) {
	return []string{"api.", "www."}[page%2] + mainHost, fmt.Sprint("/page/", page)
}

func inSection(m model) model {
	return func(v *visit) *rejection {
		if strings.HasPrefix(v.url, "/search/") || strings.HasPrefix(v.host, "api.") {
			return m(v)
		}
		return nil
	}
}

const sideBySideTime = 5 * time.Minute

// sideBySide is the result of crawlSideBySide. limited and others count the pages of each part that
// have arrived within sideBySideTime.
type sideBySide struct{ limited, others, lost, bought, requests int }

// crawlSideBySide crawls the limited part of a site with half of the clients, and the rest of the
// site with the other half.
func crawlSideBySide(t *testing.T, s *setup) (got sideBySide) {
	inBubble(t, func(t *testing.T) {
		w := newWorld(t, *s)
		defer w.stop()

		var delivered [2]atomic.Int32
		var lost atomic.Int32
		var clients sync.WaitGroup
		for client := range s.clients {
			clients.Go(func() {
				for page := client; time.Since(w.began) < sideBySideTime; page += s.clients {
					if w.fetch(client, page) != gotPage {
						w.trace.add("client", "has not got page %d", page)
						lost.Add(1)
						sleep(w.Context(), time.Second)
					} else if time.Since(w.began) < sideBySideTime {
						delivered[page%2].Add(1)
					}
				}
			})
		}

		clients.Wait()
		w.pages = 0
		r := w.crawl()
		got = sideBySide{int(delivered[0].Load()), int(delivered[1].Load()), int(lost.Load()), len(r.purchases), r.requests}
	})
	return got
}

func newSections() *setup {
	s := newSetup(0)
	s.url = searchAndProducts
	s.pageTime = 500 * time.Millisecond
	s.jitter = 0.3
	return s
}

func TestALimitOnASectionSlowsOnlyThatSection(t *testing.T) {
	window := func(key func(*visit) string, n, code int, announce bool) func() model {
		return func() model { return perKey(key, n, time.Minute, status(code), announce) }
	}
	bucketOf := func(code int) func() model { return func() model { return bucket(0.1, 3, status(code)) } }
	const allowed = 5 * 24 // pages, by each of these limits in sideBySideTime
	withCookies := func(s *setup) { s.cookies = true }
	for name, c := range map[string]struct {
		limit  func() model
		change func(*setup)
	}{
		"a window":                        {window(address, 6, 429, false), unchanged},
		"a window with an end":            {window(address, 6, 429, true), unchanged},
		"a window with 403":               {window(address, 6, 403, false), func(s *setup) { s.listed = true }},
		"a window for everybody":          {window(anybody, 24, 429, false), unchanged},
		"a window for everybody with 503": {window(anybody, 24, 503, false), unchanged},
		"a window for each login":         {window(cookie, 24, 429, true), withCookies},
		"a bucket":                        {bucketOf(429), unchanged},
		"a bucket with 503":               {bucketOf(503), unchanged},
		"a bucket with 403":               {bucketOf(403), unchanged},
		"cookies that do not matter":      {bucketOf(429), withCookies},
		"sessions":                        {bucketOf(429), func(s *setup) { s.sessions = true; s.members = 3; s.clients = 24; s.pageTime = 2 * time.Second }},
		"a segment for each other page":   {window(address, 6, 429, true), func(s *setup) { s.url = searchAndArticles }},
		"one host of a Site": {window(address, 6, 429, true), func(s *setup) {
			s.url = apiAndWWW
			s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSections()
			c.change(s)
			s.model = inSection(c.limit())
			fullSpeed := s.clients / 2 * int(sideBySideTime/s.pageTime)

			got := crawlSideBySide(t, s)
			t.Logf("%+v", got)
			if got.lost+got.bought > 0 || got.limited < allowed*s.members/4*2/3 || got.others < fullSpeed*2/3 {
				t.Errorf("want no loss, no purchase, and two thirds of %d and %d pages", allowed, fullSpeed)
			}
		})
	}
}

func TestASectionCountsAgainstTheStatedRateOfItsSite(t *testing.T) {
	s := newSections()
	s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, RateLimit: site.RateLimit{Total: site.Rate{Count: 2, Seconds: 1}}}

	var last time.Time
	s.model = either(func(v *visit) *rejection {
		if gap := v.now.Sub(last); gap < 490*time.Millisecond {
			t.Errorf("%s follows the last request after %v", v.url, gap)
		}
		last = v.now
		return nil
	}, inSection(perKey(address, 6, time.Minute, status(429), true)))

	if got := crawlSideBySide(t, s); got.others < 2*got.limited || got.lost > 0 {
		t.Errorf("the section has not been separated: %+v", got)
	}
}

func TestALimitOnAllSectionsCostsNoMoreThanOnOne(t *testing.T) {
	cases{
		"a bucket": bucketWith(12, status(429)), "no burst": bucketWith(0, status(503)), "a window": windowWith(status(429)),
		"an end": func(s *setup) bounds {
			s.model = perKey(address, 20, time.Minute, status(429), true)
			return bounds{rejected: 30, took: 4 * time.Minute}
		},
	}.run(t, func(s *setup) { s.url = searchAndProducts })
}

func TestASectionThatStopsWorkingHoldsItsClientsOnceAndBuysNothing(t *testing.T) {
	with := func(code int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.url = searchAndProducts
			s.model = inSection(when(func(v *visit) bool { return v.page() > 40 }, status(code)))
			return bounds{lost: 80, rejected: 80 * 12, took: 3 * time.Minute}
		}
	}
	cases{"403": with(403), "503": with(503)}.run(t, unchanged)
}
