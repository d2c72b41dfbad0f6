package accounting_test

import (
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

var shop = accounting.Key{Proxy: "ns/a", Group: "ns/pool/main", Principal: "team", Target: "shop.test"}

func newUsage() *accounting.Usage { return accounting.NewUsage(func() bool { return true }) }

func fill(u *accounting.Usage) *gatewayapi.Report {
	r := &gatewayapi.Report{}
	u.Fill(r)
	return r
}

func wantRows(t *testing.T, r *gatewayapi.Report, first uint64, bytesDown ...int64) {
	t.Helper()
	var got []int64
	for _, row := range r.Usage {
		got = append(got, row.BytesDown)
	}

	if r.FirstUsage != first || !slices.Equal(got, bytesDown) {
		t.Errorf("the report has the bytes %v from row %d on, want %v from row %d on",
			got, r.FirstUsage, bytesDown, first)
	}
}

func TestUsage_RepeatsUnconfirmedRowsUnchangedAndWithTheSameNumbers(t *testing.T) {
	u := newUsage()
	u.AddTraffic(shop, 0, 100, 0)
	wantRows(t, fill(u), 1, 100)

	u.AddTraffic(shop, 0, 20, 0)
	repeated := fill(u)
	wantRows(t, repeated, 1, 100)

	u.Confirm(repeated)
	next := fill(u)
	wantRows(t, next, 2, 20)

	u.Confirm(next)
	wantRows(t, fill(u), 3)
}

func TestUsage_AddsNewerRowsToTheLastReportOfAGateway(t *testing.T) {
	u := newUsage()
	u.AddTraffic(shop, 0, 100, 0)
	fill(u)
	u.AddTraffic(shop, 0, 20, 0)
	last := &gatewayapi.Report{Leaving: true}
	u.Fill(last)
	wantRows(t, last, 1, 100, 20)
}

func TestUsage_BoundsTheRowsOfAPrincipalAndLosesNoByte(t *testing.T) {
	const keys, mostRows = 25_000, 20_001
	for name, vary := range map[string]func(*accounting.Key, string){
		"many targets": func(k *accounting.Key, n string) { k.Target = n },
		"many proxies": func(k *accounting.Key, n string) { k.Proxy = n },
	} {
		t.Run(name, func(t *testing.T) {
			u := newUsage()
			for n := range keys {
				key := shop
				vary(&key, strconv.Itoa(n))
				u.AddTraffic(key, 0, 1, 0)
			}

			var rows, bytes int64
			for _, row := range fill(u).Usage {
				rows++
				bytes += row.BytesDown
			}

			if rows > mostRows || bytes != keys {
				t.Errorf("%d rows have %d bytes, want at most %d rows with %d bytes", rows, bytes, mostRows, keys)
			}
		})
	}
}

func TestUsage_KeepsRowsForOnePrincipalWhileAnotherHasManyTargetsAndProxies(t *testing.T) {
	u, key := newUsage(), shop
	for n := range 11_000 {
		key.Target = strconv.Itoa(n)
		key.Proxy = key.Target
		u.AddTraffic(key, 0, 1, 0)
	}

	u.AddRefusal("small", "news.test")
	isOwnRow := func(row gatewayapi.Usage) bool {
		return row.Principal == "small" && row.Target == "news.test" && row.Refused == 1
	}
	if !slices.ContainsFunc(fill(u).Usage, isOwnRow) {
		t.Error("the other principal has no row for its target")
	}
}

func TestUsage_LosesNoCostToRounding(t *testing.T) {
	u := newUsage()
	var returned money.Amount
	for range 1000 {
		returned += u.AddTraffic(shop, 1, 2, money.Unit/2) // one and a half of the smallest amount
	}
	if reported := fill(u).Usage[0].Cost; reported != 1500 || returned != 1500 {
		t.Errorf("the report has the cost %d and the calls have returned %d, want 1500", reported, returned)
	}
}

func TestUsage_CountsBytesWithoutARequestOnlyInTheTotals(t *testing.T) {
	u := newUsage()
	u.AddTraffic(shop, 1, 10, 0)
	u.AddUnused(2, 20)
	r := fill(u)
	wantRows(t, r, 1, 10)
	u.Confirm(r)
	if got, want := u.Totals(), (accounting.Totals{BytesUp: 3, BytesDown: 30}); got != want {
		t.Errorf("the totals are %+v, want %+v", got, want)
	}
}

func TestUsage_CountsEachEventInItsOwnColumns(t *testing.T) {
	type usage = gatewayapi.Usage
	type results = gatewayapi.Results
	ended := func(r accounting.Request) func(*accounting.Usage) {
		r.Took = 40 * time.Millisecond
		return func(u *accounting.Usage) { u.AddRequest(shop, r) }
	}

	banned := site.Summary{
		Result: site.Banned, Rule: "rules[0]",
		Outcome: site.Refused, Name: "403",
	}

	limited := site.Summary{
		Result:  site.RateLimited,
		Outcome: site.Limited, Name: "429",
	}
	for name, c := range map[string]struct {
		add     func(*accounting.Usage)
		want    usage
		ofProxy gatewayapi.Tries
	}{
		"a page has a latency": {
			ended(accounting.Request{
				Result: gatewayapi.OK, LastTry: 200 * time.Microsecond,
			}),
			usage{Connections: 1, Latency: 40, FetchTime: 1, Results: results{OK: 1}}, gatewayapi.Tries{Connections: 1},
		},
		"a tunnel has no result": {
			ended(accounting.Request{Result: gatewayapi.Relayed, Tunnel: true}),
			usage{Connections: 1, Tunneled: true}, gatewayapi.Tries{Connections: 1},
		},
		"nor has a plain request without inspection": {
			ended(accounting.Request{Result: gatewayapi.Relayed}),
			usage{Connections: 1, Relayed: true}, gatewayapi.Tries{Connections: 1},
		},
		"a forbidden URL is also banned": {
			ended(accounting.Request{Result: gatewayapi.Banned, Forbidden: true}),
			usage{Connections: 1, Latency: 40, Forbidden: 1, Results: results{Banned: 1}},
			gatewayapi.Tries{Connections: 1},
		},
		"a server error is no failure of the proxy": {
			ended(accounting.Request{Result: gatewayapi.Failed, Status: 500}),
			usage{Connections: 1, Failures: 1, ServerErrors: 1}, gatewayapi.Tries{Connections: 1},
		},
		"an inspected failure has a latency of its own": {
			ended(accounting.Request{
				Result: gatewayapi.Failed, Error: gatewayapi.CodeClientLeft,
				Inspected: true,
			}),
			usage{Connections: 1, Failures: 1, InspectedFailures: 1, FailureLatency: 40},
			gatewayapi.Tries{Connections: 1},
		},
		"a blamed try counts once for its proxy": {
			func(u *accounting.Usage) {
				u.AddFailedTry(shop)
				u.AddRequest(shop, accounting.Request{
					Result: gatewayapi.Failed, Error: "upstream_failed",
					Blamed: true,
				})
			},
			usage{Connections: 1, Failures: 1}, gatewayapi.Tries{Connections: 1, Failures: 1},
		},
		"a banned try names its rule": {
			add: func(u *accounting.Usage) { u.AddTry(shop, banned, true) },
			want: usage{
				Rule: "rules[0]", Rejections: map[string]int64{"403": 1},
				Results: results{Tries: 1, BlockedTries: 1},
			},
		},
		"a limited try is blocked": {
			add: func(u *accounting.Usage) { u.AddTry(shop, limited, true) },
			want: usage{
				RateLimitedTries: 1, Rejections: map[string]int64{"429": 1},
				Results: results{Tries: 1, BlockedTries: 1},
			},
		},
		"a try without a response has only its sign": {
			add:  func(u *accounting.Usage) { u.AddTry(shop, site.Summary{Sign: site.Reset}, false) },
			want: usage{Rejections: map[string]int64{site.Reset.Name: 1}},
		},
		"a control request names no rule": {
			add: func(u *accounting.Usage) { u.AddControl(shop, banned, true) },
			want: usage{
				Controls: 1, Rejections: map[string]int64{"403": 1},
				Results: results{Tries: 1, BlockedTries: 1},
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			u := newUsage()
			c.add(u)
			got, want := fill(u).Usage[0], c.want
			want.Proxy, want.Group, want.Principal, want.Target = shop.Proxy, shop.Group, shop.Principal, shop.Target
			want.OfProxy = c.ofProxy
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got %+v\nwant %+v", got, want)
			}
		})
	}
}

func TestUsage_BoundsTheSignsOfARowAndKeepsCountingTheKnownOnes(t *testing.T) {
	u := newUsage()
	for range 2 {
		for n := range gatewayapi.MaxRejections + 5 {
			u.AddTry(shop, site.Summary{Outcome: site.Refused, Name: fmt.Sprint(400 + n)}, false)
		}
	}

	if got := fill(u).Usage[0].Rejections; len(got) != gatewayapi.MaxRejections || got["400"] != 2 {
		t.Errorf("the rejections are %v, want %d signs that were counted twice", got, gatewayapi.MaxRejections)
	}
}
