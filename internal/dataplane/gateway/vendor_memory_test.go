package gateway

import (
	"crypto/sha256"
	"runtime"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// A million connections would take too long, so the test drives the routes without sockets. Of every three IDs, the site refuses one
// that has worked and one that has not, and a client reports the third.
func TestVendor_MemoryIsFlatOverAMillionBannedIDs(t *testing.T) {
	tier.Full(t, "it uses a million IDs")
	g := New(Options{MaxPerPrincipal: 1})
	g.apply(&gatewayapi.Update{
		Epoch: "e", Settings: &gatewayapi.Settings{Logins: []gatewayapi.Login{{Digest: sha256.Sum256(nil)}}, Authority: "ca"},
		Proxies: []gatewayapi.Proxy{
			{Name: "ns/vendor", ID: "vendor", Available: true, Rotating: fleet.RotatingSpec(&v1alpha1.Rotating{Username: "u-{id}"})},
			{Name: "ns/banned", ID: "banned", Available: true},
		},
		Cooldowns: []gatewayapi.Cooldown{{Owner: "banned", Target: "shop.test", Banned: true, Left: 3_600_000}},
	}, true)
	use := func(ids int) (heap int64) {
		for n := range ids {
			admitted, _ := g.Admit(",inspect", "", true)
			r := admitted.(*route)
			r.host = "shop.test"
			r.page = r.newPage(forwardproxy.Destination{})
			var failed *failure
			if r.try, failed = r.choose(t.Context()); failed != nil || r.try.exit == nil {
				t.Fatalf("request %d got %+v and %+v, want an exit of the vendor", n, r.try, failed)
			}
			now := g.o.Clock.Now()
			known, exit := g.openSiteLocked(r.try, now), g.exitOf(r.try.outlet)
			if n%3 != 1 {
				g.banLocked(r.try, known.Normal(exit, false, now), now)
			}
			if n%3 == 2 {
				g.apply(&gatewayapi.Update{Epoch: "e", Spent: []gatewayapi.SpentExit{{Name: exit.ID, Banned: true}}}, false)
			} else {
				g.carryOutLocked(r.try, known.Refuse(exit, now), now)
			}
			r.Close(nil)
		}
		runtime.GC()
		var m runtime.MemStats
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := use(1000)
	grown := use(1_000_000) - before
	t.Logf("the heap has grown by %d bytes", grown)
	if grown > 1<<20 || g.exits.notices != 333_666 || len(g.bans) > 0 {
		t.Errorf("the heap has grown by %d bytes, with %d notices and %d pending bans", grown, g.exits.notices, len(g.bans))
	}
}
