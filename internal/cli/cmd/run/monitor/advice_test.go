package monitor

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
)

// crawler describes a run of ten minutes.
type crawler struct {
	// requestsAt returns how many requests it sends in that second.
	requestsAt                     func(second int) int
	state                          runapi.State
	proxies                        int
	paced, quiet, signaled, caught bool
}

// adviceFor returns the lines of the run, each after the time at which it was printed.
func adviceFor(t *testing.T, c crawler) string {
	var lines []string
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		var m Monitor
		stop := m.Start(t.Context(), Options{
			Inspected: true, Quiet: c.quiet,
			Say:            func(line string) { lines = append(lines, time.Since(began).String()+" "+line) },
			State:          func() runapi.State { return c.state },
			WorkingProxies: func(context.Context) int { return c.proxies },
			IsPaced:        func(context.Context) bool { return c.paced },
			IsCaught:       func() bool { return c.caught },
			WasSignaled:    func() bool { return c.signaled },
			NeedsSession:   func(context.Context) string { return "" },
		})

		<-time.After(pollInterval / 2)
		for second := range 600 {
			m.Add(clientevent.BeganRequest, int64(c.requestsAt(second)))
			m.Add(clientevent.GotPage, int64(c.requestsAt(second)))
			<-time.After(time.Second)
		}
		stop()
		m.Finish()
	})
	return strings.Join(lines, "\n")
}

// between returns a crawler's requestsAt with a steady rate from one second until another.
func between(from, until, rate int) func(int) int {
	return func(second int) int {
		if second < from || second >= until {
			return 0
		}
		return rate
	}
}

func TestMonitor_AdvisesOnTheCrawlersSettingsOnceAndEarly(t *testing.T) {
	const direct = `20s the command has not used the gateway.*ProxyConfiguration.*`
	slow, fast := between(3, 600, 1), between(0, 600, 20)
	impatient := runapi.State{LeftQueue: 8, LeftAfter: 10_200}
	for name, c := range map[string]struct {
		crawler
		want string
	}{
		"direct connections":    {crawler{requestsAt: between(0, 0, 0), quiet: true}, direct},
		"a late and slow start": {crawler{requestsAt: between(60, 600, 1), proxies: 20}, direct},
		"a late start, caught":  {crawler{requestsAt: between(60, 600, 20), caught: true}, ``},
		"a new Scrapy project": {
			crawler{requestsAt: slow, proxies: 20},
			`18s .* only 15 requests in 15s.* 20 proxies .*DOWNLOAD_DELAY=0 .*CONCURRENT_REQUESTS_PER_DOMAIN=16`,
		},
		"a slow crawler with --quiet": {crawler{requestsAt: slow, proxies: 20, quiet: true}, ""},
		"a slow crawler with 2 exits": {crawler{requestsAt: slow, proxies: 2}, ""},
		"a stated rate":               {crawler{requestsAt: slow, proxies: 20, paced: true}, ""},
		"slow pages at the same time": {
			crawler{requestsAt: slow, proxies: 20, state: runapi.State{Waiting: 1, Receiving: 7}},
			"",
		},
		"a fast crawler that rests":    {crawler{requestsAt: between(0, 5, 20), proxies: 20}, ""},
		"a login and then a long rest": {crawler{requestsAt: between(0, 2, 2), proxies: 20}, ""},
		"a short timeout": {
			crawler{requestsAt: fast, state: impatient},
			`1s .* after about 10s.* 180 seconds .*SetRequestTimeout.*`,
		},
		"a crawler that is stopped": {crawler{requestsAt: fast, state: impatient, signaled: true}, ""},
		"a name without a dot": {
			crawler{requestsAt: fast, state: runapi.State{BareHost: "splash"}},
			`1s .* splash, .*NO_PROXY`,
		},
		"two cancelled requests": {crawler{requestsAt: fast, state: runapi.State{LeftQueue: 2}}, ""},
	} {
		if got := adviceFor(t, c.crawler); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: the lines are\n%s\nwant %s", name, got, c.want)
		}
	}
}
