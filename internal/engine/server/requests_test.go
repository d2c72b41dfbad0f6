package server

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// scriptedGateway watches as the gateway id, and posts what respond returns for each query.
func (f *fixture) scriptedGateway(
	t *testing.T, id string, respond func(gatewayapi.RecentQuery) []gatewayapi.RecentResponse,
) {
	t.Helper()
	send := func(method, path, body string) (*http.Response, error) {
		req, _ := http.NewRequestWithContext(t.Context(), method,
			"http://"+f.addr+path+gatewayapi.Query(id), strings.NewReader(body))
		req.Header.Set("Authorization", "Bearer "+gatewayToken)
		return (&http.Transport{DisableKeepAlives: true}).RoundTrip(req)
	}
	watch, err := send(http.MethodGet, gatewayapi.WatchPath, "")
	if err != nil {
		t.Fatal(err)
	}

	go func() {
		defer watch.Body.Close()
		for updates := jsontext.NewDecoder(watch.Body); ; {
			var u gatewayapi.Update
			if json.UnmarshalDecode(updates, &u) != nil {
				return
			}

			for _, q := range u.Recent {
				for _, response := range respond(q) {
					response.ID = q.ID
					body, _ := json.Marshal(response)
					if resp, err := send(http.MethodPost, gatewayapi.RecentPath, string(body)); err == nil {
						resp.Body.Close()
					}
				}
			}
		}
	}()
}

// having responds with the requests after the query's position, whatever else it selects.
func having(requests ...gatewayapi.RecentRequest) func(gatewayapi.RecentQuery) []gatewayapi.RecentResponse {
	return func(q gatewayapi.RecentQuery) []gatewayapi.RecentResponse {
		return []gatewayapi.RecentResponse{{Requests: requests[q.After:], Last: uint64(len(requests))}}
	}
}

func pageOf(principal, path string, age gatewayapi.Millis) gatewayapi.RecentRequest {
	return gatewayapi.RecentRequest{
		Age: age, Principal: principal, Method: "GET", Host: "shop.example",
		Path: path, Result: gatewayapi.OK,
	}
}

func newRecentFixture(t *testing.T) *fixture {
	f := newFixture(t, withGateways, func(o *Options) { o.Tokens = tokens{"token-of-team": {Name: "team"}} })
	f.server.gateways.recent.timeout = time.Minute
	return f
}

func (f *fixture) wantPaths(t *testing.T, token, query, want string) (page client.RecentRequests) {
	t.Helper()
	if err := json.Unmarshal([]byte(f.as(t, token, http.MethodGet, "/v1/requests?"+query).text), &page); err != nil {
		t.Fatal(err)
	}

	var paths []string
	for _, r := range page.Requests {
		paths = append(paths, r.Path)
	}

	if got := strings.Join(paths, " "); got != want {
		t.Fatalf("%s: the paths are %q, want %q", query, got, want)
	}
	return page
}

func TestRequests_MergesGatewaysAndContinuesAcrossOperators(t *testing.T) {
	a := []gatewayapi.RecentRequest{pageOf("team", "/1", 40), pageOf("other", "/3", 20), pageOf("team", "/5", 0)}
	b := []gatewayapi.RecentRequest{pageOf("team", "/2", 30), pageOf("team", "/4", 10), pageOf("team", "/6", 0)}
	f := newRecentFixture(t)
	f.wantPaths(t, testToken, "", "")
	f.scriptedGateway(t, "a", having(a[:2]...))
	f.scriptedGateway(t, "b", having(b[:2]...))
	f.wantPaths(t, testToken, "limit=3", "/2 /3 /4")
	f.wantPaths(t, "token-of-team", "", "/1 /2 /4")
	page := f.wantPaths(t, testToken, "", "/1 /2 /3 /4")
	if page.Gateways != 2 || page.SilentGateways != 0 || !page.Requests[0].Time.Equal(epoch.Add(-40*time.Millisecond)) {
		t.Errorf("got %+v", page)
	}

	next := newRecentFixture(t)
	next.scriptedGateway(t, "a", having(a...))
	page = next.wantPaths(t, testToken, "continue="+page.Continue, "/5")
	next.scriptedGateway(t, "b", having(b...))
	page = next.wantPaths(t, testToken, "continue="+page.Continue, "/6")
	next.wantPaths(t, testToken, "continue="+page.Continue, "")
}

func TestRequests_PassesTheFiltersOn(t *testing.T) {
	f := newRecentFixture(t)
	f.scriptedGateway(t, "a", func(q gatewayapi.RecentQuery) []gatewayapi.RecentResponse {
		return having(pageOf("team",
			fmt.Sprintf("%s,%s,%s,%s,%d", q.Principal, q.Site, q.Result, q.Session, q.Limit), 0))(q)
	})
	f.wantPaths(t, testToken, "", ",,,,100")
	f.wantPaths(t, "token-of-team", "site=shop.example&result=banned&session=s&limit=7", "team,shop.example,banned,s,7")
}

func TestRequests_CountsASilentGatewayAndNoRepeatedResponse(t *testing.T) {
	f := newFixture(t, withGateways)
	f.scriptedGateway(t, "old", func(gatewayapi.RecentQuery) []gatewayapi.RecentResponse { return nil })
	f.scriptedGateway(t, "twice", func(gatewayapi.RecentQuery) []gatewayapi.RecentResponse {
		return make([]gatewayapi.RecentResponse, 2)
	})
	if page := f.wantPaths(t, testToken, "", ""); page.Gateways != 2 || page.SilentGateways == 0 {
		t.Errorf("got %+v", page)
	}
}

func TestRequests_BoundsWhatAGatewaySends(t *testing.T) {
	f := newRecentFixture(t)
	long := pageOf("team", "/"+strings.Repeat("é", 500), 0)
	long.Tries = slices.Repeat([]gatewayapi.RecentTry{
		{Proxy: strings.Repeat("p", 5000), Ending: long.Ending, Kind: gatewayapi.SecondTry},
	}, 20)
	long.Omitted = 1
	long.Moved = gatewayapi.MoveCause(strings.Repeat("m", 5000))
	f.scriptedGateway(t, "a", having(pageOf("team", "/dropped", 2), pageOf("team", "/a?secret", 1), long))

	got := f.wantPaths(t, testToken, "limit=2", "/a /"+strings.Repeat("é", 127)).Requests[1]
	if len(got.Tries) != 16 || got.OmittedTries != 5 || len(got.Tries[0].Proxy) != maxNameBytes ||
		got.Tries[0].Kind != "second" || got.Moved != "other" {
		t.Errorf("got %+v", got)
	}
}

func TestRequests_BoundsTheNamesAndOwnRequestsThatAGatewaySends(t *testing.T) {
	f := newRecentFixture(t)
	name := strings.Repeat("n", 5000)
	long := pageOf("team", "/a", 0)
	long.StopRule = name
	long.ExitRule = name
	long.Tries = []gatewayapi.RecentTry{{Ending: long.Ending, VerdictRule: name, NextRules: name}}
	long.Own = slices.Repeat([]gatewayapi.OwnRequest{{Reason: name, Try: -1, Proxy: name, Result: gatewayapi.OK}}, 40)
	long.OmittedOwn = 1
	f.scriptedGateway(t, "a", having(long))

	got := f.wantPaths(t, testToken, "", "/a").Requests[0]
	try, own := got.Tries[0], got.OwnRequests[0]
	sizes := []int{
		len(got.StopRule), len(got.ExitRule), len(try.VerdictRule), len(try.NextRules), len(own.Reason), len(own.Proxy),
		own.TryNumber, len(got.OwnRequests), got.OmittedOwnRequests,
	}
	if want := []int{64, 64, 64, 256, 64, maxNameBytes, 0, 32, 9}; !slices.Equal(sizes, want) {
		t.Errorf("got %v, want %v", sizes, want)
	}
}

func TestRequests_ATryHasItsTimeOnTheServersClock(t *testing.T) {
	f := newRecentFixture(t)
	retried := pageOf("team", "/a", 0)
	retried.Took = 5000
	retried.Tries = []gatewayapi.RecentTry{
		{Ending: retried.Ending, Class: gatewayapi.Open, Began: 1000, Took: 200, Waited: 900, RetryAfter: 3000},
	}
	f.scriptedGateway(t, "a", having(retried))

	got := f.wantPaths(t, testToken, "", "/a").Requests[0]
	try := got.Tries[0]
	times := []int64{got.Time.Sub(try.Time).Milliseconds(), try.DurationMillis, try.WaitMillis, try.RetryAfterMillis}
	if !slices.Equal(times, []int64{4000, 200, 900, 3000}) || try.Class != "open" {
		t.Errorf("the request ended at %v, and has the tries %+v", got.Time, got.Tries)
	}
}

func TestRequests_OnePrincipalLeavesRoomForOthers(t *testing.T) {
	t.Parallel()
	f := newRecentFixture(t)
	for range maxRecentQueries / 2 {
		f.server.gateways.recent.running.enter(t.Context(), DefaultPrincipal, 0)
	}
	f.want(t, http.StatusServiceUnavailable, http.MethodGet, "/v1/requests", "")
	f.wantPaths(t, "token-of-team", "", "")
}

func TestRequests_NamesTheInvalidParameter(t *testing.T) {
	f := newFixture(t)
	for _, query := range []string{
		"site=", "site=https://shop.example", "result=blocked", "session=a/b",
		"limit=1001", "continue=", "continue=" + continueAfter("ns/a"),
		"continue=" + continueAfter(cursorPrefix+"short"),
		"continue=" + make(recentCursor, maxCursorGateways+1).token(),
	} {
		name, _, _ := strings.Cut(query, "=")
		if a := f.want(t, http.StatusBadRequest, http.MethodGet,
			"/v1/requests?"+query, ""); !strings.Contains(a.text, name+" must") {
			t.Errorf("%.40s: %s", query, a.text)
		}
	}
	f.wantPaths(t, testToken, "continue="+make(recentCursor, maxCursorGateways).token(), "")
}

func FuzzRecentCursor(f *testing.F) {
	f.Add(recentCursor{}.advanced("a", 1).token(), "a", uint64(2))
	f.Add(make(recentCursor, maxCursorGateways).token(), "b", uint64(3))
	f.Fuzz(func(t *testing.T, token, gateway string, last uint64) {
		cursor, _ := parseRecentCursor(token)
		again, failure := parseRecentCursor(cursor.advanced(gateway, last).token())
		if failure != nil || again.after(gateway) != last {
			t.Errorf("the position is lost: %v, %v", again, failure)
		}
	})
}
