package monitor

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// world returns the state of a crawl at a second of its run.
type world func(second int64) (losses.Progress, client.ActivityRow)

// shop returns a site with one finding, for which requests are held back.
func shop(conclusion string, endsIn int64) client.ActivityRow {
	return client.ActivityRow{
		Key: "shop.test", Findings: []client.SiteFinding{{Conclusion: conclusion, EndsInSeconds: float64(endsIn)}},
		Waiting: []client.WaitingRequests{{Cause: "pause", Requests: 1}},
	}
}

func always(p losses.Progress, row client.ActivityRow) world {
	return func(int64) (losses.Progress, client.ActivityRow) { return p, row }
}

// follow returns what a quiet run of two hours prints, with the line "stop" where it ends its
// command. One request is pending throughout, after the given events.
func follow(t *testing.T, giveUpAfter time.Duration, w world, before ...clientevent.Event) string {
	var lines []string
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		now := func() (losses.Progress, client.ActivityRow) { return w(int64(time.Since(began).Seconds())) }
		say := func(line string) { lines = append(lines, line) }
		progress := func() losses.Progress {
			p, _ := now()
			return p
		}

		var m Monitor
		stop := m.Start(t.Context(), Options{
			Inspected: true, Quiet: true, State: noRequests, Say: say,
			WhyWaiting: func(context.Context) string { return "" },
			GiveUp:     GiveUp{After: giveUpAfter, Progress: progress, Stop: func() { say("stop") }},
			Obstacles: func(context.Context) Obstacles {
				_, row := now()
				return ObstaclesOf([]client.ActivityRow{row})
			},
		})

		for _, e := range before {
			m.Observe(e)
		}
		m.Observe(clientevent.BeganRequest)
		<-time.After(2 * time.Hour)
		stop()
	})
	return strings.Join(lines, "\n")
}

func TestMonitor_GivesUpOnlyAHopelessCrawl(t *testing.T) {
	const gaveUp = `giving up after 30s without a page\nstop`
	waits := losses.Progress{Waiting: 1}
	for name, c := range map[string]struct {
		world world
		want  string
	}{
		"a limit without an end": {always(waits, shop("limits", 0)), gaveUp},
		"a pause of a day":       {always(waits, shop("limits", 86400)), gaveUp},
		"an outage":              {always(waits, shop("down", 0)), gaveUp},
		"requests that fail at once": {func(s int64) (losses.Progress, client.ActivityRow) {
			return losses.Progress{Failures: s}, client.ActivityRow{}
		}, gaveUp},
		"a stated pause that is always renewed": {
			always(waits, shop("limits", 60)), `not giving up yet.* 1m0s\ngiving up after 2m0s.*\nstop`,
		},
		"a stated pause that ends": {func(s int64) (losses.Progress, client.ActivityRow) {
			return losses.Progress{Waiting: 1, Pages: max(s-605, 0)}, shop("limits", max(600-s, 0))
		}, `not giving up yet.* 9m30s`},
		"a slow site with some bad links": {func(s int64) (losses.Progress, client.ActivityRow) {
			return losses.Progress{Waiting: 1, Pages: s / 150, Failures: s / 100}, client.ActivityRow{}
		}, ""},
		"a stated rate": {func(s int64) (losses.Progress, client.ActivityRow) {
			return losses.Progress{Waiting: 8, Pages: s / 120}, client.ActivityRow{
				Pacing: []client.PacedTarget{{Total: "30/h", Waiting: 8}},
			}
		}, ""},
		"pages from another site": {func(s int64) (losses.Progress, client.ActivityRow) {
			return losses.Progress{Waiting: 1, Pages: s / 20}, shop("down", 0)
		}, ""},
		"a crawler that is idle after failures": {always(losses.Progress{Failures: 9}, client.ActivityRow{}), ""},
		"a tunnel or a long download": {
			always(losses.Progress{Waiting: 1, Receiving: 1}, shop("down", 0)), "",
		},
	} {
		if got := follow(t, 30*time.Second, c.world); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("%s: the lines are\n%s\nwant %s", name, got, c.want)
		}
	}
}

func TestMonitor_CallsRefusalsABanOnceAndOnlyAfterAMinute(t *testing.T) {
	bannedList, challenged, finished := shop("bans", 0), shop("rejects_client", 0), shop("testing", 0)
	bannedList.BannedGroups = []string{"ns/source/list"}
	challenged.BannedGroups = bannedList.BannedGroups
	finished.Waiting = nil
	allLimited := shop("limits", 0)
	allLimited.Findings[0].PausedExits = 4

	for name, c := range map[string]struct {
		row   client.ActivityRow
		until int64
		want  int
	}{
		"refusals":                             {shop("testing", 0), 3600, 1},
		"a used-up list":                       {bannedList, 3600, 1},
		"refusals that end":                    {shop("testing", 0), 59, 0},
		"a stated end":                         {shop("testing", 300), 3600, 0},
		"a rate limit":                         {shop("limits", 0), 3600, 0},
		"a 429 that pauses the exits for good": {allLimited, 3600, 1},
		"an outage":                            {shop("down", 0), 3600, 0},
		"a challenge":                          {challenged, 3600, 0},
		"no waiting requests":                  {finished, 3600, 0},
	} {
		got := follow(t, 0, func(second int64) (losses.Progress, client.ActivityRow) {
			if second > c.until {
				return losses.Progress{}, client.ActivityRow{}
			}
			return losses.Progress{}, c.row
		})
		if strings.Count(got, "probably banned") != c.want {
			t.Errorf("%s: the lines are %q, want %d about a ban", name, got, c.want)
		}
	}
}

func TestMonitor_SaysOnceHowLongAnOutageCanHoldTheCrawl(t *testing.T) {
	onePage := []clientevent.Event{clientevent.BeganRequest, clientevent.GotPage}
	failsAtOnce := shop("down", 0)
	failsAtOnce.Waiting = nil

	for name, c := range map[string]struct {
		row         client.ActivityRow
		before      []clientevent.Event
		giveUpAfter time.Duration
		want        int
	}{
		"an outage in mid-crawl":     {shop("down", 0), onePage, 0, 1},
		"a crawl without any page":   {shop("down", 0), nil, 0, 0},
		"a run with --give-up-after": {shop("down", 0), onePage, 5 * time.Minute, 0},
		"no waiting requests":        {failsAtOnce, onePage, 0, 0},
		"a rate limit":               {shop("limits", 0), onePage, 0, 0},
	} {
		got := follow(t, c.giveUpAfter, always(losses.Progress{Waiting: 1}, c.row), c.before...)
		if strings.Count(got, "for up to an hour. A shorter --wait") != c.want {
			t.Errorf("%s: the lines are %q, want %d about the outage", name, got, c.want)
		}
	}
}
