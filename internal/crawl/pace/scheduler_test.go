package pace_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

var twentyASecond = site.Rate{Count: 20, Seconds: 1}

func TestStated_TheTotalHoldsAndIsSharedEvenlyWhereverTheClientsAre(t *testing.T) {
	for name, gateways := range map[string][]map[string]int{
		"one gateway":      {{"big": 64, "small": 4}},
		"both on both":     {{"big": 32, "small": 2}, {"big": 32, "small": 2}},
		"one on each":      {{"big": 64}, {"small": 4}},
		"big one on both":  {{"big": 32}, {"big": 32, "small": 4}},
		"big one on three": {{"big": 20}, {"big": 20}, {"big": 20}, {"small": 4}},
	} {
		w := newWorld(0)
		w.stated.Total = twentyASecond
		for _, clients := range gateways {
			w.addGateway(clients)
		}

		seen := w.run(20 * time.Second)
		if seen.busiestSecond() > 21 || seen.accepted < 390 || min(seen.by["big"], seen.by["small"]) < 180 {
			t.Errorf("%s: up to %d in a second, and %v in 20", name, seen.busiestSecond(), seen.by)
		}

		for _, g := range w.gateways {
			if seen.by[g.name] < 50 {
				t.Errorf("%s: a gateway is starved: %v", name, seen.by)
			}
		}

		if w.last.ExitBound {
			t.Errorf("%s: more exits are said to help", name)
		}
	}
}

func TestStated_SlowAndFastRatesAreSharedToo(t *testing.T) {
	for _, c := range []struct {
		limit site.RateLimit
		takes time.Duration
	}{
		{site.RateLimit{Total: site.Rate{Count: 1, Seconds: 2}}, 200 * time.Second},
		{site.RateLimit{Total: site.Rate{Count: 500, Seconds: 1}}, 5 * time.Second},
		{site.RateLimit{PerExit: site.Rate{Count: 1, Seconds: 2}}, time.Minute},
	} {
		w := newWorld(0)
		w.stated = c.limit
		w.addGateway(map[string]int{"first": 200})
		w.run(c.takes)
		w.addGateway(map[string]int{"second": 200})
		seen := w.run(c.takes)
		if 100*min(seen.by["first"], seen.by["second"]) < 45*seen.accepted {
			t.Errorf("%+v: %v", c.limit, seen.by)
		}
	}
}

func TestStated_TheRateOfEachExitHoldsAcrossGateways(t *testing.T) {
	w := newWorld(0)
	w.newLimiter, w.limit, w.window = limiters["sliding window"], 5, time.Second
	w.stated = site.RateLimit{PerExit: site.Rate{Count: 9, Seconds: 2}, Total: site.Rate{Count: 100, Seconds: 1}}
	w.addGateway(map[string]int{"team": 4})
	w.addGateway(map[string]int{"team": 4})
	w.check(t, "at 90% of the limit", 30*time.Second, 0.88, 0)
	if !w.last.ExitBound {
		t.Error("more exits are not said to help")
	}
}

func TestStated_AGatewayThatDiesCostsTheOthersNoTurn(t *testing.T) {
	w := newWorld(0)
	w.stated.Total = twentyASecond
	w.addGateway(map[string]int{"one": 32})
	w.addGateway(map[string]int{"other": 32})
	w.run(10 * time.Second)
	if w.last.Share < 0.45 || w.last.Share > 0.55 {
		t.Errorf("the share of a gateway is %.2f", w.last.Share)
	}

	w.gateways = w.gateways[:1]
	if seen := w.run(3 * time.Second); seen.accepted < 54 {
		t.Errorf("%d requests in the next three seconds", seen.accepted)
	}
}

func TestStated_TheSharesOfTheGatewaysNeverExceedTheWhole(t *testing.T) {
	var s pace.Scheduler
	var shares [2]float64
	for n := range 100 {
		d := gatewayapi.SiteDemand{Site: "shop.test", RateLimit: site.RateLimit{Total: site.Rate{Count: 2, Seconds: 1}}}
		d.Lines = []gatewayapi.Line{{Principal: "team", Waiting: 1, Exits: []string{"a"}}}
		shares[n%2] = s.Grant(pace.Caller{Gateway: fmt.Sprint(n % 2)}, &d,
			epoch.Add(time.Duration(n)*500*time.Millisecond)).Share
		if sum := shares[0] + shares[1]; sum > 1.001 || n > 10 && (sum < 0.95 || min(shares[0], shares[1]) < 0.4) {
			t.Fatalf("after %d questions, the shares are %.2f", n+1, shares)
		}
	}
}

func TestStated_ANewOperatorLeavesRoomForGatewaysThatStillPaceAlone(t *testing.T) {
	var s pace.Scheduler
	ask := func(gateway string, r *gatewayapi.Return, at time.Duration) string {
		d := gatewayapi.SiteDemand{Site: "shop.test", RateLimit: site.RateLimit{Total: twentyASecond}, Return: r}
		d.Lines = []gatewayapi.Line{{Principal: "team", Waiting: 2, Exits: []string{"a"}}}
		return fmt.Sprint(s.Grant(pace.Caller{Gateway: gateway}, &d, epoch.Add(at)).Lines[0].Turns)
	}
	for _, c := range []struct{ what, got, want string }{
		{"the first to return", ask("a", &gatewayapi.Return{Share: 0.5, Ahead: 80}, 0), "[{0 180} {0 280}]"},
		{"the second", ask("b", &gatewayapi.Return{Share: 0.25, Ahead: 50}, time.Second), "[{0 116}]"},
		{"after the third has failed to", ask("a", nil, 4*time.Second), "[{0 0} {0 50}]"},
	} {
		if c.got != c.want {
			t.Errorf("%s gets the turns %s, want %s", c.what, c.got, c.want)
		}
	}
}

func TestScheduler_TenThousandSitesAreSmallAndAreForgottenWhenIdle(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	var s pace.Scheduler
	ask := func(principal string, n int) bool {
		d := gatewayapi.SiteDemand{Site: fmt.Sprint(principal, n), RateLimit: site.RateLimit{Total: twentyASecond}}
		d.Lines = []gatewayapi.Line{{Principal: principal, Waiting: 1, Exits: strings.Split("a b c d e f g h", " ")}}
		return len(s.Grant(pace.Caller{Shared: true}, &d, epoch).Lines[0].Turns) == 1
	}

	before := heap()
	for n := range 10_000 {
		ask("broad", n)
	}

	if grown := heap() - before; grown > 15<<20 {
		t.Errorf("10,000 sites take %d MiB", grown>>20)
	}

	for n := 10_000; ask("broad", n); n++ {
		if n > 100_000 {
			t.Fatal("the sites are not bounded")
		}
	}

	if !ask("modest", 0) {
		t.Error("one principal has taken all the room")
	}
	if left := s.Statuses(epoch.Add(2 * time.Minute)); len(left) > 0 || heap()-before > 4<<20 {
		t.Errorf("%d idle sites are left", len(left))
	}
	runtime.KeepAlive(&s)
}

func TestPinned_OneExitGetsTheLearnedTurnsOfAllButNoMoreThanIsStated(t *testing.T) {
	turns := func(pinned bool, stated site.Rate) int {
		var s pace.Scheduler
		now := time.Now()
		d := &gatewayapi.SiteDemand{
			RateLimit: site.RateLimit{PerExit: stated},
			Lines:     []gatewayapi.Line{{Inspected: true, Exits: strings.Fields("a b c d e f g h")}},
			Limits:    []gatewayapi.Limit{{Accepted: 4, Pause: 1000, Announced: true}},
		}
		s.Grant(pace.Caller{}, d, now)
		d.Limits = nil
		d.Lines = []gatewayapi.Line{{Inspected: true, Pinned: pinned, Waiting: 100, Exits: []string{"a"}}}
		return len(s.Grant(pace.Caller{}, d, now).Lines[0].Turns)
	}

	if got := fmt.Sprint(turns(false, site.Rate{}), turns(true, site.Rate{}),
		turns(true, site.Rate{Count: 1, Seconds: 1})); got != "2 9 1" {
		t.Errorf("the turns within 300 ms, unpinned, pinned, and pinned with a stated rate, are %s", got)
	}
}
