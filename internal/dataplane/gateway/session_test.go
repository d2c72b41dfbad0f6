package gateway_test

import (
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestSession_ConcurrentFirstUsesOnTwoReplicasShareOneLease(t *testing.T) {
	r := newRig(t)
	for i := range 4 {
		r.addProxy(fmt.Sprint("p", i), capped)
	}

	replicas := []*replica{r.startGateway(), r.startGateway()}
	var all sync.WaitGroup
	got := make([]string, 40)
	for i := range got {
		all.Go(func() { got[i] = replicas[i%2].via("shop.test", ",session=s,wait=0") })
	}
	all.Wait()

	l, err := r.client.Session(t.Context(), "s")
	r.must(err)
	for _, name := range got {
		r.want("a connection", name, l.Proxy.Name)
	}

	direct, err := r.client.Acquire(t.Context(), client.Request{Session: "s"})
	r.must(err)
	if r.ledger.Live() != 1 || direct.ID() != l.ID || l.Target != "shop.test" {
		t.Errorf("%d leases are live; the session is %+v", r.ledger.Live(), l)
	}

	r.want("another selector", replicas[0].via("shop.test", ",session=s,namespace=ns"), "400 invalid_parameter")
	r.want("another selector on a new replica",
		r.startGateway().via("shop.test", ",session=s,namespace=ns"), "400 invalid_parameter")
}

func TestSession_MovesUnlessStrict(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(r *rig, name string){
		"banned": func(r *rig, _ string) {
			r.must(r.client.ReportSession(r.Context(), "s", client.Report{Result: client.ResultBanned}))
		},
		"deleted":   func(r *rig, name string) { r.fleet.Remove(key(name), name) },
		"withdrawn": func(r *rig, name string) { r.ledger.Withdraw(r.fleet.Get(key(name)).LeaseKey()) },
		"unhealthy": func(r *rig, name string) {
			r.fleet.SetVerdict(key(name), fleet.Verdict{
				Subject: r.fleet.Get(key(name)).Subject(), Health: fleet.Unhealthy,
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.addProxy("a")
			r.addProxy("b")
			g, other := r.startGateway(), r.startGateway()
			first := g.via("shop.test", ",session=s")
			r.want("the other replica", other.via("shop.test", ",session=s"), first)
			spoil(r, first)
			eventually.True(t, "a strict use fails", func() bool {
				return g.via("shop.test", ",session=s,strict=true") == "503 session_lost"
			})

			second := map[string]string{"a": "b", "b": "a"}[first]
			r.want("after the move", g.via("shop.test", ",session=s"), second)
			eventually.True(t, "the other replica follows, for every site", func() bool {
				return other.via("news.test", ",session=s") == second
			})
		})
	}
}

func TestSession_PrefersAnUncappedProxy(t *testing.T) {
	r := newRig(t)
	r.addProxy("a", capped)
	r.addProxy("b")
	g := r.startGateway()
	for i := range 3 {
		r.want("a new session", g.via("shop.test", fmt.Sprint(",session=", i)), "b")
	}
}

func TestSession_StaysOnACordonedProxy(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway()
	g.via("shop.test", ",session=s")
	r.put(r.fleet.Get(key("a")), func(p *fleet.Proxy) { p.Cordoned = true })
	eventually.True(t, "the gateway knows", func() bool { return g.Stats().Available == 0 })
	r.want("the session", g.via("shop.test", ",session=s"), "a")
	r.want("a new replica", r.startGateway().via("shop.test", ",session=s"), "a")
	r.want("a new session", g.via("shop.test", ",session=new,wait=0"), "503 no_match")
}

func TestEndSession_ClosesConnectionsAndGivesAnotherProxy(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	g := r.startGateway()
	for i := range 3 { // the busy proxy would otherwise lose the next pick
		g.via("shop.test", fmt.Sprint(",name=b,session=", i))
	}

	first := g.connect("shop.test", ",session=s")
	r.must(r.client.EndSession(t.Context(), "s"))
	if first.proxy != "a" || !first.closed() {
		t.Errorf("the tunnel through %s must close", first.proxy)
	}
	r.want("the next use", g.via("shop.test", ",session=s"), "b")
}

func TestSession_LivesWhileInUseAndThenEnds(t *testing.T) {
	tier.Standard(t)
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway()
	open := g.connect("shop.test", ",session=open,ttl=5")
	first, err := r.client.Session(t.Context(), "open")
	r.must(err)
	g.via("shop.test", ",session=idle,ttl=5")

	expired := func(id string) func() bool {
		return func() bool { _, err := r.client.Session(t.Context(), id); return errors.Is(err, client.ErrExpired) }
	}
	eventually.True(t, "the idle session ends", expired("idle"))
	if now, err := r.client.Session(t.Context(), "open"); err != nil || now.ID != first.ID {
		t.Errorf("the older session with an open tunnel: %+v, %v", now, err)
	}

	open.Conn.Close()
	eventually.True(t, "it ends after its tunnel", expired("open"))
	eventually.True(t, "the gateway forgets both", func() bool { return g.Stats().Sessions == 0 })
}

func TestCap_SlotIsReusedOnlyAfterItsConnectionsAreClosed(t *testing.T) {
	r := newRig(t)
	r.addProxy("a", capped)
	r.addProxy("b", capped)
	g, other := r.startGateway(), r.startGateway()
	old := g.connect("news.test", ",session=s")
	r.ban(old.proxy, "shop.test")
	eventually.True(t, "the session moves", func() bool { return other.via("shop.test", ",session=s") != old.proxy })
	r.want("while the old tunnel is open", other.via("news.test", ",wait=0"), "503 no_match")

	waited := make(chan string)
	go func() { waited <- other.via("news.test", ",wait=30") }()
	eventually.True(t, "the request waits", func() bool { return r.ledger.Waiting() == 1 })
	if !old.works() {
		t.Error("a move must not cut tunnels to other sites")
	}
	old.Conn.Close()
	r.want("afterwards", <-waited, old.proxy)
}

func TestCap_ConnectionsCloseWhenTheLeaseCannotBeExtended(t *testing.T) {
	tier.Standard(t)
	r := newRig(t)
	r.addProxy("a", capped)
	open := r.startGateway().connect("shop.test", ",session=s,ttl=1")
	r.stopAPI()
	if open.proxy != "a" || !open.closed() {
		t.Errorf("the tunnel through %q outlived its lease", open.proxy)
	}
}

func TestSession_KeepsItsProxyThroughARestartOfTheOperator(t *testing.T) {
	r := newRig(t)
	for i := range 5 {
		r.addProxy(fmt.Sprint("p", i))
	}
	r.addProxy("with-cap", capped)
	g := r.startGateway()
	withCap := g.connect("shop.test", ",name=with-cap")
	var before []string
	for i := range 5 {
		before = append(before, g.via("shop.test", fmt.Sprint(",session=", i)))
	}

	check := func(when string) {
		for i := 4; i >= 0; i-- {
			r.want(when, g.via("shop.test", fmt.Sprint(",session=", i)), before[i])
		}
	}

	r.stopAPI()
	eventually.True(t, "the gateway notices", func() bool { return !g.Stats().Connected })
	check("without the operator")
	r.want("a new session", g.via("shop.test", ",session=new,wait=0"), "503 not_ready")
	r.startOperator()
	eventually.True(t, "the gateway reconnects", func() bool { return g.Stats().Connected })
	check("with a new ledger")
	if r.ledger.Live() != 5 || !withCap.closed() {
		t.Errorf("the new ledger has %d leases, and the capped proxy must not be used without one", r.ledger.Live())
	}
}
