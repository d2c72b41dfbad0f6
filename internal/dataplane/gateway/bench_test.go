package gateway

import (
	"crypto/sha256"
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
)

// BenchmarkPick measures admitting a connection, picking its proxy with a tenth of the fleet in
// cooldown, and giving the proxy back.
func BenchmarkPick(b *testing.B) {
	for _, size := range []int{10, 10_000} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			g := New(Options{MaxPerPrincipal: 1})
			u := &gatewayapi.Update{
				Epoch:    "e",
				Settings: &gatewayapi.Settings{Logins: []gatewayapi.Login{{Digest: sha256.Sum256(nil)}}},
			}
			for i := range size {
				id := fmt.Sprint("ns/proxy-", i)
				u.Proxies = append(u.Proxies, gatewayapi.Proxy{
					Name: id, ID: id, Available: true, Attributes: map[string]string{"country": "de"},
				})
				if i%10 == 0 {
					u.Cooldowns = append(u.Cooldowns, gatewayapi.Cooldown{
						Owner: id, Target: "shop.example", Left: 3_600_000,
					})
				}
			}

			g.apply(u, true)
			for b.Loop() {
				admitted, failed := g.Admit(",country=de", "", true)
				if failed != nil {
					b.Fatal(failed.Text)
				}

				var search exits.Search
				search.Begin(g.exits, exits.Query{Client: &admitted.(*route).client.Client, Host: "www.shop.example"})
				t, refusal := search.Acquire(b.Context(), &exits.Need{})
				if refusal != nil {
					b.Fatal(refusal)
				}
				t.End(exits.Conclusion{})
				admitted.Close()
			}
		})
	}
}

var escaped *requestlog.Record

// BenchmarkRemember measures the whole cost of keeping a request in the log of recent requests,
// including the memory of its record.
func BenchmarkRemember(b *testing.B) {
	var log requestlog.Log
	proxy := &gatewayapi.Proxy{}
	for b.Loop() {
		escaped = new(requestlog.Record)
		escaped.Begin("GET", "/catalogue/shoes/running/a-product-with-a-long-name-123456?colour=red", time.Now())
		escaped.AddTry(requestlog.Try{Proxy: proxy, Result: gatewayapi.OK, Status: 200})
		log.Add("team", "cart-0123456789", "www.shop.example", escaped, escaped.Arrived)
	}
}
