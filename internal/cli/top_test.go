package cli

import (
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestTop_TellsTheCausesApart(t *testing.T) {
	type (
		row       = client.ActivityRow
		inspected = client.InspectedActivity
		groups    = []client.GroupActivity
	)
	own := client.GroupActivity{Group: "default/pool/own", Requests: 300}
	vendor := client.GroupActivity{Group: "default/proxy/acme", Tier: 1, Rotating: true, Requests: 300}
	blocked := []client.BlockedGroup{{Namespace: "default", Group: "pool/own"}}
	for _, c := range []struct {
		row  row
		want string
	}{
		{row{Inspected: &inspected{OK: 300}, Groups: groups{own}}, ""},
		{
			row{Bans: 10, ExitsInCooldown: 2, Inspected: &inspected{OK: 300, BannedShare: 0.1, Rule: "status 403"}, Groups: groups{own}},
			"bans an exit about every 30 pages (status 403); 10 bans; 2 exits are in cooldown",
		},
		{
			row{Bans: 6, Inspected: &inspected{OK: 300, BannedShare: 0.1, Rule: "rules[0]"}, Groups: groups{own}},
			"bans an exit about every 50 pages (rules[0] of its Site); 6 bans",
		},
		{row{Bans: 1, Groups: groups{own}}, "1 ban"},
		{
			row{Inspected: &inspected{OK: 270, Banned: 30, BannedShare: 0.15, Rule: "status 403"}, Groups: groups{own}},
			"10% of the requests end blocked (status 403) but no exit is banned, so those URLs are probably forbidden",
		},
		{row{Inspected: &inspected{Banned: 300, BannedShare: 1}, Groups: groups{own}}, "100% of the requests end blocked"},
		{
			row{Bans: 5, Inspected: &inspected{OK: 100, Banned: 200}, Groups: groups{own}, BlockedGroups: blocked},
			"blocks every address of the pool own, and no other group serves it",
		},
		{
			row{Inspected: &inspected{OK: 300}, Groups: groups{vendor}, BlockedGroups: blocked},
			"blocks the pool own; 100% of the requests have moved up to tier 1, the vendor acme",
		},
		{
			row{Requests: 600, Bans: 10, Inspected: &inspected{OK: 600, BannedShare: 0.1}, Groups: groups{own, vendor}},
			"bans an exit about every 30 pages; 10 bans; 50% of the requests have moved up to tier 1, the vendor acme",
		},
		{
			row{Inspected: &inspected{OK: 300, BannedShare: 0.004}, Groups: groups{vendor}},
			"<1% of the tries are blocked and sent again through another exit; 100% of the requests use the vendor acme",
		},
		{row{Groups: groups{own}, Pacing: []client.PacedTarget{{Total: "20/s", PerExit: "9/2s"}}}, "paced at a stated 20/s in total and a stated 9/2s per exit"},
		{row{Groups: groups{own}, Pacing: []client.PacedTarget{{LearnedPerExit: "4/s"}}}, "paced at a learned 4/s per exit"},
		{row{Groups: groups{own}, Pacing: []client.PacedTarget{{PerExit: "9/2s", LearnedPerExit: "43/s"}}}, "paced at a stated 9/2s per exit"},
		{row{Failures: 300}, "300 requests got no proxy (epx requests --result failed says why)"},
	} {
		c.row.Requests = max(c.row.Requests, 300)
		table := topTable{query: client.ActivityQuery{By: client.ActivityBySite}, shorten: func(key string) string { return strings.TrimPrefix(key, "default/") }}
		if got := table.findings(&c.row); got != c.want {
			t.Errorf("got  %q\nwant %q", got, c.want)
		}
	}
}

func TestTop_RoundsCosts(t *testing.T) {
	if got := costCell(&client.ActivityRow{CostPerHour: "0", BytesDown: 1}); got != "unknown" {
		t.Errorf("traffic without a price costs %s", got)
	}
	for cost, want := range map[string]string{"0": "0", "0.0004": "<0.001", "0.0185": "0.019", "0.9999": "1.000", "12.345": "12.35"} {
		if got := costCell(&client.ActivityRow{CostPerHour: cost}); got != want {
			t.Errorf("%s is shown as %s, want %s", cost, got, want)
		}
	}
}

func TestTop_RejectsInvalidFlags(t *testing.T) {
	for _, flag := range []string{"--by=proxy", "--site=", "--site=a,b"} {
		name, _, _ := strings.Cut(flag, "=")
		if _, stderr, code := runUsage("top " + flag); code != exitInvalid || !strings.Contains(stderr, name+" must be") {
			t.Errorf("%s: exit code %d, %s", flag, code, stderr)
		}
	}
}
