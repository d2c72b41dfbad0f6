package gateway

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

var escaped *story

// BenchmarkRemember measures all that keeping a recent request adds to it, with the memory that its story takes in the route.
func BenchmarkRemember(b *testing.B) {
	g := New(Options{})
	r := &route{g: g, host: "www.shop.example", client: &client{account: &account{}, parameters: parameters{session: "cart-0123456789"}}}
	d := forwardproxy.Destination{Request: &message.Head{Method: "GET"}, Path: "/catalogue/shoes/running/a-product-with-a-long-name-123456?colour=red"}
	t := &try{spec: &spec{}}
	for b.Loop() {
		escaped = new(story)
		r.story.begin(d, g.o.Clock.Now())
		r.story.add(t, gatewayapi.Ending{Result: gatewayapi.OK, Status: 200})
		g.rememberLocked(r, r.story.arrived)
	}
}
