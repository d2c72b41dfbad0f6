package gateway_test

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// addFaulty adds a proxy that passes its probes, and lets respond handle each request. It closes
// the connection if respond returns false. The result counts the requests.
func (r *rig) addFaulty(
	name string, respond func(c net.Conn, req *http.Request, earlier int) bool, change ...func(*fleet.Proxy),
) *atomic.Int32 {
	var requests atomic.Int32
	l := servers.TCP(r, func(c net.Conn) {
		in := bufio.NewReader(c)
		for earlier := 0; ; earlier++ {
			req, err := http.ReadRequest(in)
			if err != nil {
				return
			}
			requests.Add(1)
			if !respond(c, req, earlier) {
				return
			}
		}
	})

	r.put(&fleet.Proxy{
		Key: key(name), UID: name, Mode: v1alpha1.ModeExternal, Provisioned: true,
		Attributes: map[string]string{"name": name},
		Endpoint:   fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: servers.Port(l)},
	}, change...)
	return &requests
}

func responding(status int) func(net.Conn, *http.Request, int) bool {
	return func(c net.Conn, _ *http.Request, _ int) bool {
		fmt.Fprintf(c, "HTTP/1.1 %d Status\r\nContent-Length: 0\r\n\r\n", status)
		return true
	}
}

// startStoppedGateway starts a gateway whose clock only the test moves.
func (r *rig) startStoppedGateway() (*replica, *clocktesting.FakeClock) {
	clock := clocktesting.NewFakeClock(time.Now())
	return r.startGateway(func(o *gateway.Options) { o.Clock = clock }), clock
}

// pin starts a session on the only proxy that the fleet has so far.
func (r *rig) pin(session string) {
	_, err := r.client.Acquire(r.Context(), client.Request{Session: session})
	r.must(err)
}

func (r *rig) sessionProxy(session string) string {
	l, err := r.client.Session(r.Context(), session)
	r.must(err)
	return l.Proxy.Name
}

// wantUsage waits until the usage has these lines of key, connections and failures.
func (r *rig) wantUsage(by client.UsageBy, want string) {
	r.Helper()
	eventually.Succeeds(r, "the usage is reported", func() error {
		got := ""
		for u, err := range r.client.Usage(r.Context(), by, time.Hour) {
			r.must(err)
			got += fmt.Sprintln(u.Key, u.Connections, u.Failures)
		}

		if got != want {
			return fmt.Errorf("by %s: got %q, want %q", by, got, want)
		}
		return nil
	})
}

func TestRetry_AProxyThatRejectsASiteLosesItsTunnelsAndSessions(t *testing.T) {
	t.Parallel()
	for _, status := range []int{400, 403, 500, 502, 503, 504} {
		for limit := range int32(2) {
			t.Run(fmt.Sprint(status, " with cap ", limit), func(t *testing.T) {
				r := newRig(t)
				requests := r.addFaulty("bad", responding(status))
				r.pin("s")
				r.pin("strict")
				r.addProxy("good", func(p *fleet.Proxy) { p.Cap = limit })
				g, _ := r.startStoppedGateway()
				if got := g.connect("shop.test",
					",session=strict,strict=true"); got.StatusCode < http.StatusBadGateway {
					t.Errorf("a strict session got %s", got.Status)
				}

				r.want("the strict session", r.sessionProxy("strict"), "bad")
				for range 5 {
					r.want("in a session", g.via("shop.test", ",session=s"), "good")
				}
				r.want("the session", r.sessionProxy("s"), "good")
				if limit == 0 {
					for range 5 {
						r.want("without a session", g.via("shop.test", ""), "good")
					}
					r.want("for another site", g.via("news.test", ""), "good")
					perSession := 1
					if status >= http.StatusInternalServerError { // such a refusal can be chance
						perSession = 4
					}

					r.want("requests to the bad proxy, for two sessions and the other site",
						fmt.Sprint(requests.Load()), fmt.Sprint(2*perSession+1))
				}
			})
		}
	}
}

func TestRetry_AProxyThatRejectsEverySiteIsAvoidedForAll(t *testing.T) {
	r := newRig(t)
	requests := r.addFaulty("bad", responding(http.StatusGatewayTimeout))
	r.addProxy("good")
	g, _ := r.startStoppedGateway()
	for i := range 30 {
		r.want("the tunnel", g.via(fmt.Sprint("shop", i, ".test"), ""), "good")
	}
	r.want("requests to the bad proxy", fmt.Sprint(requests.Load()), "3")
}

func TestRetry_AProxyThatRelaysNothingIsAvoided(t *testing.T) {
	r := newRig(t)
	r.addFaulty("mute", func(c net.Conn, _ *http.Request, earlier int) bool {
		return earlier == 0 && responding(http.StatusOK)(c, nil, 0)
	})
	r.addProxy("good")
	g, _ := r.startStoppedGateway()
	g.connect("news.test", ",name=good") // the mute proxy now has the lower load
	r.want("the first tunnel", g.via("shop.test", ""), "broken tunnel through mute")
	eventually.True(t, "the tunnel has ended", func() bool { return g.server.Connections() == 1 })
	r.want("the next tunnel", g.via("shop.test", ""), "good")
}

func TestRetry_OnlySafeMethodsAreRepeatedAfterAReusedConnectionCloses(t *testing.T) {
	r := newRig(t)
	requests := r.addFaulty("a", func(c net.Conn, _ *http.Request, earlier int) bool {
		return earlier == 0 && responding(http.StatusOK)(c, nil, 0)
	})
	g := r.startGateway()

	send := func(method, parameters string) string {
		response := g.send(method+" http://shop.test/", g.credentials(parameters))
		response.Conn.Close()
		eventually.True(t, "the request has ended", func() bool { return g.server.Connections() == 0 })
		return response.Status
	}
	for _, method := range []string{"GET", "GET", "HEAD", "OPTIONS"} {
		r.want(method, send(method, ""), "200 Status")
		r.want(method+" in a strict session", send(method, ",session=s,strict=true"), "200 Status")
	}

	requests.Store(0)
	r.want("POST", send("POST", ""), "502 upstream_failed")
	r.want("requests for the POST", fmt.Sprint(requests.Load()), "1")
	r.wantUsage(client.UsageByProxy, "ns/a 9 0\n")
}

func TestRetry_AGETGoesToAnotherProxyIfItGetsNoResponse(t *testing.T) {
	r := newRig(t)
	r.addFaulty("bad", func(net.Conn, *http.Request, int) bool { return false })
	r.addProxy("good")
	g := r.startGateway()
	g.connect("shop.test", ",name=good") // the bad proxy now has the lower load
	r.want("the request", g.send("GET http://shop.test/", g.credentials("")).proxy, "good")
	r.wantUsage(client.UsageByProxy, "ns/bad 1 1\nns/good 2 0\n")
	r.wantUsage(client.UsageByTarget, "shop.test 2 0\n")
}

func TestRetry_StopsAtTheTotalDeadline(t *testing.T) {
	r := newRig(t)
	// Without streaming, each step of the clock could start a second try.
	r.sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.test"}, Streaming: true},
	}))
	clock := clocktesting.NewFakeClock(time.Now())
	var tries atomic.Int32

	for i := range 3 {
		r.addFaulty(fmt.Sprint("slow", i), func(c net.Conn, _ *http.Request, _ int) bool {
			tries.Add(1)
			clock.Step(55 * time.Second) // of a dial timeout of one minute
			return responding(http.StatusGatewayTimeout)(c, nil, 0)
		})
	}

	g := r.startGateway(func(o *gateway.Options) { o.Clock = clock })
	r.want("the tunnel", g.via("shop.test", ""), "504 connection_timeout")
	r.want("the tries", fmt.Sprint(tries.Load()), "2")
}

// abandon sends a CONNECT, and returns a function that closes the connection.
func (g *replica) abandon(parameters string) (leave func()) {
	c, err := net.Dial("tcp", g.address)
	g.must(err)
	g.Cleanup(func() { c.Close() })
	fmt.Fprintf(c, "CONNECT shop.test:443 HTTP/1.1\r\nProxy-Authorization: Basic %s\r\n\r\n",
		base64.StdEncoding.EncodeToString([]byte(g.credentials(parameters))))
	return func() { c.Close() }
}

func TestRetry_StopsWhenTheClientHasLeft(t *testing.T) {
	r := newRig(t)
	var tries atomic.Int32
	left := make(chan struct{})
	for i := range 3 {
		r.addFaulty(fmt.Sprint("bad", i), func(net.Conn, *http.Request, int) bool {
			tries.Add(1)
			<-left
			return false
		})
	}

	g := r.startGateway()
	leave := g.abandon("")
	eventually.True(t, "the first try is under way", func() bool { return tries.Load() == 1 })
	leave()
	close(left)
	eventually.True(t, "the request has ended", func() bool { return g.server.Connections() == 0 })
	r.want("the tries", fmt.Sprint(tries.Load()), "1")
}

func TestWait_EndsAsAFailureWhenTheClientHasLeft(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.ban("a", "")
	g, clock := r.startStoppedGateway()
	leave := g.abandon(",wait=30")
	eventually.True(t, "the request waits", func() bool { return r.ledger.Waiting() == 1 })
	leave()
	eventually.True(t, "it has left the queue", func() bool {
		clock.Step(50 * time.Millisecond) // the gateway may set its timer only after the first step
		return g.server.Connections() == 0 && r.ledger.Waiting() == 0
	})

	if n := r.ledger.Live(); n != 0 {
		t.Errorf("%d leases are live", n)
	}

	eventually.True(t, "the request counts as failed", func() bool {
		clock.Step(time.Second)
		for u, err := range r.client.Usage(t.Context(), client.UsageByPrincipal, time.Hour) {
			r.must(err)
			return u.Connections == 1 && u.Failures == 1
		}
		return false
	})
}

func TestUsage_CountsARequestOnceAndBlamesNoProxyForASiteThatIsDown(t *testing.T) {
	r := newRig(t)
	for i := range 3 {
		r.addProxy(fmt.Sprint("p", i))
	}

	g := r.startGateway()
	for i := range 10 {
		r.want("without a session", g.via("down.test", ""), "502 destination_unavailable")
		r.want("in a session", g.via("down.test", fmt.Sprint(",session=", i)), "502 destination_unavailable")
	}

	r.wantUsage(client.UsageByPrincipal, "default 20 20\n")
	var connections, failures int64
	for u, err := range r.client.Usage(t.Context(), client.UsageByProxy, time.Hour) {
		r.must(err)
		connections += u.Connections
		failures += u.Failures
	}
	r.want("connections and failures of the proxies", fmt.Sprint(connections, failures), "20 0")
}

func TestReport_NamesAProxyAsWorkingOnlyIfASiteHasResponded(t *testing.T) {
	r := newRig(t)
	r.addFaulty("erring", responding(http.StatusServiceUnavailable))
	for _, name := range []string{"tunnel", "plain", "leased", "unused"} {
		r.addProxy(name)
	}

	g := r.startGateway()
	r.want("the proxy's own error", g.send("GET http://shop.test/", g.credentials(",name=erring")).Status, "503 Status")
	g.connect("shop.test", ",name=unused")
	g.send("GET http://shop.test/", g.credentials(",name=plain"))
	g.connect("shop.test", ",name=tunnel").works()
	l, err := r.client.Acquire(t.Context(), client.Request{Selector: map[string]string{"name": "leased"}})
	r.must(err)
	r.must(l.Report(t.Context(), client.ResultOK, ""))
	for _, name := range []string{"tunnel", "plain", "leased"} {
		eventually.True(t, name+" is reported", func() bool { _, ok := r.working.Load(name); return ok })
	}

	for _, name := range []string{"erring", "unused"} {
		if _, ok := r.working.Load(name); ok {
			t.Errorf("%s was reported as working", name)
		}
	}
}

func TestGateway_AcceptsAUserNameThatIsStillPercentEncoded(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	r.addProxy("b")
	g := r.startGateway()
	for _, parameters := range []string{",name%3Db,session%3Ds", "%2Cname%3Db%2Csession%3Ds", "%2cname=b,session=s"} {
		r.want(parameters, g.via("shop.test", parameters), "b")
	}

	r.want("the session", r.sessionProxy("s"), "b")
	r.want("a broken escape", g.via("shop.test", ",name=%zz"), "400 invalid_parameter")
	r.want("an encoded line break", g.via("shop.test", ",name=a%0D%0Ab"), "400 invalid_parameter")
}

func TestGateway_AClientThatSendsALargeBodyFirstStillGetsItsRejection(t *testing.T) {
	r := newRig(t)
	r.addProxy("dead")()
	g := r.startGateway()
	body := make([]byte, 32<<20)
	for credentials, want := range map[string]int{
		"": 407, "default:wrong": 403, g.credentials(",name=none"): 503, g.credentials(""): 502,
	} {
		c, err := net.Dial("tcp", g.address)
		r.must(err)
		defer c.Close()

		fmt.Fprintf(c, "POST http://shop.test/ HTTP/1.1\r\nProxy-Authorization: Basic %s\r\nContent-Length: %d\r\n\r\n",
			base64.StdEncoding.EncodeToString([]byte(credentials)), len(body))
		if _, err := c.Write(body); err != nil {
			t.Errorf("sending the body before a %d: %v", want, err)
		}
		if resp, err := http.ReadResponse(bufio.NewReader(c), nil); err != nil || resp.StatusCode != want {
			t.Errorf("got %v, %v; want %d", resp, err, want)
		}
	}
}

func TestRetry_APlainRequestLeavesAProxyThatSaysItIsFull(t *testing.T) {
	t.Parallel()
	for _, status := range []int{429, 503} {
		for name, parameters := range map[string]string{"relayed": "", "inspected": ",inspect"} {
			t.Run(fmt.Sprint(name, " after ", status), func(t *testing.T) {
				r := newRig(t)
				requests := r.addFaulty("full", func(c net.Conn, _ *http.Request, _ int) bool {
					fmt.Fprintf(c,
						"HTTP/1.1 %d Full\r\nProxy-Status: vendor; error=connection_limit_reached\r\nContent-Length: 0\r\n\r\n",
						status)
					return true
				})

				r.addProxy("free")
				g, _ := r.startStoppedGateway()
				g.connect("shop.test", ",name=free") // the full proxy now has the lower load
				for range 5 {
					got := g.send("GET http://shop.test/", g.credentials(parameters))
					r.want("the response", got.Status+" through "+got.proxy, "200 OK through free")
				}

				r.want("requests to the full proxy", fmt.Sprint(requests.Load()), "1")
				r.want("a POST",
					g.send("POST http://shop.test/", g.credentials(parameters+",name=full")).Status,
					"502 upstream_refused")
				r.want("paused or limited tries", fmt.Sprint(g.Stats().Results.BlockedTries), "0")
			})
		}
	}
}
