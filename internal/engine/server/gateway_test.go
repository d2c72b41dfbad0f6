package server

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const gatewayToken = "gateway-token-SENTINEL"

func withGateways(o *Options) { o.Gateway.Token = gatewayToken }

// member puts a proxy into a pool, with an exit address of its own.
func member(pool, exit string) func(*fleet.Proxy) {
	return func(p *fleet.Proxy) { p.Pool, p.ExitAddress = pool, exit }
}

// asGateway sends a message of the gateways' protocol, and returns a decoder for the response. It
// numbers the rows of usage in a report that has no numbers.
func (f *fixture) asGateway(t *testing.T, method, path string, message any) *jsontext.Decoder {
	t.Helper()
	return f.asNamedGateway(t, "g", method, path, message)
}

func (f *fixture) asNamedGateway(t *testing.T, id, method, path string, message any) *jsontext.Decoder {
	t.Helper()
	if report, ok := message.(gatewayapi.Report); ok && report.FirstUsage == 0 {
		report.FirstUsage = 1 + f.usageRows
		f.usageRows += uint64(len(report.Usage))
		message = report
	}

	var body bytes.Buffer
	if message != nil {
		json.MarshalWrite(&body, message)
	}

	req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+f.addr+path+gatewayapi.Query(id), &body)
	req.Header.Set("Authorization", "Bearer "+gatewayToken)
	resp, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Errorf("%s: %v, %v", path, resp, err)
		return jsontext.NewDecoder(http.NoBody)
	}
	t.Cleanup(func() { resp.Body.Close() })
	return jsontext.NewDecoder(resp.Body)
}

// nextUpdate returns the first update of a watch that wanted accepts.
func nextUpdate(t *testing.T, watch *jsontext.Decoder, wanted func(gatewayapi.Update) bool) gatewayapi.Update {
	t.Helper()
	for range 10 {
		var u gatewayapi.Update
		if err := json.UnmarshalDecode(watch, &u); err != nil {
			t.Fatal(err)
		}
		if wanted(u) {
			return u
		}
	}

	t.Fatal("the update did not come")
	return gatewayapi.Update{}
}

func TestWatch_EndsWhenItsListenerStops(t *testing.T) {
	f := newFixture(t, withGateways, func(o *Options) { o.ShutdownTimeout = time.Minute })
	f.listen(t, nil) // the first listener keeps running
	watch := f.asGateway(t, http.MethodGet, gatewayapi.WatchPath, nil)
	f.stop()
	var err error
	for err == nil {
		err = watch.SkipValue()
	}

	if err != io.EOF {
		t.Errorf("the watch ended with %v, want a clean end", err)
	}
}

func TestWatch_NamesTheGroupsAndTheDefaultCooldown(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", member("own", ""))
	f.put("b", func(p *fleet.Proxy) { p.Source = "list" })
	f.put("c", func(p *fleet.Proxy) { p.Attributes = map[string]string{"pool": "only-an-attribute"} })
	snapshot := nextUpdate(t, f.asGateway(t, http.MethodGet, gatewayapi.WatchPath, nil), func(gatewayapi.Update) bool {
		return true
	})
	var groups []string
	for _, p := range snapshot.Proxies {
		groups = append(groups, p.Group)
	}

	slices.Sort(groups)
	if want := []string{gatewayapi.PoolGroup + "own", "proxy/c", "source/list"}; !slices.Equal(groups, want) {
		t.Errorf("the groups are %q, want %q", groups, want)
	}
	if got := snapshot.Settings.Cooldown.Duration(); got != lease.DefaultCooldownWindow {
		t.Errorf("the cooldown is %v", got)
	}
}

func TestReport_ABanCountsOnceAndOnlyForTheCurrentInstance(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a", member("own", "198.51.100.1"))
	f.put("b", member("own", "198.51.100.2"))
	f.want(t, http.StatusNoContent, http.MethodPost, "/v1/cooldowns",
		`{"proxy":"ns/a","result":"rate_limited","target":"shop.example"}`)

	ban := gatewayapi.Ban{Name: "ns/a", ID: "uid-a/1", Principal: "team", Host: "shop.example"}
	for range 2 {
		f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{Bans: []gatewayapi.Ban{
			{Name: "ns/b", ID: "uid-b/0", Host: "shop.example"},
			{Name: "ns/b", ID: "uid-b/1"},
			{Name: "ns/b", ID: "uid-b/1", Host: "https://shop.example/"},
			{Name: "ns/gone", ID: "uid-gone/1", Host: "shop.example"},
			ban, ban,
		}})
	}

	var list struct {
		Cooldowns []cooldownView
		Count     int
	}
	f.want(t, http.StatusOK, http.MethodGet, "/v1/cooldowns", "").into(t, &list)
	want := cooldownView{
		"ns/a", f.address("a"), "198.51.100.1", "shop.example", "banned", timestamp(epoch.Add(lease.DefaultCooldownWindow)),
	}
	if !slices.Equal(list.Cooldowns, []cooldownView{want}) {
		t.Errorf("the cooldowns are %v, want %v", list.Cooldowns, want)
	}

	pool, _ := parseObjectKey("ns/own")
	_, uses := f.ledger.Observe(pool, []string{"a", "b"})
	if reports := f.ledger.Stats().Reports[lease.ResultBanned]; uses[0].Bans != 1 || uses[1].Bans != 0 || reports != 1 {
		t.Errorf("the pool sees %+v, and the metric counts %d", uses, reports)
	}
}

func TestReport_EachNumberedRowOfUsageCountsOnce(t *testing.T) {
	f := newFixture(t, withGateways)
	for _, step := range []struct {
		what        string
		first       uint64
		connections []int64
		want        string
	}{
		{"a gateway that has reported to an earlier leader", 7, []int64{1, 10}, "11"},
		{"the same rows and a new one", 7, []int64{1, 10, 100}, "111"},
		{"a report that has been overtaken", 7, []int64{1, 10}, "111"},
		{"the longer report again", 7, []int64{1, 10, 100}, "111"},
		{"the next row", 10, []int64{1000}, "1111"},
	} {
		report := gatewayapi.Report{FirstUsage: step.first}
		for _, n := range step.connections {
			report.Usage = append(report.Usage, gatewayapi.Usage{
				Principal: "team", Target: "shop.example", Connections: n,
			})
		}

		f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, report)
		if got := requestsByKey(f.activityOf(t, testToken, client.ActivityQuery{})); got != "shop.example="+step.want {
			t.Errorf("after %s: got %s, want %s", step.what, got, step.want)
		}
	}
}

func TestReport_ANewGatewayMakesTheOperatorForgetOnlyOldReceipts(t *testing.T) {
	for silence, want := range map[time.Duration]string{
		receiptMemory: "new=1", receiptMemory + time.Second: "new=1 old=1",
	} {
		f := newFixture(t, withGateways)
		report := func(gateway string) {
			row := gatewayapi.Usage{Principal: "team", Target: gateway, Connections: 1}
			f.asNamedGateway(t, gateway, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{
				Usage: []gatewayapi.Usage{row}, FirstUsage: 1,
			})
		}
		report("old")
		f.clock.Step(silence) // The activity no longer shows that report.
		report("new")
		report("old")
		if got := requestsByKey(f.activityOf(t, testToken, client.ActivityQuery{})); got != want {
			t.Errorf("after %s: got %s, want %s", silence, got, want)
		}
	}
}

func TestClearCooldowns_TellsGatewaysEvenWithoutACooldown(t *testing.T) {
	f := newFixture(t, withGateways)
	f.put("a")
	watch := f.asGateway(t, http.MethodGet, gatewayapi.WatchPath, nil)

	// so that nothing waits for its acknowledgement
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{Leaving: true})
	f.want(t, http.StatusNoContent, http.MethodDelete, "/v1/cooldowns?proxy=ns/a&target=shop.example", "")
	got := nextUpdate(t, watch, func(u gatewayapi.Update) bool { return len(u.Unbans) > 0 }).Unbans
	if want := []gatewayapi.Unban{{Name: "ns/a", Target: "shop.example"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLeaseForGateway_WaitsForAnotherProxyOnlyIfAsked(t *testing.T) {
	f := newWaitFixture(t, withGateways)
	f.put("a", withCap(1))
	held := f.acquire(t, `{}`)
	ask := func(req gatewayapi.LeaseRequest) (resp gatewayapi.LeaseResponse) {
		json.UnmarshalDecode(f.asGateway(t, http.MethodPost, gatewayapi.LeasePath, req), &resp)
		return resp
	}

	req := gatewayapi.LeaseRequest{Host: "shop.example", TTL: 60_000, Wait: 300_000, Avoid: []string{"ns/a"}}
	if resp := ask(req); resp.Refusal != gatewayapi.NothingFree {
		t.Fatalf("a request of a released gateway got %+v", resp)
	}

	got := make(chan string, 2)
	go func() {
		other := req
		other.WaitForOther = true
		got <- "avoiding " + ask(other).Name
	}()

	eventually.True(t, "one request waits", func() bool { return f.ledger.Waiting() == 1 })
	go func() {
		plain := req
		plain.Avoid = nil
		got <- "plain " + ask(plain).Name
	}()

	eventually.True(t, "two requests wait", func() bool { return f.ledger.Waiting() == 2 })
	f.want(t, http.StatusNoContent, http.MethodDelete, "/v1/leases/"+held.LeaseID, "")
	first := <-got
	f.put("b")
	if second := <-got; first != "plain ns/a" || second != "avoiding ns/b" {
		t.Errorf("the waits ended with %q and %q", first, second)
	}
}

func TestStatus_ShowsABlockedGroupOnlyToWhoMetItAndToObservers(t *testing.T) {
	f := newFixture(t, withGateways, func(o *Options) {
		o.Tokens = tokens{
			"team": {Name: "team"}, "other": {Name: "other"},
			"observer": {Name: "observer", Observer: true},
			"abroad":   {Name: "abroad", Observer: true, Selector: map[string]string{"country": "fr"}},
		}
	})
	f.put("a", member("own", ""))
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{Blocked: []gatewayapi.BlockedGroup{
		{Namespace: "ns", Group: "pool/own", Host: "shop.example", Principal: "team", NextTrial: 60_000},
		{Namespace: "ns", Group: "pool/own", Host: "not a host", Principal: "team"},
		{Namespace: "ns", Group: "pool/deleted", Host: "shop.example", Principal: "team"},
	}})

	f.clock.Step(10 * time.Second)
	blocked := []client.BlockedGroup{
		{Namespace: "ns", Group: "pool/own", Target: "shop.example", NextTrialAt: epoch.Add(time.Minute)},
	}
	check := func(want map[string][]client.BlockedGroup) {
		t.Helper()
		for token, want := range want {
			var got statusView
			f.as(t, token, http.MethodGet, "/v1/status").into(t, &got)
			if !slices.Equal(got.BlockedGroups, want) {
				t.Errorf("%s sees %v, want %v", token, got.BlockedGroups, want)
			}
		}
	}

	check(map[string][]client.BlockedGroup{"team": blocked, "observer": blocked, "other": nil, "abroad": nil})
	f.as(t, "abroad", http.MethodDelete, "/v1/targets/shop.example/cooldowns")
	f.as(t, "team", http.MethodDelete, "/v1/targets/shop.example/cooldowns?namespace=elsewhere")
	f.as(t, "team", http.MethodDelete, "/v1/targets/news.example/cooldowns")
	check(map[string][]client.BlockedGroup{"team": blocked})
	f.as(t, "team", http.MethodDelete, "/v1/targets/shop.example/cooldowns?namespace=ns")
	check(map[string][]client.BlockedGroup{"team": nil})
	f.want(t, http.StatusBadRequest, http.MethodDelete, "/v1/targets/Shop.example/cooldowns", "")
	f.want(t, http.StatusBadRequest, http.MethodDelete, "/v1/targets/shop.example/cooldowns?namespace=", "")
}

// as sends a request without a body under another token, and expects it to succeed.
func (f *fixture) as(t *testing.T, token, method, path string) answer {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), method, "http://"+f.addr+path, nil)
	req.Header.Set("Authorization", "Bearer "+token)
	a := f.send(t, req)
	if a.StatusCode >= 300 {
		t.Fatalf("%s %s = %d %s", method, path, a.StatusCode, a.text)
	}
	return a
}

func TestUsage_SumsTheResultsOfInspectedRequests(t *testing.T) {
	f := newFixture(t, withGateways)
	results := gatewayapi.Results{OK: 1, Banned: 2, RateLimited: 3, Tries: 9, BlockedTries: 7}
	inspected := gatewayapi.Usage{Proxy: "ns/a", Principal: DefaultPrincipal, Target: "shop.example", Results: results}
	f.asGateway(t, http.MethodPost, gatewayapi.ReportPath, gatewayapi.Report{
		Usage: []gatewayapi.Usage{inspected, inspected},
	})

	for _, by := range []string{"proxy", "principal", "target", "time"} {
		const want = `"results":{"ok":2,"banned":4,"rateLimited":6,"tries":18,"blockedTries":14}`
		if a := f.want(t, http.StatusOK, http.MethodGet, "/v1/usage?by="+by, ""); !strings.Contains(a.text, want) {
			t.Errorf("by %s: %s", by, a.text)
		}
	}
}
