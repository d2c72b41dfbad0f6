package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func shorten(key string) string { return strings.TrimPrefix(key, "default/") }

func TestDescribe_TellsTheCausesApart(t *testing.T) {
	type (
		row       = client.ActivityRow
		inspected = client.InspectedActivity
		groups    = []client.GroupActivity
	)
	own := client.GroupActivity{Group: "default/pool/own", Requests: 300}
	vendor := client.GroupActivity{Group: "default/proxy/acme", Tier: 1, Rotating: true, Requests: 300}
	const bothCauses = "it may have banned these addresses or block the gateway's handshake, so try new addresses, or " + mirror
	blocked := []client.BlockedGroup{{Namespace: "default", Group: "pool/own"}}

	for _, c := range []struct {
		row  row
		want string
	}{
		{row{Inspected: &inspected{OK: 300}, Groups: groups{own}}, ""},
		{
			row{Key: "shop.test", Requests: 300, Failures: 300, Groups: groups{own}, ProxyRefusal: &client.ProxyRefusal{Status: 403}},
			"the proxies refuse shop.test with status 403; epx check LIST https://shop.test/ shows their reason",
		},
		{row{Requests: 300, Inspected: &inspected{OK: 300}, Groups: groups{own}, ProxyRefusal: &client.ProxyRefusal{Status: 403}}, ""},
		{
			row{Requests: 323, Failures: 23, Groups: groups{own}, BudgetRefusal: "Budget daily is spent until midnight"},
			"23 requests failed before a try (Budget daily is spent until midnight)",
		},
		{
			row{Groups: groups{{Group: "default/source/list", Rotating: true, Requests: 300}}},
			"all requests use rotating proxies of the list",
		},
		{
			row{
				Bans: 10, PagesPerBan: 20, ExitsInCooldown: 2,
				Inspected: &inspected{OK: 300, BannedShare: 0.1, Rule: "status 403"}, Groups: groups{own},
			},
			"bans an exit about every 20 pages (status 403); 10 bans; 2 exits are in cooldown",
		},
		{
			row{
				Bans: 6, PagesPerBan: 50,
				Inspected: &inspected{OK: 300, BannedShare: 0.1, Rule: "rules[0]"}, Groups: groups{own},
			},
			"bans an exit about every 50 pages (rules[0] of its Site); 6 bans",
		},
		{
			row{
				Inspected: &inspected{Banned: 300, UnmirroredRefusals: 300},
				Groups:    groups{own}, BlockedGroups: blocked,
			},
			"blocks every address of the pool own, and no other proxy serves it; " + bothCauses,
		},
		{
			row{
				Inspected: &inspected{OK: 1, Banned: 299, UnmirroredRefusals: 299},
				Groups:    groups{own}, BlockedGroups: blocked,
			},
			"blocks every address of the pool own, and no other proxy serves it",
		},
		{
			row{Inspected: &inspected{Banned: 3, UnmirroredRefusals: 12}, Groups: groups{own}},
			"100% of the requests end blocked; " + bothCauses,
		},
		{
			row{
				LastPageAt: time.Unix(1e9, 0), Inspected: &inspected{Banned: 300, UnmirroredRefusals: 300},
				Groups: groups{own}, BlockedGroups: blocked,
			},
			"probably blocks every address of the pool own, and no other proxy serves it",
		},
		{row{Bans: 1, Inspected: &inspected{OK: 237, BannedShare: 0.1}, Groups: groups{own}}, "1 ban"},
		{row{PagesPerBan: 20, Inspected: &inspected{OK: 300}, Groups: groups{own}}, ""},
		{row{Bans: 1, Groups: groups{own}}, "1 ban"},
		{
			row{Inspected: &inspected{OK: 270, Banned: 30, BannedShare: 0.15, Rule: "status 403"}, Groups: groups{own}},
			"10% of the requests end blocked (status 403) but no exit is banned, so those URLs are probably forbidden",
		},
		{
			row{Inspected: &inspected{Banned: 300, BannedShare: 1}, Groups: groups{own}},
			"100% of the requests end blocked",
		},
		{
			row{Bans: 5, Inspected: &inspected{OK: 100, Banned: 200}, Groups: groups{own}, BlockedGroups: blocked},
			"blocks every address of the pool own, and no other proxy serves it",
		},
		{
			row{Inspected: &inspected{OK: 300}, Groups: groups{vendor}, BlockedGroups: blocked},
			"blocks the pool own; 100% of the requests use tier 1, the vendor acme",
		},
		{
			row{
				Requests: 600, Bans: 10, PagesPerBan: 30,
				Inspected: &inspected{OK: 600, BannedShare: 0.1}, Groups: groups{own, vendor},
			},
			"bans an exit about every 30 pages; 10 bans; 50% of the requests have moved up to tier 1, the vendor acme",
		},
		{
			row{Inspected: &inspected{OK: 300, BannedShare: 0.004}, Groups: groups{vendor}},
			"<1% of the tries are blocked and sent again through another exit; all requests use the vendor acme",
		},
		{
			row{Groups: groups{own}, Pacing: []client.PacedTarget{{Total: "20/s", PerExit: "9/2s"}}},
			"paced at a stated 20/s in total and a stated 9/2s per exit",
		},
		{
			row{Groups: groups{own}, Pacing: []client.PacedTarget{{LearnedPerExit: "4/s"}}},
			"paced at a learned 4/s per exit",
		},
		{
			row{
				Groups: groups{own}, OnlyProxy: "default/a",
				Pacing: []client.PacedTarget{{LearnedPerExit: "4/s", Waiting: 3}},
			},
			"paced at a learned 4/s per exit; all requests use the proxy a, so it may help to run several sessions if they share one, or else to add exits",
		},
		{
			row{Groups: groups{own}, OnlyProxy: "default/a", Pacing: []client.PacedTarget{{LearnedPerExit: "4/s"}}},
			"paced at a learned 4/s per exit",
		},
		{
			row{Groups: groups{own}, OnlyProxy: "default/a", Pacing: []client.PacedTarget{{Total: "4/s", Waiting: 3}}},
			"paced at a stated 4/s in total",
		},
		{
			row{Groups: groups{own}, Pacing: []client.PacedTarget{{PerExit: "9/2s", LearnedPerExit: "43/s"}}},
			"paced at a stated 9/2s per exit",
		},
		{row{Failures: 300}, "300 requests failed before a try (epx requests --result failed says why)"},
	} {
		c.row.Requests = max(c.row.Requests, 300)
		if got := Describe(&c.row, shorten).Summary(); got != c.want {
			t.Errorf("got  %q\nwant %q", got, c.want)
		}
	}
}

func TestDescribe_SaysWhatTheGatewayHasConcluded(t *testing.T) {
	type (
		row       = client.ActivityRow
		inspected = client.InspectedActivity
	)
	found := func(conclusion, sign string) []client.SiteFinding {
		return []client.SiteFinding{{Conclusion: conclusion, Sign: sign, Seconds: 40, PausedExits: 2}}
	}
	waiting := func(cause string, seconds float64) []client.WaitingRequests {
		return []client.WaitingRequests{{Cause: cause, Requests: 8, WaitSeconds: seconds}}
	}

	for _, c := range []struct {
		row     row
		want    string
		stalled bool
	}{
		{
			row:  row{Findings: found("limits", "503"), Pacing: []client.PacedTarget{{LearnedPerExit: "276/m"}}},
			want: " limits the rate (503); paced at a learned 4.6/s per exit",
		},
		{
			row:  row{Findings: found("limits", "403"), Inspected: &inspected{OK: 9, BannedShare: 0.1}},
			want: " limits the rate (403)",
		},
		{
			row:  row{Findings: found("firewalls", "timeout"), Bans: 2},
			want: " firewalls banned addresses (timeout); 2 bans",
		},
		{row: row{
			Findings: found("bans", "999"), Bans: 2, PagesPerBan: 20,
			Inspected: &inspected{OK: 80, BannedShare: 0.1},
		}, want: " bans an exit about every 20 pages (999); 2 bans"},
		{
			row:  row{Findings: append(found("errs", "500"), append(found("down", "502"), found("down", "502")...)...)},
			want: " has been down for 40 s (502); fails for some URLs or at random (500)",
		},
		{
			row:  row{Findings: append(found("down", "502"), client.SiteFinding{Conclusion: "recovered", Seconds: 10})},
			want: " came back 10 s ago, after failing through every exit",
		},
		{
			row:  row{Findings: append(found("down", "502"), client.SiteFinding{Conclusion: "recovered", Seconds: 90})},
			want: " has been down for 40 s (502); came back 90 s ago, after failing through every exit",
		},
		{
			row:  row{Findings: found("testing", "403")},
			want: " has blocked 2 exits for 40 s (403), and the gateway tests whether that lasts",
		},
		{
			row: row{
				Findings: []client.SiteFinding{{Conclusion: "testing", Sign: "403", Seconds: 72, PausedExits: 2}},
			},
			want: " has blocked 2 exits for 72 s (403), so it has probably banned those addresses",
		},
		{
			row: row{
				Requests: 1, Failures: 1, Groups: []client.GroupActivity{{Requests: 1}},
				Rejections: []client.Rejection{{Sign: "no connection", Tries: 4}},
			},
			want: " fails every request (no connection)",
		},
		{
			row:  row{Findings: found("no_control", "403")},
			want: " has blocked requests (403), and the gateway has no page with which to find out why, so give its Site a controlPath that works without credentials and that no cache serves (epx create site --control-path)",
		},
		{
			row: row{
				Requests: 1, Failures: 1, Groups: []client.GroupActivity{{Requests: 1}},
				Inspected:  &inspected{Tries: 4},
				Rejections: []client.Rejection{{Sign: "vendor limit", Tries: 4}},
				Waiting:    waiting("pause", 2),
			},
			want: ": 8 requests have waited up to 2 s for a cooldown to end",
		},
		{row: row{Findings: found("later", "")}, want: " has the finding later"},
		{
			row:  row{Findings: found("forbids", "403"), Inspected: &inspected{OK: 160, Banned: 40, Forbidden: 40}},
			want: " forbids some URLs (403) through exits that work; 20% of the requests are for forbidden URLs",
		},
		{
			row:  row{Inspected: &inspected{OK: 90, ServerErrors: 10}},
			want: ": 10% of the requests end with a server error",
		},
		{
			row:  row{Waiting: waiting("pause", 2), Failures: 1},
			want: ": 8 requests have waited up to 2 s for a cooldown to end",
		},
		{
			row:  row{Waiting: waiting("budget", 300), PerSecond: 1},
			want: ": 8 requests have waited up to 5 min for a Budget", stalled: true,
		},
		{
			row:     row{Waiting: waiting("exit", 1), Failures: 8, BannedGroups: []string{"default/source/list"}},
			want:    " has banned every exit of the list; the crawl stands still: 8 requests have waited up to 1 s for a usable exit",
			stalled: true,
		},
		{
			row:  row{Failures: 8, BannedGroups: []string{"team/pool/own"}},
			want: " has banned every exit of the pool team/own; the crawl stands still", stalled: true,
		},
	} {
		c.row.Key = "shop.example"
		if got := Describe(&c.row, shorten); got.Sentence() != c.row.Key+c.want || got.Stalled != c.stalled {
			t.Errorf("got  %q, %v\nwant %q, %v", got.Sentence(), got.Stalled, c.row.Key+c.want, c.stalled)
		}
	}
}

func TestDescribe_NamesTheEndOfALimitAndWhatHelps(t *testing.T) {
	const ends, instead = " and says that the limit ends in 14 min", " (to have a pool replace limited exits instead, "
	for want, change := range map[string]func(*client.SiteFinding){
		"(429)" + ends + instead +
			"run epx create site shop.example --banned-status 429)": func(*client.SiteFinding) {},
		"(429)" + ends + instead +
			"run epx create site NAME --host ::1 --banned-status 429 --namespace team)": func(f *client.SiteFinding) {
			f.Namespace = "team"
			f.Target = "::1"
		},
		"(429)" + ends + instead +
			"add the rule {match: {status: [429]}, result: banned} with epx edit site shop)": func(f *client.SiteFinding) {
			f.Site = "shop"
		},
		"(rules[0] of its Site)" + ends + instead +
			"give that rule the result banned with epx edit site shop)": func(f *client.SiteFinding) {
			f.Site = "shop"
			f.Sign = "rules[0]"
		},
		"(reset)" + ends: func(f *client.SiteFinding) { f.Sign = "reset" },
		"(429)":          func(f *client.SiteFinding) { f.EndsInSeconds = 0 },
		"of a login (429)" + ends + ", so more exits do not help": func(f *client.SiteFinding) { f.Login = true },
	} {
		f := client.SiteFinding{
			Namespace: "default", Target: "shop.example", Conclusion: "limits", Sign: "429", EndsInSeconds: 840,
		}
		change(&f)
		if got := Describe(&client.ActivityRow{Findings: []client.SiteFinding{f}},
			shorten).Summary(); got != "limits the rate "+want {
			t.Errorf("got  %q\nwant %q", got, "limits the rate "+want)
		}
	}
}

func TestDescribe_AdvisesReplacingLimitedExitsOnlyWithAPool(t *testing.T) {
	for group, want := range map[string]bool{"default/pool/own": true, "default/source/list": false} {
		row := client.ActivityRow{
			Groups: []client.GroupActivity{{Group: group}},
			Findings: []client.SiteFinding{
				{Namespace: "default", Target: "shop.example", Conclusion: "limits", Sign: "429", EndsInSeconds: 840},
			},
		}
		if got := Describe(&row, shorten).Summary(); strings.Contains(got, "to have a pool replace") != want {
			t.Errorf("through %s: %q", group, got)
		}
	}
}

func TestDescribe_NamesTheRateFlagsInPlaceOfTheirSite(t *testing.T) {
	row := client.ActivityRow{
		UnappliedSites: []client.UnappliedSite{{Namespace: "default", Site: SiteOfRateFlags, Fields: []string{rateField}}},
	}
	got := Describe(&row, shorten).Summary()
	if !strings.Contains(got, "--rate and --rate-per-exit count a tunnel as one request") || strings.Contains(got, "Site") {
		t.Errorf("got %q", got)
	}
}

func TestDescribe_AdvisesNoExitsForALimitOnALogin(t *testing.T) {
	row := client.ActivityRow{
		Findings:  []client.SiteFinding{{Conclusion: "limits", Sign: "403", Login: true}},
		OnlyProxy: "default/a", Pacing: []client.PacedTarget{{LearnedPerExit: "4/s", Waiting: 3}},
	}
	const want = "limits the rate of a login (403), so more exits do not help; paced at a learned 4/s per exit"
	if got := Describe(&row, shorten).Summary(); got != want {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestSharesOf_CountsOnlyBansAsBanned(t *testing.T) {
	for name, c := range map[string]struct {
		conclusion string
		forbidden  int64
		want       Shares
	}{
		"a ban":                       {"bans", 0, Shares{Banned: 0.25}},
		"a ban and forbidden URLs":    {"bans", 10, Shares{Banned: 0.05}},
		"only forbidden URLs":         {"forbids", 10, Shares{}},
		"a limit with a ban's status": {"limits", 0, Shares{Limited: 0.25}},
	} {
		row := client.ActivityRow{
			Findings:  []client.SiteFinding{{Conclusion: c.conclusion}},
			Inspected: &client.InspectedActivity{Tries: 100, BannedShare: 0.25, Forbidden: c.forbidden},
		}
		if got := SharesOf(&row); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}
