package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"github.com/google/go-cmp/cmp"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/usage"
)

// serveUsage starts an API at noon on 2020-01-02, and points epx at it.
func serveUsage(t *testing.T) *usage.Archive {
	clock := clocktesting.NewFakeClock(time.Date(2020, 1, 2, 12, 0, 0, 0, time.UTC))
	archive := usage.NewArchive(clock, logr.Discard())
	archive.Loaded()
	proxies := fleet.NewStore()
	ledger, err := lease.New(lease.Options{Fleet: proxies, Clock: clock})
	if err != nil {
		t.Fatal(err)
	}
	api, err := server.New(server.Options{BindAddress: "127.0.0.1:0", Token: "token", Fleet: proxies, Ledger: ledger, Clock: clock, Archive: archive})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- api.Start(ctx) }()
	t.Cleanup(func() {
		stop()
		<-ended
	})
	address, err := api.Addr(ctx)
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("EGRESS_API", "http://"+address.String())
	t.Setenv("EPX_DATA_DIR", t.TempDir())
	t.Setenv("DISCOVERY_TOKEN", "token")
	return archive
}

func runUsage(args string) (stdout, stderr string, code int) {
	var out, notes bytes.Buffer
	code = Run(strings.Fields("epx "+args), nil, &out, &notes)
	return out.String(), notes.String(), code
}

func TestUsage_PrintsTheLargestCostFirst(t *testing.T) {
	archive := serveUsage(t)
	archive.Add("a", "easy.example", "ns/pool/own", usage.Figures{
		Totals: usage.Totals{Connections: 500, BytesDown: 999_999, Results: usage.Results{OK: 500, Tries: 500}}, TrafficCost: 20,
	})
	archive.Add("a", "hard.example", "ns/source/acme", usage.Figures{
		Totals:      usage.Totals{Connections: 400, BytesUp: 1e8, BytesDown: 2e8, Results: usage.Results{OK: 300, Banned: 60, RateLimited: 40, Tries: 450, BlockedTries: 150}},
		TrafficCost: 2 * money.Unit, LatencyMillis: 9000,
	})
	archive.Add("a", "=tunnel\x1b[2J\n;=1", "ns/source/acme", usage.Figures{Totals: usage.Totals{Connections: 1, BytesDown: 12}, HourlyCost: money.Unit / 2})
	for format, want := range map[string]string{
		"": `SITE              REQUESTS   PAGES   BLOCKED   BYTES     COST      COST/1000
hard.example      400        300     25.0%     300.0MB   2.0000    6.6667
=tunnel [2J ;=1   1          -       -         12B       0.5000    -
easy.example      500        500     0.0%      1.0MB     <0.0001   <0.0001
(total)           901        800     11.1%     301.0MB   2.5000    3.1250
`,
		"-o csv": `site,requests,pages,blocked,blockedShare,tries,blockedTries,failures,bytes,latencyMillis,trafficCost,hourlyCost,cost,costPer1000Pages
hard.example,400,300,100,0.2500,450,150,0,300000000,9000,2,0,2,6.666666666
'=tunnel [2J  =1,1,0,0,,0,0,0,12,0,0,0.5,0.5,
easy.example,500,500,0,0.0000,500,0,0,999999,0,0.00000002,0,0.00000002,0.00000004
`,
	} {
		got, notes, code := runUsage("usage --since 2020-01-02 " + format)
		if diff := cmp.Diff(want, got); diff != "" || code != 0 {
			t.Errorf("%q exits with %d: %s%s", format, code, notes, diff)
		}
		if format == "" && (!strings.Contains(notes, "from 2020-01-02 00:00 to 2020-01-02 12:00 UTC") || !strings.Contains(notes, "only for inspected")) {
			t.Errorf("the notes are %q", notes)
		}
	}
	text, _, _ := runUsage("usage --since 2020-01-01 --until 2020-01-03 --by group -o json")
	var got struct {
		Rows  []struct{ Name, Cost string }
		Total struct{ Cost string }
	}
	if err := json.Unmarshal([]byte(text), &got); err != nil || len(got.Rows) != 2 || got.Rows[0].Name != "ns/source/acme" || got.Total.Cost != "2.50000002" {
		t.Errorf("got %s, %v", text, err)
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
		"usage --by proxy":            "--by must be site, group or principal",
		"usage -n crawl":              "not kept by namespace",
		"usage -o xml":                "--output must be json, yaml or csv",
		"status -o csv":               "--output must be json or yaml",
	} {
		if _, notes, code := runUsage(args); code != exitInvalid || !strings.Contains(notes, want) {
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
		if got, err := pastTime("--since", text, now); err == nil && !strings.Contains(text, "-") && got.After(now) {
			t.Errorf("the age %q is read as %v", text, got)
		}
	})
}
