package server

import (
	"encoding/json/v2"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func (f *fixture) reportAs(t *testing.T, gateway string, r gatewayapi.Report) (response gatewayapi.ReportResponse) {
	t.Helper()
	if err := json.UnmarshalDecode(f.asNamedGateway(t, gateway, http.MethodPost, gatewayapi.ReportPath, r),
		&response); err != nil {
		t.Fatal(err)
	}
	return response
}

// cooling lists the cooldowns as proxy:target.
func (f *fixture) cooling() string {
	var all []string
	page, _ := f.ledger.Cooldowns(lease.CooldownQuery{Keep: func(*fleet.Proxy) bool { return true }, Limit: 100})
	for _, c := range page {
		all = append(all, c.Proxy.Key.Name+":"+c.Target)
	}
	return strings.Join(all, " ")
}

func banOf(name, host string) gatewayapi.Ban {
	return gatewayapi.Ban{Name: "ns/" + name, ID: "uid-" + name + "/1", Principal: "default", Host: host}
}

func TestPauses_BelongToTheFirstGatewayThatReportsThem(t *testing.T) {
	f := newFixture(t, withGateways)
	pausing := func(exits ...string) (r gatewayapi.Report) {
		for _, exit := range exits {
			r.Pauses = append(r.Pauses, gatewayapi.Pause{Namespace: "ns", Site: "shop.example", Exit: exit})
		}
		return r
	}

	for i, step := range []struct {
		after   time.Duration
		gateway string
		report  gatewayapi.Report
		want    string
	}{
		{0, "g", pausing("a", "b", "", strings.Repeat("x", 1000)), ""},
		{0, "h", pausing("b", "c"), "a b"},
		{10 * time.Second, "g", gatewayapi.Report{Uncounted: true}, "c"},
		{0, "h", pausing("b", "c"), "a b"},
		{10 * time.Second, "h", pausing("b", "c"), "a b"},
		{0, "g", pausing("a"), "c"},
		{0, "h", pausing("b", "c"), "a"},
		{0, "g", pausing("a", "b"), "b c"},
		{lease.GatewaySilence + time.Second, "h", pausing("a"), ""},
		{0, "g", pausing("a"), "a"},
		{0, "h", gatewayapi.Report{Leaving: true, Uncounted: true}, ""},
		{0, "g", gatewayapi.Report{Uncounted: true}, ""},
	} {
		f.clock.Step(step.after)
		var exits []string
		for _, p := range f.reportAs(t, step.gateway, step.report).Pauses {
			exits = append(exits, p.Exit)
		}
		slices.Sort(exits)
		if got := strings.Join(exits, " "); got != step.want {
			t.Errorf("step %d: %s is told of %q, want %q", i, step.gateway, got, step.want)
		}
	}
}

func TestLifted_EndsOnlyWhatGatewaysHaveCaused(t *testing.T) {
	var sites site.Holder
	sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.example", "cdn.example"}},
		{Namespace: "ns", Name: "strict", Hosts: []string{"strict.example"}, CooldownSeconds: 60},
	}))
	f := newFixture(t, withGateways, func(o *Options) {
		ledger, err := lease.New(lease.Options{Fleet: o.Fleet, Clock: o.Clock.(clockWithTicker), Sites: sites.Index})
		if err != nil {
			t.Fatal(err)
		}
		o.Ledger = ledger
	})
	f.ledger = f.server.o.Ledger.(*lease.Ledger)
	for i, name := range []string{"a", "before", "after"} {
		f.put(name, member("own", fmt.Sprint("192.0.2.", i)))
	}
	bans := []gatewayapi.Ban{
		banOf("a", "shop.example"), banOf("a", "strict.example"),
		banOf("before", "news.example"), banOf("after", "news.example"),
	}
	f.want(t, http.StatusNoContent, http.MethodPost, "/v1/cooldowns",
		`{"proxy":"ns/before","result":"rate_limited","target":"news.example"}`)
	f.reportAs(t, "g", gatewayapi.Report{Bans: append(bans, banOf("a", "other.example"))})
	f.want(t, http.StatusNoContent, http.MethodPost, "/v1/cooldowns",
		`{"proxy":"ns/after","result":"banned","target":"news.example"}`)
	watch := f.asGateway(t, http.MethodGet, gatewayapi.WatchPath, nil)
	nextUpdate(t, watch, func(gatewayapi.Update) bool { return true })

	replaced := gatewayapi.Ban{Name: "ns/a", ID: "uid-a/0", Host: "other.example"}
	f.reportAs(t, "g", gatewayapi.Report{Lifted: append(bans, replaced, banOf("a", ""), banOf("gone", "shop.example"))})
	if got, want := f.cooling(), "a:other.example a:strict.example after:news.example before:news.example"; got != want {
		t.Errorf("the cooldowns are %q, want %q", got, want)
	}
	update := nextUpdate(t, watch, func(u gatewayapi.Update) bool { return len(u.Cooldowns)+len(u.Unbans) > 0 })
	if !slices.Contains(update.Cooldowns, gatewayapi.Cooldown{Owner: "uid-a/1", Target: "cdn.example"}) ||
		len(update.Unbans) > 0 {
		t.Errorf("gateways are told %+v", update)
	}
	if _, uses := f.ledger.Observe(f.fleet.Select("", nil)[0].Key, []string{"a"}); uses[0].Bans != 2 {
		t.Errorf("%d bans count towards a replacement, want the two that are left", uses[0].Bans)
	}
}

func TestTrialBans_AreRareInEachPool(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", member("own", "192.0.2.1"))
	f.put("b", member("own", "192.0.2.2"))
	f.put("c", member("other", "192.0.2.3"))
	trial := func(name, host string) gatewayapi.Ban {
		ban := banOf(name, host)
		ban.Trial = true
		return ban
	}
	f.reportAs(t, "g", gatewayapi.Report{
		Bans: []gatewayapi.Ban{trial("a", "shop.example"), trial("c", "shop.example")},
	})
	f.clock.Step(gatewayapi.TrialInterval - time.Second)
	f.reportAs(t, "h", gatewayapi.Report{
		Bans: []gatewayapi.Ban{trial("b", "news.example"), banOf("b", "plain.example")},
	})
	if got, want := f.cooling(), "a:shop.example b:plain.example c:shop.example"; got != want {
		t.Errorf("the cooldowns are %q, want %q", got, want)
	}

	f.clock.Step(time.Second)
	f.reportAs(t, "h", gatewayapi.Report{Bans: []gatewayapi.Ban{trial("b", "news.example")}})
	if got := f.cooling(); !strings.Contains(got, "b:news.example") {
		t.Errorf("after the interval, the cooldowns are %q", got)
	}
}

func TestFindings_AreMergedAndShownOnlyToTheirPrincipal(t *testing.T) {
	f := newPacedFixture(t)
	f.reportAs(t, "g", gatewayapi.Report{
		Findings: []gatewayapi.Finding{
			{
				Namespace: "ns", Host: "shop.example", Principal: "a",
				Conclusion: gatewayapi.Down, Sign: "502", For: 40_000, Exits: 1,
			},
			{
				Namespace: "far", Host: "far.example", Principal: "a", Conclusion: "new",
				Sign: strings.Repeat("é", 100), For: math.MaxInt64, Exits: -1,
			},
			{Namespace: "ns", Host: "a\x1b.example", Principal: "a", Conclusion: gatewayapi.Down},
			{Namespace: "ns", Host: "empty.example", Principal: "a"},
		},
		Waiting: []gatewayapi.Waiting{
			{Principal: "a", Host: "shop.example", Cause: gatewayapi.ForPause, Count: 3, Longest: 2000},
			{Principal: "b", Host: "news.example", Cause: gatewayapi.ForExit, Count: math.MaxInt, Longest: -1},
			{Principal: "a", Host: "none.example", Cause: gatewayapi.ForExit, Count: -1},
		},
	})
	f.reportAs(t, "h", gatewayapi.Report{
		Usage: []gatewayapi.Usage{{Proxy: "ns/near", Principal: "a", Target: "cdn.example", Connections: 1}},
		Findings: []gatewayapi.Finding{{
			Namespace: "ns", Host: "shop.example", Principal: "a",
			Conclusion: gatewayapi.Down, Sign: "reset", For: 5000, Exits: 4,
		}},
		Waiting: []gatewayapi.Waiting{
			{Principal: "a", Host: "shop.example", Cause: gatewayapi.ForPause, Count: 5, Longest: 1000},
		},
	})
	f.reportAs(t, "g", gatewayapi.Report{Uncounted: true})
	want := client.SiteStatus{
		Findings: []client.SiteFinding{{
			Namespace: "ns", Target: "shop.example", Conclusion: "down",
			Sign: "502", Seconds: 40, PausedExits: 4, Site: "shop",
		}},
		Waiting: []client.WaitingRequests{{Target: "shop.example", Cause: "pause", Requests: 8, WaitSeconds: 2}},
	}
	got, err := f.clientOf(t, "a").SiteStatus(t.Context())
	if diff := cmp.Diff(want, got); diff != "" || err != nil {
		t.Error(diff, err)
	}
	rows := f.activityOf(t, "a", client.ActivityQuery{}).Rows
	if len(rows) != 2 || !slices.Equal(rows[0].Waiting, want.Waiting) ||
		!slices.Equal(rows[1].Findings, want.Findings) || rows[1].Waiting != nil {
		t.Errorf("the hosts of one Site share findings, but not requests: %+v", rows)
	}
	for principal, want := range map[string]string{
		"b": "news.example=0", "blind": "", "observer": "news.example=0 shop.example=0 cdn.example=1 far.example=0",
	} {
		if got := requestsByKey(f.activityOf(t, principal, client.ActivityQuery{})); got != want {
			t.Errorf("%s sees %q, want %q", principal, got, want)
		}
	}
	for _, path := range []string{"/v1/status", "/v1/activity"} {
		// The fixture checks these responses against the contract.
		f.raw(t, []byte(strings.Replace(call("GET "+path, ""), testToken, "observer", 1)))
	}

	f.reportAs(t, "h", gatewayapi.Report{})
	if got, _ := f.clientOf(t, "a").SiteStatus(t.Context()); len(got.Waiting) != 1 || got.Waiting[0].Requests != 3 {
		t.Errorf("after one gateway's requests have ended: %+v", got)
	}
	f.clock.Step(lease.GatewaySilence + time.Second)
	if got, _ := f.clientOf(t, "observer").SiteStatus(t.Context()); len(got.Findings)+len(got.Waiting) > 0 {
		t.Errorf("a silent gateway still counts: %+v", got)
	}
}

func TestFindings_HaveOnlyAForbiddenPathThatIsSafeInACommand(t *testing.T) {
	f := newPacedFixture(t)
	for sent, want := range map[string]string{"/admin/auth/": "/admin/auth/", "/a/$(reboot)/": "", "--dry-run": ""} {
		finding := gatewayapi.Finding{
			Namespace: "ns", Host: "shop.example", Principal: "a",
			Conclusion: gatewayapi.Forbids, ForbiddenPath: sent,
		}
		f.reportAs(t, "g", gatewayapi.Report{Findings: []gatewayapi.Finding{finding}})
		got, err := f.clientOf(t, "a").SiteStatus(t.Context())
		if err != nil || len(got.Findings) != 1 || got.Findings[0].ForbiddenPath != want {
			t.Errorf("%q: got %+v and %v, want the path %q", sent, got.Findings, err, want)
		}
	}
}

func TestActivity_CountsRejectionsAndNamesBannedGroups(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", member("own", "192.0.2.1"))
	f.put("b", member("own", "192.0.2.2"))
	f.put("c", member("half", "192.0.2.3"))
	f.put("d", member("half", "192.0.2.4"))
	f.put("e", member("own", "192.0.2.5"))
	f.unhealthy("e")

	row := gatewayapi.Usage{
		Proxy: "ns/a", Principal: "default", Target: "shop.example", Connections: 10,
		Failures: 2, ServerErrors: 2, Forbidden: 3, Controls: 4,
		Results:    gatewayapi.Results{OK: 5, Banned: 3, Tries: 20},
		Rejections: map[string]int64{"403": 6, "503": 9, "negative": -1},
	}

	odd := gatewayapi.Usage{
		Proxy: "ns/b", Principal: "default", Target: "shop.example", Controls: -5,
		Rejections: map[string]int64{strings.Repeat("x", 99): 1},
	}
	for i := range 20 {
		odd.Rejections[fmt.Sprint(600+i)] = 1
	}

	f.reportAs(t, "g", gatewayapi.Report{
		Usage: []gatewayapi.Usage{row, odd, row},
		Bans:  []gatewayapi.Ban{banOf("a", "shop.example"), banOf("b", "shop.example"), banOf("c", "shop.example")},
	})

	f.want(t, http.StatusOK, http.MethodGet, "/v1/activity", "")
	got := f.activityOf(t, testToken, client.ActivityQuery{}).Rows[0]
	if i := got.Inspected; i.ServerErrors != 4 || i.Forbidden != 6 || i.Controls != 8 || i.TriesPerRequest != 2 {
		t.Errorf("the counts are %+v", i)
	}
	if text := fmt.Sprint(got.Rejections); !strings.HasPrefix(text, "[{503 18} {403 12} ") ||
		!strings.HasSuffix(text, " {(other) 15}]") {
		t.Errorf("the rejections are %s", text)
	}
	if !slices.Equal(got.BannedGroups, []string{"ns/pool/own"}) {
		t.Errorf("the banned groups are %q", got.BannedGroups)
	}
}

func TestReport_TellsPoolsOfTheRequestsThatWaitForABannedMember(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", member("own", "192.0.2.1"))
	f.reportAs(t, "g", gatewayapi.Report{Bans: []gatewayapi.Ban{banOf("a", "shop.example")}})
	for cause, want := range map[gatewayapi.WaitCause]bool{
		gatewayapi.ForExit: true, gatewayapi.ForPause: true, gatewayapi.ForBudget: false, gatewayapi.ForOperator: false,
	} {
		f.reportAs(t, "g", gatewayapi.Report{
			Waiting: []gatewayapi.Waiting{{Principal: "default", Host: "shop.example", Cause: cause, Count: 1}},
		})
		if _, uses := f.ledger.Observe(types.NamespacedName{Namespace: "ns", Name: "own"},
			[]string{"a"}); uses[0].Awaited != want {
			t.Errorf("with the cause %s: got %+v", cause, uses[0])
		}
	}
}
