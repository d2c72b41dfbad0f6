package requestlog

import (
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestRecent_AFastCrawlPushesOutOnlyItsOwnSmoothRequests(t *testing.T) {
	var log Log
	remember := func(principal, host string, tries ...gatewayapi.RequestResult) {
		var r Record
		r.Begin("GET", strconv.FormatUint(log.last+1, 10), time.Time{})
		for _, result := range tries {
			r.AddTry(Try{Proxy: &gatewayapi.Proxy{}, Result: result})
		}
		log.Add(principal, "", host, &r, r.Arrived)
	}
	remember("slow", "myshop.example", gatewayapi.OK)
	remember("fast", "www.shop.example", gatewayapi.Banned, gatewayapi.OK)
	for range 2500 {
		remember("fast", "news.example", gatewayapi.OK)
	}

	for _, tc := range []struct {
		query gatewayapi.RecentQuery
		want  string
	}{
		{gatewayapi.RecentQuery{Limit: 1000}, "1000 from 1503 to 2502"},
		{gatewayapi.RecentQuery{Limit: 3}, "3 from 2500 to 2502"},
		{gatewayapi.RecentQuery{Limit: 1000, After: 1990}, "512 from 1991 to 2502"},
		{gatewayapi.RecentQuery{Limit: 1000, Principal: "slow"}, "1 from 1 to 1"},
		{gatewayapi.RecentQuery{Limit: 1000, Result: gatewayapi.Banned}, "1 from 2 to 2"},
		{gatewayapi.RecentQuery{Limit: 1000, Site: "shop.example"}, "1 from 2 to 2"},
	} {
		resp := log.Search(tc.query, time.Time{})
		got := "none"
		if n := len(resp.Requests); n > 0 {
			got = fmt.Sprintf("%d from %s to %s", n, resp.Requests[0].Path, resp.Requests[n-1].Path)
		}
		if got != tc.want || resp.Last != 2502 {
			t.Errorf("%+v: %s, and the last is %d; want %s", tc.query, got, resp.Last, tc.want)
		}
	}
}
