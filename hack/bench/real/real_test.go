//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/needs"
	"github.com/egress-proxies/egress-proxies-operator/test/retryloop"
)

func TestTheInstallerHasWhatTheRowsNeed(t *testing.T) {
	rows, err := selectRows(options{})
	if err != nil {
		t.Fatal(err)
	}
	script, err := os.ReadFile("../../install")
	if err != nil {
		t.Fatal(err)
	}

	if unknown := needs.Unknown(string(script), rows.needed()); len(unknown) > 0 {
		t.Errorf("hack/install lacks %v", unknown)
	}
}

func TestBadRowsAreRejected(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "1 to 80 rows",
		"{name: a, client: chromium}":        "needs haproxy",
		"{name: A}":                          "name must",
		"{name: a}\n---\n{name: a}":          "same name",
		"{name: a, bounds: {page: 1}}":       "field page not found",
		"{name: a, nginx: {}, apache: x}":    "only one",
		"{name: a, bounds: {seconds: .inf}}": "bounds.seconds",
		"{name: a, varnish: x}":              "need one of",
		"{name: a, listed: 127}":             "listed must",
		"{name: a, frameworks: true, listed: 2, nginx: {}, cookie: x}": "cannot be combined",
		"{name: a, frameworks: true, listed: 2, nginx: {}, every: 1s}": "cannot be combined",
		"{name: a, frameworks: true}":                                  "frameworks needs",
		"{name: a, listed: 2, dead: 1}":                                "dead needs",
		"{name: a, mocks: {profile: free}}":                            "mocks needs frameworks",
		"{name: a, leastSeconds: 1}":                                   "leastSeconds needs",
		"{name: a, frameworks: true, nginx: {}, mocks: {}}":            "needs timeout",
		"{name: a, keepUp: true}":                                      "keepUp needs",
	} {
		if _, err := parseRows([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestOnlyRequestsOfExitsWithoutAPageAreRejected(t *testing.T) {
	const log = "127.0.0.1 503 -\n127.85.1.1 200 page\n127.85.1.1 200 -\n127.85.1.2 444 -\n127.85.1.2 499 -\n"
	requests, rejected, _ := countRequests(log)
	if want := "1 × 200, 1 × 444"; requests != 4 || rejected.String() != want {
		t.Errorf("got %d requests and %s, want 4 and %s", requests, rejected, want)
	}
}

func TestEachBoundCanBeMissed(t *testing.T) {
	rows, err := parseRows([]byte("{name: a, nginx: {}, fail2ban: x, bounds: {bought: 1, slowest: 5}}"))
	if err != nil {
		t.Fatal(err)
	}

	for want, change := range map[string]func(*result){
		"":                                     func(*result) {},
		"pages 199 < 200":                      func(r *result) { r.pages-- },
		"rejected 81 > 80":                     func(r *result) { r.rejected = tally{"503": 81} },
		"seconds 151 > 150":                    func(r *result) { r.seconds = 151 },
		"slowest_seconds 6 > 5":                func(r *result) { r.slowest = 6 },
		"replaced_in_vain 1 > 0":               func(r *result) { r.members[0] = epxup.Member{Address: "127.85.1.2", Removed: true} },
		"bought 2 > 1; replaced_in_vain 1 > 0": func(r *result) { r.members = make([]epxup.Member, poolSize+2) },
		"the server rejected nothing, so the row tests nothing": func(r *result) { r.firewalled = nil },
	} {
		got := result{pages: 200, members: make([]epxup.Member, poolSize), firewalled: firewalled("NOTICE  [a] Ban 127.85.1.1\n")}
		change(&got)

		if missed := strings.Join(rows[0].missed(got), "; "); missed != want {
			t.Errorf("got %q, want %q", missed, want)
		}
	}
}

func TestTheRetryLoopAndTheBansSetBounds(t *testing.T) {
	rows, err := parseRows([]byte("{name: a, nginx: {}, fail2ban: x, bans: true, keepUp: true, bounds: {seconds: 300, bought: 7}}"))
	if err != nil {
		t.Fatal(err)
	}

	for want, change := range map[string]func(*result){
		"":                       func(*result) {},
		"seconds 61 > 60":        func(r *result) { r.seconds = 61 },
		"replaced_in_vain 1 > 0": func(r *result) { r.members[0].Address = "127.85.1.2" },
		"seconds 301 > 300": func(r *result) {
			r.seconds = 301
			r.loop.Finished = false
		},
		"the retry loop got no page, so it sets no bound":                               func(r *result) { r.loop.Progress = retryloop.Progress{} },
		"fail2ban banned no exit, not even of the retry loop, so the row tests nothing": func(r *result) { r.loop.firewalled = 0 },
	} {
		got := result{pages: 200, seconds: 60, members: make([]epxup.Member, poolSize+1)}
		got.members[0] = epxup.Member{Address: "127.85.1.1", Removed: true}
		got.requests, got.rejected, got.rejectedByExit = countRequests("127.85.1.1 429 -\n127.85.1.2 200 page\n")
		finished := retryloop.Progress{ArrivedAt: map[int]time.Duration{0: 20 * time.Second}, Finished: true, LastPage: 20 * time.Second}
		got.loop = &loopResult{Progress: finished, firewalled: 1}
		change(&got)

		if missed := strings.Join(rows[0].missed(got), "; "); missed != want {
			t.Errorf("got %q, want %q", missed, want)
		}
	}
}

func TestEachBoundOfAProxyCanBeMissed(t *testing.T) {
	for want, change := range map[string]func(*proxyResult){
		"":                           func(*proxyResult) {},
		"dead_host_seconds 7 > 6":    func(r *proxyResult) { r.deadHost = 7 },
		"unknown_name_seconds 7 > 6": func(r *proxyResult) { r.unknownName = 7 },
		"restart_cost_seconds 4 > 3": func(r *proxyResult) { r.longestGap = 8 },
		"lost 1 > 0":                 func(r *proxyResult) { r.lost = 1 },
		"false_pages 2 > 0":          func(r *proxyResult) { r.pages = 48 },
		"false_pages -51 < 0":        func(r *proxyResult) { r.summary = "" },
		"site_blamed 1 > 0":          func(r *proxyResult) { r.summary += "epx: shop.test has been down for 4 s (503)\n" },
	} {
		got := proxyResult{restart: 4, longestGap: 5, pages: 50, summary: "epx: 50 pages, 0 blocked, 4 failed\n"}
		change(&got)

		if missed := strings.Join(outOfBounds(got.figures()), "; "); missed != want {
			t.Errorf("got %q, want %q", missed, want)
		}
	}
}

func TestTheBoundsOfAFrameworkApplyToTheSumOfItsRows(t *testing.T) {
	for want, second := range map[string]frameworkResult{
		"":                      {pages: 110, seconds: 10},
		"total_pages 199 < 200": {pages: 109, seconds: 10},
		"timed_seconds 26 > 25": {pages: 110, seconds: 11},
	} {
		alone := frameworkResult{pages: 100, seconds: 10}
		sum := sumsOf("a", []comparison{{alone: alone, behind: frameworkResult{pages: 90, seconds: 15}}, {alone: alone, behind: second}})
		if missed := strings.Join(sum.missed(), "; "); missed != want {
			t.Errorf("got %q, want %q", missed, want)
		}
	}
}

func TestAFrameworksTimeCountsOnlyInRowsWhereItGetsEveryPageAlone(t *testing.T) {
	whole := frameworkResult{pages: 100, seconds: 10}
	partial := frameworkResult{pages: 60, seconds: 10}
	slow := frameworkResult{pages: 100, seconds: 20}
	for name, c := range map[string]struct {
		alone, behind frameworkResult
		want          string
	}{
		"slower than a whole crawl":        {whole, slow, "timed_seconds 30 > 25"},
		"slower than a partial crawl":      {partial, slow, ""},
		"fewer pages than a partial crawl": {partial, frameworkResult{pages: 59}, "total_pages 159 < 160"},
	} {
		sums := sumsOf("a", []comparison{
			{rowPages: 100, alone: whole, behind: whole},
			{rowPages: 100, alone: c.alone, behind: c.behind},
		})
		if got := strings.Join(sums.missed(), "; "); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}

	mocked := row{Pages: 100, Nginx: &nginxLines{}, Mocks: &mocks{MostTime: 0.8}}
	if err := (comparison{rowPages: 100, alone: partial, behind: slow}).checkRow(mocked); err != nil {
		t.Errorf("slower than a partial crawl through mock proxies: %v", err)
	}
}

func TestAFrameworksRowFailsIfItComparesNothing(t *testing.T) {
	healthy := row{Nginx: &nginxLines{}}
	limited := row{Nginx: &nginxLines{Location: "limit_req zone=one;"}}
	for name, c := range map[string]struct {
		row     row
		alone   frameworkResult
		isValid bool
	}{
		"a healthy site needs no rejection":    {healthy, frameworkResult{pages: 1}, true},
		"a limit has rejected a request":       {limited, frameworkResult{pages: 1, rejected: 1}, true},
		"a limit has rejected nothing":         {limited, frameworkResult{pages: 1}, false},
		"the framework got no page on its own": {healthy, frameworkResult{}, false},
	} {
		if err := (comparison{alone: c.alone}).checkRow(c.row); (err == nil) != c.isValid {
			t.Errorf("%s: got %v", name, err)
		}
	}
}

func TestARowWithMockProxiesHasItsOwnBounds(t *testing.T) {
	r := row{Pages: 100, Nginx: &nginxLines{}, Mocks: &mocks{MostTime: 0.8, MostTunnels: 1.5}}
	alone := frameworkResult{pages: 100, seconds: 10}
	for want, behind := range map[string]frameworkResult{
		"<nil>":                               {pages: 100, seconds: 8},
		"a misses a bound: pages 99 < 100":    {pages: 99, seconds: 8},
		"a misses a bound: seconds 9 > 8":     {pages: 100, seconds: 9},
		"a misses a bound: tunnels 151 > 150": {pages: 100, seconds: 8, tunnels: 151},
	} {
		if got := fmt.Sprint(comparison{name: "a", rowPages: 100, alone: alone, behind: behind}.checkRow(r)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAGainThroughMockProxiesHidesNoLossInTheSum(t *testing.T) {
	quick := frameworkResult{pages: 100, seconds: 10}
	slow := frameworkResult{pages: 100, seconds: 20}

	sum := sumsOf("a", []comparison{{alone: quick, behind: slow}, {alone: slow, behind: quick, mocked: true}})
	if got, want := strings.Join(sum.missed(), "; "), "timed_seconds 20 > 12.5"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAWholeCrawlBelowTheLeastTimeFailsItsRow(t *testing.T) {
	r := row{Pages: 100, Nginx: &nginxLines{}, LeastSeconds: 10}
	alone := frameworkResult{pages: 100, seconds: 10}
	for behind, isValid := range map[frameworkResult]bool{
		{pages: 100, seconds: 10}: true,
		{pages: 99, seconds: 9}:   true,
		{pages: 100, seconds: 9}:  false,
	} {
		if err := (comparison{alone: alone, behind: behind}).checkRow(r); (err == nil) != isValid {
			t.Errorf("%+v: got %v", behind, err)
		}
	}
}
