package listing

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestRequests_Text(t *testing.T) {
	now := time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	ok := client.RequestEnding{Result: "ok", Status: 200}
	refused := client.RequestEnding{Result: "banned", Status: 403}
	requests := []client.RecentRequest{
		{
			Time: now.Add(-4 * time.Hour), DurationMillis: 30_000, WaitMillis: 30_000,
			Principal: "default", Method: "CONNECT", Host: "shop.example",
			Result: "failed", Status: 503, Error: "no_proxy",
			StopRule: "Stop/no-exit", ExitRule: "Exit/is-paused",
		},
		{
			Time: now, DurationMillis: 1487, WaitMillis: 1400, Principal: "team", Session: "cart",
			Moved: "rejected", Method: "GET", Host: "shop.example", Path: "/é\x1b[2J\u009b\u202e",
			RequestEnding: ok, OmittedTries: 1, ExitRule: "Exit/site-is-paced",
			Tries: []client.RecentTry{
				{
					Proxy:  "default/own-x7k2p",
					Result: "banned", Status: 200, Rule: "default/shop\x1b#1",
					Verdict: "refused",
				},
				{Proxy: "default/acme", Exit: "k3j2", Tier: 1, RequestEnding: ok},
			},
		},
		{
			Time: now, DurationMillis: 9, Principal: "default", Method: "GET",
			Host: "shop.example", Path: "/admin", RequestEnding: refused, StopRule: "Stop/url-is-forbidden",
			Tries: []client.RecentTry{
				{Proxy: "default/a", RequestEnding: refused, Verdict: "paused"},
				{Proxy: "default/b", RequestEnding: refused, Verdict: "forbidden"},
				{Proxy: "default/c", RequestEnding: refused},
			},
		},
	}

	const want = `TIME      RESULT             WAIT  FETCH  REQUEST
2030-01-01
23:04:05  failed 503        30.0s    0ms  CONNECT shop.example
  error no_proxy
  ended by Stop/no-exit, after Exit/is-paused
2030-01-02
03:04:05  ok 200             1.4s   87ms  GET shop.example/é%1B[2J%C2%9B%E2%80%AE
  principal team, session cart, moved to another exit (rejected),
  1 earlier try not kept
  2. default/own-x7k2p: banned 200, rule default/shop #1,
     the site blocks this exit
  3. default/acme exit k3j2 (tier 1): ok 200
03:04:05  forbidden 403       0ms    9ms  GET shop.example/admin
  1. default/a: banned 403, the exit is in cooldown until a test request works
  2. default/b: forbidden 403, the site forbids this URL
  3. default/c: forbidden 403
  ended by Stop/url-is-forbidden
`
	var out strings.Builder
	p := NewPrinter(&out, nil, "", now)
	p.Stream(Escape(requests[:1]))
	p.Stream(Escape(requests[1:]))
	if out.String() != want {
		t.Errorf("got\n%s\nwant\n%s", &out, want)
	}
}

func TestRequests_NotesEachTroubleOnce(t *testing.T) {
	var notes strings.Builder
	p := NewPrinter(nil, &notes, "", time.Time{})
	p.NoteGateways(&client.RecentRequests{Gateways: 2})
	p.NoteOutage(errors.New("reset"))
	p.NoteOutage(errors.New("refused"))

	for _, page := range []client.RecentRequests{
		{},
		{},
		{Gateways: 2, SilentGateways: 1},
		{Gateways: 2},
		{Gateways: 2},
	} {
		p.NoteGateways(&page)
	}

	const want = `The operator is not available; retrying. The error was: reset
No gateway is connected to the operator.
No response from 1 of 2 gateways, which may be busy.
All connected gateways respond again.
`
	if notes.String() != want {
		t.Errorf("got\n%s", &notes)
	}
}

func TestRequests_ExplainsKindsOfTriesAndEndingsWithoutAStatus(t *testing.T) {
	failed := func(code string) client.RequestEnding { return client.RequestEnding{Result: "failed", Error: code} }
	got := NewPrinter(nil, nil, "", time.Time{}).Text([]client.RecentRequest{{
		Principal: "default", Method: "GET", Host: "shop.example", RequestEnding: failed("client_left"),
		Tries: []client.RecentTry{
			{Proxy: "ns/a", RequestEnding: failed("overtaken")},
			{Proxy: "ns/b", RequestEnding: failed("http_response_incomplete"), Kind: "second"},
			{Proxy: "ns/c", Result: "ok", Status: 206, Kind: "resumed"},
		},
	}})

	const want = `
  the client stopped waiting (client_left)
  1. ns/a: canceled, another try was quicker (overtaken)
  2. ns/b: failed, the body broke off (http_response_incomplete), second try
  3. ns/c: ok 206, resumed try
`
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s", got)
	}
}

func TestRequests_ClaimOnlyWhatTheRequestShows(t *testing.T) {
	const works, forbids = "the exit works", "the site forbids this URL"
	test := func(proxy, result string) []client.OwnRequest {
		return []client.OwnRequest{{TryNumber: 1, Proxy: proxy, Result: result}}
	}
	for name, c := range map[string]struct {
		verdict, result string
		tests           []client.OwnRequest
		claim           string
		want            bool
	}{
		"no test request":           {"occasional", "ok", nil, works, false},
		"a blocked test request":    {"occasional", "ok", test("default/a", "banned"), works, false},
		"a test of another exit":    {"occasional", "ok", test("default/b", "ok"), works, false},
		"a served test request":     {"occasional", "ok", test("default/a", "ok"), works, true},
		"cookies without a test":    {"old_cookies", "ok", nil, works, false},
		"a URL that a tier has got": {"forbidden", "ok", test("default/a", "ok"), forbids, false},
		"a URL that no tier gets":   {"forbidden", "banned", test("default/a", "ok"), forbids, true},
	} {
		got := NewPrinter(nil, nil, "", time.Time{}).Text([]client.RecentRequest{{
			Result: c.result, OwnRequests: c.tests,
			Tries: []client.RecentTry{
				{Proxy: "default/a", Result: "banned", Status: 403, Verdict: c.verdict},
				{Proxy: "default/acme", Tier: 1, Result: c.result},
			},
		}})
		if strings.Contains(got, c.claim) != c.want {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}
