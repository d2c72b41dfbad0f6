package cli

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/cmdline"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// serveUsage starts an API at noon on 2020-01-02, and points epx at it.
func serveUsage(t *testing.T) *usage.Archive {
	return serveAPI(t, clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC)))
}

func TestUsage_PrintsTheLargestCostFirst(t *testing.T) {
	archive := serveUsage(t)
	archive.Add("a", "easy.example", "ns/pool/own", usage.Figures{
		Connections: 500, BytesDown: 999_999, Results: usage.Results{OK: 500, Tries: 500},
		TrafficCost: 20,
	})

	archive.Add("a", "hard.example", "ns/source/acme", usage.Figures{
		Connections: 400, BytesUp: 1e8, BytesDown: 2e8,
		Results:     usage.Results{OK: 300, Banned: 60, RateLimited: 40, Tries: 450, BlockedTries: 150},
		TrafficCost: 2 * money.Unit, LatencyMillis: 9000,
	})

	archive.Add("a", "=tunnel\x1b[2J\n;=1", "ns/source/acme", usage.Figures{
		Connections: 1, BytesDown: 12, HourlyCost: money.Unit / 2,
	})
	for format, want := range map[string]string{
		"": `SITE              REQUESTS   PAGES   BLOCKED   BYTES     COST      COST/1000   BLOCKED-TRIES   LATENCY
hard.example      400        300     25.0%     300.0MB   2.0000    6.6667      33.3%           22ms
=tunnel [2J ;=1   1          -       -         12B       0.5000    -           -               -
easy.example      500        500     0.0%      1.0MB     <0.0001   <0.0001     0.0%            0s
(total)           901        800     11.1%     301.0MB   2.5000    3.1250      15.8%           10ms
`,
		"-o csv": `site,requests,pages,blocked,blockedShare,tries,blockedTries,failures,bytes,latencyMillis,trafficCost,hourlyCost,cost,costPer1000Pages,refused,cacheHits,savedBytes,savedCost
hard.example,400,300,100,0.2500,450,150,0,300000000,9000,2,0,2,6.666666666,0,0,0,0
'=tunnel [2J  =1,1,0,0,,0,0,0,12,0,0,0.5,0.5,,0,0,0,0
easy.example,500,500,0,0.0000,500,0,0,999999,0,0.00000002,0,0.00000002,0.00000004,0,0,0,0
`,
	} {
		got, notes, code := epx("usage --since 2020-01-02 " + format)
		if diff := cmp.Diff(want, got); diff != "" || code != 0 {
			t.Errorf("%q exits with %d: %s%s", format, code, notes, diff)
		}
		if format == "" && (!strings.Contains(notes, "from 2020-01-02 00:00 to 2020-01-02 12:00 UTC") ||
			!strings.Contains(notes, "only for inspected")) {
			t.Errorf("the notes are %q", notes)
		}
	}

	text, _, _ := epx("usage --since 2020-01-01 --until 2020-01-03 --by group -o json")
	var got struct {
		Rows  []struct{ Name, Cost string }
		Total struct{ Cost string }
	}
	if err := json.Unmarshal([]byte(text), &got); err != nil || len(got.Rows) != 2 ||
		got.Rows[0].Name != "ns/source/acme" || got.Total.Cost != "2.50000002" {
		t.Errorf("got %s, %v", text, err)
	}
}

func costing(units money.Amount) usage.Figures {
	return usage.Figures{
		Connections: 1, BytesDown: 1000, Results: usage.Results{OK: 1},
		TrafficCost: units * money.Unit,
	}
}

// wantUsage compares the output without its header line, and with single blanks.
func wantUsage(t *testing.T, args, rows, note string) {
	t.Helper()
	got, notes, code := epx("usage " + args)
	_, got, _ = strings.Cut(got, "\n")
	if got = strings.Join(strings.Fields(got), " "); got != rows || code != 0 || !strings.Contains(notes, note) {
		t.Errorf("%s exits with %d and prints\n%s\n%swant\n%s\n%s", args, code, got, notes, rows, note)
	}
}

func TestUsage_ShowsWhatTheCacheHasSaved(t *testing.T) {
	figures := costing(1)
	figures.Cache = gatewayapi.CacheUse{Hits: 49, SavedBytes: 2e6, SavedCost: money.Unit / 2}
	serveUsage(t).Add("a", "shop.example", "ns/source/acme", figures)
	const cells = " 1 1 0.0% 1.0kB 1.0000 1000.0000 49 2.0MB 0.5000"
	wantUsage(t, "--since 2020-01-02", "shop.example"+cells+" (total)"+cells, "")
	wantUsage(t, "--since 2020-01-02 -o csv", "shop.example,1,1,0,0.0000,0,0,0,1000,0,1,0,1,1000,0,49,2000000,0.5", "")
}

func TestUsage_SaysInEveryFormatThatTheRangeIsCut(t *testing.T) {
	serveUsage(t)
	for _, format := range []string{"", "-o csv", "-o json"} {
		if _, notes, _ := epx("usage --since 2019-11-01 " + format); !strings.Contains(notes,
			"the range begins on 2019-11-28") {
			t.Errorf("%q: the notes are %q", format, notes)
		}
		if _, notes, _ := epx("usage --since 2019-11-28 " + format); strings.Contains(notes, "Warning") {
			t.Errorf("%q: the notes for a whole range are %q", format, notes)
		}
	}
}

func TestUsage_SaysThatNothingOfAnOldRangeIsKept(t *testing.T) {
	serveUsage(t)
	const want = "Warning: nothing of that range is kept, because the operator keeps no usage from before 2019-11-28.\n"
	for _, flags := range []string{
		"--until 2019-02-01", "--until 2019-11-28", "--until 2019-02-01 -o csv", "--until 2019-02-01 -o json",
	} {
		got, notes, code := epx("usage --since 2019-01-01 " + flags)
		if notes != want || code != 0 || (got != "") != strings.Contains(flags, "-o") {
			t.Errorf("%s exits with %d and prints %q and %q", flags, code, got, notes)
		}
	}

	if _, notes, _ := epx("usage --since 2019-01-01 --until 2019-11-29"); !strings.Contains(notes,
		"the range begins on 2019-11-28") {
		t.Errorf("the notes for a range that is partly kept are %q", notes)
	}
}

func TestUsage_LimitsOnlyATableByDefault(t *testing.T) {
	archive := serveUsage(t)
	for i := range money.Amount(30) {
		archive.Add("a", fmt.Sprint("site", int(i)), "ns/source/acme", costing(i+1))
	}
	wantUsage(t, "--since 2020-01-02 --limit 1",
		"site29 1 1 0.0% 1.0kB 30.0000 30000.0000 (total) 30 30 0.0% 30.0kB 465.0000 15500.0000",
		"29 more rows")

	for flags, want := range map[string]int{
		"": 20, "--limit 0": 30, "-o csv": 30, "-o json": 30, "-o csv --limit 3": 3,
	} {
		got, _, _ := epx("usage --since 2020-01-02 " + flags)
		if rows := strings.Count(got, "site") - strings.Count(got, "site,") - strings.Count(got,
			`"site"`); rows != want {
			t.Errorf("%q prints %d rows, want %d", flags, rows, want)
		}
	}
}

func TestUsage_ByDayIsInTheOrderOfTime(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Date(2020, 1, 2, 23, 0, 0, 0, time.UTC))
	archive := serveAPI(t, clock)

	// The first entry ends up in a day, the second in an hour, and the last two in the current hour.
	archive.Add("a", "shop.example", "ns/source/acme", costing(1))
	clock.Step(49 * time.Hour)
	archive.Add("a", "shop.example", "ns/source/acme", costing(5))
	clock.Step(24 * time.Hour)
	archive.Add("a", "shop.example", "ns/source/acme", costing(1))
	archive.Add("b", "news.example", "ns/source/other", costing(1))

	const first, rest = "2020-01-02 1 1 0.0% 1.0kB 1.0000 1000.0000 ",
		"2020-01-05 1 1 0.0% 1.0kB 5.0000 5000.0000 2020-01-06 2 2 0.0% 2.0kB 2.0000 1000.0000 (total) 4 4 0.0% 4.0kB 8.0000 2000.0000"
	wantUsage(t, "--since 2020-01-01 --by day", first+rest, "")
	wantUsage(t, "--since 2020-01-01 --by day --limit 2", rest, "1 more row")
}

func TestUsage_ByHourShowsTheBlocksThatRetriesHaveHiddenAtOneSite(t *testing.T) {
	clock := clocktesting.NewFakeClock(time.Date(2020, 1, 2, 23, 0, 0, 0, time.UTC))
	archive := serveAPI(t, clock)
	retried := usage.Figures{
		Connections: 3, Results: usage.Results{OK: 3, Tries: 4, BlockedTries: 1},
		LatencyMillis: 4500,
	}

	// The first entry ends up in a day, which has no hours.
	for _, step := range []time.Duration{49 * time.Hour, time.Hour, 0} {
		archive.Add("a", "shop.example", "ns/source/acme", retried)
		archive.Add("a", "news.example", "ns/source/acme", costing(1))
		clock.Step(step)
	}

	const cells = " 3 3 0.0% 0B 0.0000 0.0000 25.0% 1.5s "
	wantUsage(t, "--since 2020-01-01 --by hour --site https://Shop.example/",
		"2020-01-05T00:00:00Z"+cells+"2020-01-05T01:00:00Z"+cells+"(total) 6 6 0.0% 0B 0.0000 0.0000 25.0% 1.5s",
		"hours for only two days")
}

func TestUsage_TrafficWithoutAPriceHasAnUnknownCost(t *testing.T) {
	archive := serveUsage(t)
	archive.Add("a", "mixed.example", "ns/source/acme", costing(2))
	archive.Add("a", "mixed.example", "ns/proxy/other", costing(0))
	archive.Add("a", "shop.example", "ns/proxy/other", costing(0))
	const note = "leave out the traffic through ns/proxy/other, which had no price"
	wantUsage(t, "--since 2020-01-02",
		"mixed.example 2 2 0.0% 2.0kB 2.0000 1000.0000 shop.example 1 1 0.0% 1.0kB unknown - (total) 3 3 0.0% 3.0kB 2.0000 666.6667", note)
	wantUsage(t, "--since 2020-01-02 --by group -o csv",
		"ns/source/acme,1,1,0,0.0000,0,0,0,1000,0,2,0,2,2000,0,0,0,0 ns/proxy/other,2,2,0,0.0000,0,0,0,2000,0,0,0,,,0,0,0,0", note)
	if got, _, _ := epx("usage --since 2020-01-02 -o json"); strings.Count(got, `"costUnknown": true`) != 1 ||
		!strings.Contains(got, `"cost": "0"`) {
		t.Errorf("got %s", got)
	}
}

func TestUsage_BadFlagsAreNamed(t *testing.T) {
	serveUsage(t)
	for args, want := range map[string]string{
		"usage --since week":          "--since must be an age",
		"usage --since -1h":           "--since must be an age",
		"usage --since 9999-01-01":    "--since is in the future",
		"usage --until 7d":            "--until must be later than --since, which is 24h",
		"usage --since 7d --until 1w": "--until must be an age",
		"usage --by proxy":            "--by must be site, group, principal, day or hour",
		"usage --limit -1":            "--limit must be 0 or more",
		"usage -n crawl":              "not kept by namespace",
		"usage -o xml":                "--output must be json, yaml or csv",
		"status -o csv":               "--output must be json or yaml",
	} {
		if _, notes, code := epx(args); code != exit.Invalid || !strings.Contains(notes, want) {
			t.Errorf("%s exits with %d: %s", args, code, notes)
		}
	}
}

func FuzzPastTime(f *testing.F) {
	for _, text := range []string{"7d", "65535d", "12h", "2030-01-31", "2030-01-31T15:00:00+01:00"} {
		f.Add(text)
	}
	now := time.Date(2030, 2, 1, 0, 0, 0, 0, time.UTC)
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := cmdline.PastTime("--since", text, now); err == nil &&
			!strings.Contains(text, "-") && got.After(now) {
			t.Errorf("the age %q is read as %v", text, got)
		}
	})
}

func TestUsage_ComparesTheVendorsOfOneSite(t *testing.T) {
	archive := serveUsage(t)
	add := func(site, group string, pages, blocked int64) {
		archive.Add("a", site, group, usage.Figures{
			Connections: pages + blocked, Results: usage.Results{OK: pages, Banned: blocked},
			TrafficCost: money.Amount(pages+blocked) * money.Unit / 100,
		})
	}
	add("shop.example", "ns/source/acme", 100, 0)
	add("shop.example", "ns/source/cheap", 10, 30)
	add("news.example", "ns/source/cheap", 500, 0)

	wantUsage(t, "--since 2020-01-02 --site shop.example --by group -o csv",
		"ns/source/acme,100,100,0,0.0000,0,0,0,0,0,1,0,1,10,0,0,0,0 ns/source/cheap,40,10,30,0.7500,0,0,0,0,0,0.4,0,0.4,40,0,0,0,0", "")
}
