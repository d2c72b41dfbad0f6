package gateway_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestGateway_BadInputGetsItsCode(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway()
	password := ":" + r.access.Password.Reveal()
	for credentials, want := range map[string][2]string{
		"default:" + apiToken:                 {"403 invalid_credentials", ""},
		"team" + password:                     {"403 invalid_credentials", ""},
		"default,ttl=x:wrong":                 {"403 invalid_credentials", ""},
		"no colon":                            {"407 Proxy Authentication Required", ""},
		"default,session=a b" + password:      {"400 invalid_parameter", "session"},
		"default,session=" + password:         {"400 invalid_parameter", "session"},
		"default,ttl=0" + password:            {"400 invalid_parameter", "ttl"},
		"default,ttl=7200" + password:         {"400 invalid_parameter", "--max-lease-ttl"},
		"default,wait=31" + password:          {"400 invalid_parameter", "wait"},
		"default,strict=yes" + password:       {"400 invalid_parameter", "strict"},
		"default,target=a/b" + password:       {"400 invalid_parameter", "target"},
		"default,namespace=A" + password:      {"400 invalid_parameter", "namespace"},
		"default,country" + password:          {"400 invalid_parameter", "country"},
		"default,a=1,attr.a=1" + password:     {"400 invalid_parameter", "twice"},
		"default,<script>=1" + password:       {"400 invalid_parameter", "a key in"},
		"default," + password[1:] + password:  {"400 invalid_parameter", "is the password"},
		"default," + password:                 {"400 invalid_parameter", "a key in"},
		"default,sesion=1" + password:         {"503 no_match", "selector"},
		"default,attr.session=1" + password:   {"503 no_match", "selector"},
		"default,namespace=other" + password:  {"503 no_match", "selector"},
		"default,name=b,session=1" + password: {"503 no_match", "selector"},
	} {
		got := g.send("CONNECT shop.test:443", credentials)
		body, _ := io.ReadAll(got.Body)
		if got.Status != want[0] || !strings.Contains(string(body), want[1]) ||
			got.Header.Get("Retry-After") != "" || !got.closed() {
			t.Errorf("%s: got %s %q, want %v", credentials, got.Status, body, want)
		}
	}

	// The rig's proxy leads every destination to the test's own site, so none of these is ever dialled.
	for _, host := range []string{
		"localhost", "a.LOCALHOST.", "127.0.0.1", "127.1", "0x7f000001",
		"2130706433", "10.0.0.1", "[::1]", "[::ffff:10.0.0.1]", "169.254.1.1",
	} {
		r.want(host, g.via(host, ""), "403 destination_prohibited")
	}

	for _, host := range []string{"203.0.113.7", "[2001:db8::1]", "1.shop.test", "x.cafe"} {
		r.want(host, g.via(host, ",namespace=ns,attr.name=a"), "a")
	}
}

func TestGateway_IsNotReadyWithoutTheOperatorsToken(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway(func(o *gateway.Options) { o.Token = apiToken })
	r.want("before a snapshot", g.via("shop.test", ""), "503 not_ready")

	for token, path := range map[string]string{
		apiToken: "/v1/gateway/watch", gatewayToken: "/v1/proxies",
		r.access.Password.Reveal(): "/v1/access",
	} {
		req, _ := http.NewRequest(http.MethodGet, "http://"+r.api+path, nil)
		req.Header.Set("Authorization", "Bearer "+token)
		resp, err := http.DefaultClient.Do(req)
		r.must(err)
		resp.Body.Close()
		r.want(path, resp.Status, "401 Unauthorized")
	}
}

func TestGateway_RotatesPlainRequestsOverEverySchemeAndCountsThem(t *testing.T) {
	r := newRig(t)
	r.addProxy("http")
	r.addProxy("socks", func(p *fleet.Proxy) { p.Endpoint.Scheme = "socks5" })
	r.addProxy("capped", capped)
	g := r.startGateway()
	r.access.URL = "http://" + g.address

	via, err := r.access.ProxyURL()
	r.must(err)
	c := &http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(via)}}
	defer c.CloseIdleConnections()

	for i := range 10 {
		host := fmt.Sprint("shop", i%5, ".test")
		resp, err := c.Get("http://" + host)
		r.must(err)
		body, _ := io.ReadAll(resp.Body)
		r.want("the site saw", string(body), host)
	}

	eventually.Succeeds(t, "the usage is reported", func() error {
		got := ""
		for u, err := range r.client.Usage(t.Context(), client.UsageByProxy, time.Hour) {
			r.must(err)
			got += fmt.Sprintln(u.Key, u.Connections, u.BytesUp > 0 && u.BytesDown > 0)
		}

		if got != "ns/http 5 true\nns/socks 5 true\n" {
			return fmt.Errorf("got %q", got)
		}
		return nil
	})

	team, _ := r.login(teamToken)
	for u := range team.Usage(t.Context(), client.UsageByPrincipal, time.Hour) {
		t.Errorf("another principal sees %+v", u)
	}
}

func TestLeases_OtherSchemesNeedToBeAskedFor(t *testing.T) {
	r := newRig(t)
	r.addProxy("socks", func(p *fleet.Proxy) { p.Endpoint.Scheme = "socks5" })
	if _, err := r.client.Acquire(t.Context(), client.Request{}); !errors.Is(err, client.ErrNoMatch) ||
		!strings.Contains(err.Error(), "add it to schemes") {
		t.Errorf("a request without schemes ended with %v", err)
	}

	l, err := r.client.Acquire(t.Context(), client.Request{Schemes: []string{"http", "socks5"}})
	r.must(err)
	listed, err := r.client.Proxy(t.Context(), "ns", "socks")
	r.must(err)
	if !strings.HasPrefix(l.Proxy().URL, "socks5://") || listed.URL != l.Proxy().URL {
		t.Errorf("leased %q and listed %q", l.Proxy().URL, listed.URL)
	}
}

func TestGateway_PrefersTheLeastLoadedProxy(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	g := r.startGateway()
	for range 5 {
		g.connect("shop.test", ",name=a")
	}

	for range 5 {
		r.want("a new tunnel", g.connect("shop.test", "").proxy, "b")
	}
}

func TestBan_ClosesTunnelsOfTheExitToThatSiteOnly(t *testing.T) {
	r := newRig(t)
	shared := func(p *fleet.Proxy) { p.ExitAddress = "198.51.100.7" }
	r.addProxy("a", shared)
	r.addProxy("twin", shared)
	r.addProxy("b")
	g := r.startGateway()
	banned, twin := g.connect("WWW.Shop.Test.", ",name=a"), g.connect("shop.test", ",name=twin")
	otherSite, otherExit := g.connect("noshop.test", ",name=a"), g.connect("shop.test", ",name=b")
	r.ban("a", "shop.test")
	if !banned.closed() || !twin.closed() || !otherSite.works() || !otherExit.works() {
		t.Error("exactly the tunnels from the banned exit to the site must close")
	}

	for i := range 4 {
		r.want("without a session", g.via("www.shop.test", ""), "b")
		r.want("a new session", g.via("www.shop.test", fmt.Sprint(",session=", i)), "b")
		r.want("a session for the site", g.via("cdn.test", fmt.Sprint(",target=shop.test,session=t", i)), "b")
	}

	if got := g.connect("shop.test", ",name=a,wait=0"); got.Status != "503 no_match" ||
		got.Header.Get("Retry-After") == "" {
		t.Errorf("got %s %v", got.Status, got.Header)
	}

	waited := make(chan string)
	go func() { waited <- g.via("www.shop.test", ",name=a,wait=30") }()
	eventually.True(t, "the request waits", func() bool { return r.ledger.Waiting() == 1 })
	r.must(r.client.ClearCooldowns(t.Context(), "ns", "a", ""))
	r.want("after the cooldown", <-waited, "a")
}

func TestGateway_SkipsAProxyThatFails(t *testing.T) {
	t.Parallel()
	for name, breakIt := range map[string]func(*rig){
		"dead": func(r *rig) { r.addProxy("bad")() },
		"wrong password": func(r *rig) {
			r.addProxy("bad", func(p *fleet.Proxy) { p.Credentials = &provider.Credentials{Username: "x"} })
		},
		"not TLS":     func(r *rig) { r.addProxy("bad", func(p *fleet.Proxy) { p.Endpoint.Scheme = "https" }) },
		"not allowed": func(r *rig) { r.addProxy("bad", func(p *fleet.Proxy) { p.Endpoint.Host = "127.0.0.2" }) },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			breakIt(r)
			r.addProxy("good")
			for _, line := range []string{"CONNECT shop.test:443", "GET http://shop.test/"} {
				g := r.startGateway()
				for i := range 2 {
					r.want(line, g.send(line, g.credentials("")).proxy, "good")
					r.want(line+" in a session", g.send(line, g.credentials(fmt.Sprint(",session=", i))).proxy, "good")
				}
				if got := g.send(line, g.credentials(",name=bad")); got.StatusCode != http.StatusBadGateway {
					t.Errorf("%s with no other proxy: %s", line, got.Status)
				}
			}
			eventually.True(t, "a probe is asked for", func() bool { _, asked := r.probed.Load("bad"); return asked })
		})
	}
}

func TestGateway_NeverRepeatsARequestThatTheSiteMayHaveSeen(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	g := r.startGateway()
	for _, line := range []string{
		"POST http://shop.test/drop", "GET http://shop.test/drop", "GET http://shop.test/pay",
	} {
		if got, hits := g.send(line, g.credentials("")), r.hits.Swap(0); got.StatusCode != http.StatusBadGateway ||
			hits != 1 {
			t.Errorf("%s: got %s after %d requests to the site", line, got.Status, hits)
		}
	}
}

func TestGateway_StopsWaitingForAProxyThatBecomesUnhealthy(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway()
	working, status := g.connect("shop.test", ""), make(chan string)
	working.works()
	go func() { status <- g.send("GET http://shop.test/hang", g.credentials("")).Status }()
	eventually.True(t, "the request is on its way", func() bool { return r.hits.Load() == 2 })
	r.fleet.SetVerdict(key("a"), fleet.Verdict{Subject: r.fleet.Get(key("a")).Subject(), Health: fleet.Unhealthy})
	r.want("the waiting request", <-status, "502 upstream_failed")
	if !working.works() {
		t.Error("a tunnel that works was closed")
	}
}

func TestGateway_UnreachableSiteDoesNotCountAgainstTheProxy(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b", func(p *fleet.Proxy) { p.Endpoint.Scheme = "socks5" })
	g := r.startGateway()
	before := g.via("shop.test", ",session=1")
	r.want("without a session", g.via("down.test", ""), "502 destination_unavailable")
	r.want("in a session", g.via("down.test", ",session=1"), "502 destination_unavailable")
	r.want("the session afterwards", g.via("shop.test", ",session=1"), before)
	if n := g.Stats().UpstreamFailures; n != 0 {
		t.Errorf("%d failures of proxies", n)
	}
}

func TestGateway_NarrowedOrRevokedTokenLosesItsConnections(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	g := r.startGateway()
	bystander := g.connect("shop.test", "")
	_, r.access = r.login(teamToken)

	a, b := g.connect("shop.test", ",name=a"), g.connect("shop.test", ",name=b")
	r.team.Store(&server.Principal{Name: "team", Selector: map[string]string{"name": "b"}})
	if !a.closed() || !b.works() {
		t.Error("narrowing must close exactly the tunnels through proxies that the token no longer sees")
	}

	r.want("a hidden proxy", g.via("shop.test", ",name=a"), "503 no_match")
	r.want("without a selector",
		g.connect("shop.test", "").proxy+g.connect("shop.test", "").proxy+g.connect("shop.test", "").proxy,
		"bbb")
	r.team.Store(nil)
	if !b.closed() || !bystander.works() {
		t.Error("revoking must close exactly that token's tunnels")
	}
	r.want("afterwards", g.via("shop.test", ""), "403 invalid_credentials")
}

func TestGateway_LimitsApplyToOnePrincipal(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g := r.startGateway(func(o *gateway.Options) { o.MaxPerPrincipal, o.MaxSessions = 3, 1 })
	g.connect("shop.test", ",session=1")
	r.want("a second session", g.via("shop.test", ",session=2"), "503 overloaded")
	g.connect("shop.test", ",session=1")
	g.connect("shop.test", "")
	r.want("a fourth tunnel", g.via("shop.test", ""), "503 overloaded")
	_, r.access = r.login(teamToken)
	r.want("another principal", g.via("shop.test", ",session=2"), "a")
}

func TestDrain_WaitsForConnectionsButNotForIdleSessions(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g, other := r.startGateway(), r.startGateway()
	g.via("shop.test", ",session=idle")
	download, key := other.connect("shop.test", ""), r.fleet.Get(key("a")).LeaseKey()
	if r.ledger.Withdraw(key) == 0 {
		t.Fatal("the drain ended before the gateways knew of it")
	}

	eventually.True(t, "only the download is left", func() bool {
		return r.ledger.Withdraw(key) == 1 && g.Stats().Available+other.Stats().Available == 0
	})
	r.want("a new connection", other.via("shop.test", ",wait=0"), "503 no_match")
	if !download.works() || r.ledger.Withdraw(key) == 0 {
		t.Error("the download must continue and hold up the drain")
	}
	download.Conn.Close()
	eventually.True(t, "the drain ends", func() bool { return r.ledger.Withdraw(key) == 0 })
}

func TestGateway_StopsServingAfterMaxStale(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	g, clock := r.startStoppedGateway()
	r.stopAPI()
	eventually.True(t, "the gateway notices", func() bool { return !g.Stats().Connected })
	clock.Step(time.Hour)
	r.want("at the limit", g.via("shop.test", ""), "a")
	clock.Step(time.Second)
	r.want("after the limit", g.via("shop.test", ""), "503 not_ready")
	if g.Ready() {
		t.Error("the gateway is still ready")
	}
}

func TestGateway_AvoidsAFailedProxyForLongerEachTime(t *testing.T) {
	r := newRig(t)
	r.addProxy("dead")()
	r.addProxy("good")
	g, clock := r.startStoppedGateway()
	g.connect("shop.test", ",name=good") // the dead proxy now has the lower load

	for second, want := range []int64{1, 2, 2, 3, 3, 3, 3, 4} {
		for range 2 {
			r.want("the request", g.via("shop.test", ""), "good")
		}
		if got := g.Stats().UpstreamFailures; got != want {
			t.Fatalf("the dead proxy was tried %d times in %d seconds, want %d", got, second, want)
		}
		clock.Step(time.Second)
	}
}
