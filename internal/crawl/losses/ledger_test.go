package losses

import (
	"fmt"
	"runtime"
	"strconv"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

var (
	page   = gatewayapi.Ending{Result: gatewayapi.OK, Status: 200}
	banned = gatewayapi.Ending{Result: gatewayapi.Banned, Status: 403}
	denied = gatewayapi.Ending{Result: gatewayapi.OK, Status: 401}
	left   = gatewayapi.Ending{Result: gatewayapi.Failed, Error: gatewayapi.CodeClientLeft}
)

func get(url string, e gatewayapi.Ending) Outcome { return Outcome{Method: "GET", URL: url, Ending: e} }

func TestLedger_TheLastEndingOfAURLDecidesWhetherItIsLost(t *testing.T) {
	for _, c := range []struct {
		last gatewayapi.Ending
		want Cause
	}{
		{page, ""},
		{gatewayapi.Ending{Result: gatewayapi.OK, Status: 404}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 404}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 200}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 403, Error: gatewayapi.CodeRobotsDisallowed}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Banned, Status: 200}, Banned},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 403}, Banned},
		{gatewayapi.Ending{Result: gatewayapi.RateLimited, Status: 503}, RateLimited},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 429}, RateLimited},
		{denied, Denied},
		{gatewayapi.Ending{Result: gatewayapi.Relayed, Status: 451}, Denied},
		{gatewayapi.Ending{Result: gatewayapi.OK, Status: 401, Rule: "rules[0]"}, ""},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 500}, ServerError},
		{gatewayapi.Ending{Result: gatewayapi.Failed, Status: 503, Error: "no_match"}, Failed},
		{left, Failed},
	} {
		l := NewLedger()
		l.Add(get("/a", banned))
		l.Add(get("/a", c.last))
		var got Cause
		for _, loss := range l.Report().URLs {
			got += loss.Cause
		}

		if got != c.want {
			t.Errorf("%+v: the cause is %q, want %q", c.last, got, c.want)
		}
	}
}

func TestLedger_A404ThatAProxyMayHaveSentIsNoPage(t *testing.T) {
	for result, want := range map[gatewayapi.RequestResult]int64{gatewayapi.OK: 1, gatewayapi.Failed: 0} {
		l := NewLedger()
		l.Add(get("/a", gatewayapi.Ending{Result: result, Status: 404}))
		if got := l.Pages(); got != want {
			t.Errorf("a 404 with the result %s counts as %d pages, want %d", result, got, want)
		}
	}
}

func TestLedger_CountsPagesAndLosses(t *testing.T) {
	as := func(role Role, e gatewayapi.Ending) Outcome {
		return Outcome{Method: "GET", URL: "/a", Role: role, Ending: e}
	}
	post := func(body Body, e gatewayapi.Ending) Outcome {
		return Outcome{Method: "POST", URL: "/a", Body: body, Ending: e}
	}
	head := Outcome{Method: "HEAD", URL: "/a", Ending: banned}
	first, second := Body{Length: 9, Hash: 1}, Body{Length: 9, Hash: 3}

	for name, c := range map[string]struct {
		outcomes           []Outcome
		pages, lost, apart int64
	}{
		"a script":                    {outcomes: []Outcome{as(Subresource, page)}},
		"a dead tracker":              {outcomes: []Outcome{as(Subresource, banned)}, apart: 1},
		"a tracker that works later":  {outcomes: []Outcome{as(Subresource, banned), as(Subresource, page)}},
		"a call":                      {outcomes: []Outcome{as(Call, page)}, pages: 1},
		"a blocked call":              {outcomes: []Outcome{as(Call, banned)}, lost: 1},
		"a cancelled call":            {outcomes: []Outcome{as(Call, left)}, apart: 1},
		"a cancelled retry of a call": {outcomes: []Outcome{as(Call, banned), as(Call, left)}, lost: 1},
		"a tunnel": {
			outcomes: []Outcome{{Method: "CONNECT", Result: gatewayapi.Relayed}},
		},
		"a GET after a HEAD":             {outcomes: []Outcome{head, get("/a", page)}, pages: 1},
		"a GET that fails like its HEAD": {outcomes: []Outcome{head, get("/a", banned)}, lost: 1},
		"a HEAD after a GET": {
			outcomes: []Outcome{get("/a", banned), {Method: "HEAD", URL: "/a", Ending: page}},
			pages:    1, lost: 1,
		},
		"another query": {
			outcomes: []Outcome{get("/a?1", banned), get("/a?2", page)}, pages: 1, lost: 1,
		},
		"another body": {
			outcomes: []Outcome{post(first, banned), post(second, page)}, pages: 1, lost: 1,
		},
		"the same body in chunks": {
			outcomes: []Outcome{post(first, banned), post(Body{Length: -1, Hash: 1}, page)}, pages: 1,
		},
		"a body that was not sent at first": {
			outcomes: []Outcome{post(Body{Length: 9}, banned), post(first, page)}, pages: 1,
		},
		"a challenge without the body": {outcomes: []Outcome{post(Body{}, denied), post(first, page)}, pages: 1},
		"a block without a body": {
			outcomes: []Outcome{post(Body{}, banned), post(first, page)}, pages: 1, lost: 1,
		},
	} {
		l := NewLedger()
		for _, o := range c.outcomes {
			l.Add(o)
		}
		if r := l.Report(); l.Progress().Pages != c.pages || r.Count != c.lost || r.Other.Count != c.apart {
			t.Errorf("%s: the progress is %+v, and the losses are %+v", name, l.Progress(), r)
		}
	}
}

func TestLedger_AGETCountsInPlaceOfItsHEAD(t *testing.T) {
	head := func(url string) Outcome { return Outcome{Method: "HEAD", URL: url, Ending: page} }
	script := Outcome{Method: "GET", URL: "/a", Role: Subresource, Ending: page}
	for name, c := range map[string]struct {
		outcomes        []Outcome
		pages, progress int64
		percent         float64
	}{
		"only HEADs":       {outcomes: []Outcome{head("/a"), head("/b")}, pages: 2, progress: 2},
		"a GET that works": {outcomes: []Outcome{head("/a"), head("/b"), get("/a", page)}, pages: 2, progress: 3},
		"a GET that fails": {outcomes: []Outcome{head("/a"), get("/a", banned)}, progress: 1, percent: 100},
		"a retried GET": {
			outcomes: []Outcome{head("/a"), get("/a", banned), get("/a", page)}, pages: 1, progress: 2,
		},
		"a GET of a script": {outcomes: []Outcome{head("/a"), script}, pages: 1, progress: 1},
	} {
		l := NewLedger()
		for _, o := range c.outcomes {
			l.Add(o)
		}
		if r := l.Report(); l.Pages() != c.pages || l.Progress().Pages != c.progress || r.Percent != c.percent {
			t.Errorf("%s: there are %d pages, the progress is %+v, and the losses are %+v",
				name, l.Pages(), l.Progress(), r)
		}
	}
}

func TestLedger_RemembersABoundedNumberOfHEADs(t *testing.T) {
	l := NewLedger()
	for i := range maxHeads + 1 {
		l.Add(Outcome{Method: "HEAD", URL: strconv.Itoa(i), Ending: page})
	}
	if len(l.heads.pages) != maxHeads || l.Pages() != maxHeads+1 {
		t.Errorf("the ledger remembers %d of %d pages", len(l.heads.pages), l.Pages())
	}
}

func TestRoleOf_FollowsTheSecFetchFields(t *testing.T) {
	for fields, want := range map[string]Role{
		"": Document, "document cross-site": Document, "empty": Call,
		"empty same-origin": Call, "empty same-site": Call,
		"empty cross-site": Subresource, "empty none": Subresource,
		"script same-origin": Subresource, "iframe same-origin": Subresource,
	} {
		m := &message.Request{}
		for i, value := range strings.Fields(fields) {
			m.Fields = append(m.Fields, message.Field{
				Name: []string{"sec-fetch-dest", "Sec-Fetch-Site"}[i], Value: value,
			})
		}

		if got := RoleOf(m); got != want {
			t.Errorf("%q gives the role %q, want %q", fields, got, want)
		}
	}
}

func TestURLOf_HasOnlyPrintableCharacters(t *testing.T) {
	m := &message.Request{
		Address: "shop.test:443", Inside: message.TLSTunnel,
		Path: "/a?q=\xff\x1b",
	}
	if got := URLOf(m); got != "https://shop.test/a?q=%FF%1B" {
		t.Error(got)
	}
}

func TestLedger_TheCopiesOfAnUnknownPageAreLossesAndNoPages(t *testing.T) {
	l, captcha := NewLedger(), UnknownPage{Host: "shop.test", Status: 200}
	for i := range 7 {
		l.Add(get(strconv.Itoa(i), page))
	}
	l.Revoke(Copies{UnknownPage: captcha, Responses: 5})
	l.Add(Outcome{Method: "GET", URL: "/late", Ending: page, Unknown: &captcha})

	r := l.Report()
	if got := fmt.Sprint(l.Progress(), r.Count, r.Unlisted, r.Percent,
		l.UnknownPages()[0].Responses); got != "{0 0 2 6} 6 6 75 6" {
		t.Error(got)
	}
}

func TestLedger_AMillionLossesCostBoundedMemory(t *testing.T) {
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}

	const urls = MaxListed + maxUnlisted + 10
	before, l := heap(), NewLedger()
	for i := range urls {
		if i > MaxListed && len(l.lost.unlisted) < maxUnlisted { // A million real requests would take seconds.
			l.lost.unlisted[uint64(i)] = struct{}{}
			continue
		}
		l.Add(Outcome{Method: "POST", URL: "https://shop.test/api", Body: Body{Hash: uint64(i + 1)}, Ending: banned})
		l.Add(Outcome{Method: "GET", URL: "https://tracker.test/" + strconv.Itoa(i), Role: Subresource, Ending: banned})
	}

	if grown := heap() - before; grown > 80<<20 {
		t.Errorf("the ledger takes %d MiB", grown>>20)
	}

	l.Add(Outcome{Method: "POST", URL: "https://shop.test/api", Body: Body{Hash: MaxListed + 1}, Ending: page})
	r := l.Report()
	if r.Count != urls-1 || len(r.URLs) != MaxListed || r.Unlisted != r.Count-MaxListed ||
		len(r.Other.URLs) != MaxListed/apartDivisor {
		t.Errorf("%d are lost, %d listed, %d unlisted and %d listed apart",
			r.Count, len(r.URLs), r.Unlisted, len(r.Other.URLs))
	}
}

func TestLedger_ListsFewerURLsIfTheyAreLong(t *testing.T) {
	l, long := NewLedger(), strings.Repeat("a", MaxListedBytes/4)
	for i := range 5 {
		l.Add(get(strconv.Itoa(i)+long, banned))
	}
	if r := l.Report(); len(r.URLs) != 3 || r.Unlisted != 2 {
		t.Errorf("%d are listed and %d unlisted", len(r.URLs), r.Unlisted)
	}
}
