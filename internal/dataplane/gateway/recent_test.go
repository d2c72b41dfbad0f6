package gateway

import (
	"fmt"
	"strconv"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

func TestRecent_AFastCrawlPushesOutOnlyItsOwnSmoothRequests(t *testing.T) {
	g := New(Options{})
	g.accounts = map[string]*account{"fast": {}, "slow": {}}
	remember := func(principal, host string, tries ...gatewayapi.Outcome) {
		r := &route{g: g, host: host, client: &client{account: g.accounts[principal]}}
		path := strconv.FormatUint(g.remembered+1, 10)
		r.story.begin(forwardproxy.Destination{Request: &message.Head{Method: "GET"}, Path: path}, g.o.Clock.Now())
		for _, result := range tries {
			r.story.ending = gatewayapi.Ending{Result: result}
			r.story.add(&try{spec: &spec{}}, r.story.ending)
		}
		g.rememberLocked(r, r.story.arrived)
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
		resp := g.searchRecent(tc.query)
		got := "none"
		if n := len(resp.Requests); n > 0 {
			got = fmt.Sprintf("%d from %s to %s", n, resp.Requests[0].Path, resp.Requests[n-1].Path)
		}
		if got != tc.want || resp.Last != 2502 {
			t.Errorf("%+v: %s, and the last is %d; want %s", tc.query, got, resp.Last, tc.want)
		}
	}
}
