package gateway_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/utils/clock"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// reportSession posts a report on a session, and returns the status.
func (r *rig) reportSession(token, session, body string) string {
	req, err := http.NewRequest(http.MethodPost,
		"http://"+r.api+"/v1/sessions/"+session+"/report", strings.NewReader(body))
	r.must(err)
	req.Header.Set("Authorization", "Bearer "+token)
	req.Close = true
	resp, err := http.DefaultClient.Do(req)
	r.must(err)
	resp.Body.Close()
	return resp.Status
}

func (r *rig) cooldowns() (list string) {
	for c, err := range r.client.Cooldowns(r.Context(), client.CooldownOptions{}) {
		r.must(err)
		list += c.Name + " " + c.Target + ";"
	}
	return list
}

func TestReportSession_BansOnlyTheProxyThatItNames(t *testing.T) {
	r := newRig(t)
	for i := range 8 {
		r.addProxy(fmt.Sprint("p", i))
	}
	g := r.startGateway()
	blocked := g.via("shop.test", ",session=s")
	report := `{"result":"banned","proxy":"ns/` + blocked + `"}`
	for range 8 {
		r.want("the report", r.reportSession(apiToken, "s", report), "204 No Content")
		if got := g.via("shop.test", ",session=s"); got == blocked || !strings.HasPrefix(got, "p") {
			t.Errorf("after the report the session got %s", got)
		}
	}
	r.want("the cooldowns", r.cooldowns(), blocked+" shop.test;")
	if _, uses := r.ledger.Observe(key(""), []string{blocked}); uses[0].Bans != 1 {
		t.Errorf("the reports count as %d bans for the pool, want 1", uses[0].Bans)
	}

	// A new instance under the old name has not been blocked.
	r.put(r.fleet.Get(key(blocked)), func(p *fleet.Proxy) { p.UID, p.Endpoint.Port = "successor", 1 })
	r.want("a report after the replacement", r.reportSession(apiToken, "s", report), "204 No Content")
	r.want("the cooldowns", r.cooldowns(), "")
}

func TestReportSession_ChecksTheProxyThatItNames(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.pin("s")
	r.addProxy("b")
	r.team.Store(&server.Principal{Name: "team", Selector: map[string]string{"name": "a"}})
	team, _ := r.login(teamToken)
	_, err := team.Acquire(t.Context(), client.Request{Session: "t", Target: "shop.test"})
	r.must(err)
	r.want("not a name", r.reportSession(apiToken, "s", `{"result":"banned","proxy":"b"}`), "400 Bad Request")
	r.want("an unknown proxy", r.reportSession(apiToken, "s", `{"result":"banned","proxy":"ns/c"}`), "404 Not Found")
	r.want("an unknown session", r.reportSession(apiToken, "t", `{"result":"banned","proxy":"ns/a"}`), "404 Not Found")
	r.want("a hidden proxy", r.reportSession(teamToken, "t", `{"result":"banned","proxy":"ns/b"}`), "404 Not Found")
	r.want("the cooldowns", r.cooldowns(), "")
	r.want("a proxy from before the ledger's memory",
		r.reportSession(apiToken, "s", `{"result":"banned","proxy":"ns/b","target":"x.test"}`),
		"204 No Content")
	r.want("the cooldowns", r.cooldowns(), "b x.test;")
}

// quietClock notices the timer with which the gateway waits for tunnels to become quiet. Counting
// all timers would not do, because that of a finished lease request is stopped in the background.
type quietClock struct {
	*clocktesting.FakeClock
	awaitsQuiet atomic.Bool
}

func (c *quietClock) AfterFunc(d time.Duration, f func()) clock.Timer {
	timer := c.FakeClock.AfterFunc(d, f)
	if d < time.Second { // all other callbacks come later
		c.awaitsQuiet.Store(true)
	}
	return timer
}

func TestRateLimit_ClosesQuietTunnelsBeforeTheReportReturns(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	clock := &quietClock{FakeClock: clocktesting.NewFakeClock(time.Now())}
	g := r.startGateway(func(o *gateway.Options) { o.Clock = clock })
	session, rotating, otherSite, waiting := g.connect("shop.test",
		",session=s"), g.connect("www.shop.test", ""), g.connect("news.test", ""), g.connect("shop.test", "")
	session.works()
	io.WriteString(waiting.Conn, "GET /slow HTTP/1.1\r\nHost: site\r\n\r\n")
	eventually.True(t, "the slow request has reached the site", func() bool { return r.hits.Load() == 2 })
	r.must(r.ledger.ReportSession(t.Context(), "s", key("a"), nil, lease.Report{
		Principal: "default", Result: lease.ResultRateLimited,
	}))
	eventually.True(t, "the gateway waits for the tunnels to become quiet", clock.awaitsQuiet.Load)

	acknowledged := make(chan struct{})
	go func() { r.ledger.AwaitGateways(t.Context()); close(acknowledged) }()
	if !session.works() {
		t.Error("a tunnel was closed before it was quiet")
	}

	clock.Step(300 * time.Millisecond)
	<-acknowledged
	if !session.closed() || !rotating.closed() || !otherSite.works() {
		t.Error("exactly the quiet tunnels to the site must close")
	}

	close(r.slow)
	if resp, err := http.ReadResponse(waiting.in, nil); err != nil {
		t.Fatalf("a response that was under way was lost: %v", err)
	} else {
		io.ReadAll(resp.Body)
	}

	eventually.True(t, "that tunnel closes once it is quiet", func() bool {
		clock.Step(time.Second)
		open := r.ledger.OpenOnEach([]*fleet.Proxy{r.fleet.Get(key("a"))})
		return open[0] == 1
	})

	if !waiting.closed() {
		t.Error("the tunnel is still open")
	}
}

func TestRateLimit_AClientThatKeepsItsTunnelGetsAnotherExit(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	g := r.startGateway()
	kept := g.connect("shop.test", ",session=s")
	kept.works()
	r.must(r.client.ReportSession(t.Context(), "s", client.Report{Result: client.ResultRateLimited}))
	if !kept.closed() {
		t.Error("the tunnel stays on the limited exit")
	}
	r.want("the next tunnel", g.via("shop.test", ",session=s"), map[string]string{"a": "b", "b": "a"}[kept.proxy])
}

func TestRateLimit_ATunnelThatNeverPausesIsClosedToo(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	clock := &quietClock{FakeClock: clocktesting.NewFakeClock(time.Now())}
	g := r.startGateway(func(o *gateway.Options) { o.Clock = clock })
	busy := g.connect("shop.test", ",session=s")
	r.must(r.ledger.ReportSession(t.Context(), "s", key("a"), nil, lease.Report{
		Principal: "default", Result: lease.ResultRateLimited,
	}))
	eventually.True(t, "the gateway knows of the rate limit", clock.awaitsQuiet.Load)
	eventually.True(t, "the tunnel is closed", func() bool {
		clock.Step(100 * time.Millisecond)
		return !busy.works()
	})
}

func TestCap_ALongSessionIsUsedOnlyWhileTheOperatorConfirmsIt(t *testing.T) {
	r := newRig(t)
	r.addProxy("a", capped)
	g, clock := r.startStoppedGateway()
	open := g.connect("shop.test", ",session=s,ttl=600")

	expiry := func() time.Time {
		l, err := r.ledger.Get(r.ledger.SessionLease("default", "s"), "default")
		r.must(err)
		return l.ExpiresAt
	}
	for range 4 {
		before := expiry()
		clock.Step(6 * time.Second)
		eventually.True(t, "the lease is extended", func() bool { return expiry().After(before) })
		// A report is sent only after the response to the last one has been applied.
		r.ban("a", "news.test")
	}

	if !open.works() {
		t.Fatal("the tunnel was closed although the operator is there")
	}

	r.stopAPI()
	clock.Step(gatewayapi.CappedValidity)
	if !open.closed() {
		t.Error("the tunnel stays open, although the operator may have given the slot away")
	}
}
