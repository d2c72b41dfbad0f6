package server

import (
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

func TestWatch_SendsSitesOnceTheyAreKnownAndThenOnlyAfterAChange(t *testing.T) {
	var holder site.Holder
	f := newFixture(t, withGateways, func(o *Options) { o.Sites = &holder })
	always := func(gatewayapi.Update) bool { return true }
	watch := f.asGateway(t, http.MethodGet, gatewayapi.WatchPath, nil)
	if snapshot := nextUpdate(t, watch, always); snapshot.Sites != nil {
		t.Errorf("the snapshot has %v before the Sites are known", snapshot.Sites)
	}

	for _, specs := range [][]*site.Spec{{{Namespace: "ns", Name: "shop", Hosts: []string{"shop.example"}}}, nil} {
		holder.Set(site.NewIndex(specs))
		if got := nextUpdate(t, watch, func(u gatewayapi.Update) bool {
			return u.Sites != nil
		}).Sites.All; len(got) != len(specs) {
			t.Errorf("got %v, want %v", got, specs)
		}
	}

	f.put("a")
	if next := nextUpdate(t, watch, always); next.Sites != nil {
		t.Error("the Sites were sent again without a change")
	}
}
