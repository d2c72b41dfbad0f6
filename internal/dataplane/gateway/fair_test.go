package gateway_test

import (
	"fmt"
	"io"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// asTeam returns g as the team's principal uses it.
func (g *replica) asTeam() *replica {
	team := &rig{T: g.T}
	team.client, team.access = g.login(teamToken)
	return &replica{rig: team, address: g.address}
}

func TestFairness_SessionsOfOnePrincipalLeaveLeasesForAnother(t *testing.T) {
	t.Parallel()
	for principals, want := range map[int]int{1: 20, 2: 15} {
		t.Run(fmt.Sprint(principals, " principals"), func(t *testing.T) {
			r := newRig(t, func(o *lease.Options) { o.MaxLive = 20 })
			if principals == 1 {
				r.team.Store(nil)
			}
			r.addProxy("a")
			g := r.startGateway()
			for i := range want {
				r.want("a session", g.via("shop.test", fmt.Sprint(",session=", i)), "a")
			}

			r.want("one more session", g.via("shop.test", ",session=more"), "503 overloaded")
			if _, err := r.client.Acquire(t.Context(), client.Request{}); err == nil {
				t.Error("one more lease was granted")
			}

			if principals > 1 {
				team := g.asTeam()
				r.want("the session of another principal", team.via("shop.test", ",session=s"), "a")
				_, err := team.client.Acquire(t.Context(), client.Request{})
				r.must(err)
			}
		})
	}
}

func TestFairness_ReportsOfOnePrincipalDoNotWidenTheBanOfAnother(t *testing.T) {
	r := newRig(t, func(o *lease.Options) { o.MaxCooldowns = 20 })
	r.addProxy("a")
	team := r.startGateway().asTeam()
	for i := range 40 {
		r.ban("a", fmt.Sprint("site", i, ".test"))
	}
	team.ban("a", "shop.test")
	r.want("the banned site", team.via("shop.test", ",wait=0"), "503 no_match")
	r.want("another site", team.via("news.test", ",wait=0"), "a")
}

func TestFairness_TunnelsOfOnePrincipalLeaveConnectionsForAnother(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway(func(o *gateway.Options) { o.MaxConnections = 12 })
	for range 9 {
		r.want("a tunnel", g.connect("shop.test", "").proxy, "a")
	}
	r.want("one more", g.via("shop.test", ""), "503 overloaded")
	r.want("another principal", g.asTeam().via("shop.test", ""), "a")
}

func TestFairness_IdleConnectionsOfOnePrincipalMakeRoomForAnother(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway(func(o *gateway.Options) { o.MaxConnections = 4 })
	for range 4 {
		kept := g.send("GET http://shop.test/", g.credentials(""))
		io.ReadAll(kept.Body)
	}
	team := g.asTeam()
	eventually.True(t, "another principal gets a tunnel", func() bool { return team.via("shop.test", "") == "a" })
}

func TestFairness_WaitingRequestsOfOnePrincipalLeaveRoomInTheQueue(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.ban("a", "")
	g, _ := r.startStoppedGateway()
	for range 260 {
		g.abandon(",wait=30")
	}

	eventually.True(t, "the principal has its share of the queue", func() bool {
		return g.server.Connections() == 260 && r.ledger.Waiting() == 192
	})
	g.asTeam().abandon(",wait=30")
	eventually.True(t, "another principal is queued", func() bool { return r.ledger.Waiting() == 193 })
}
