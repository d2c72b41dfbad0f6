package gateway_test

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func echoExit(w http.ResponseWriter, v visit) { io.WriteString(w, v.exit) }

func TestInspect_RotatesEachRequestAndReusesOneConnectionPerExit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ client, site string }{
		{"http", "https"},
		{"socks5", "https"},
		{"socks5", "http"},
		{"http", "http"},
	} {
		t.Run(c.site+" over "+c.client, func(t *testing.T) {
			w := newWeb(t, echoExit)
			w.addExit("a")
			w.addExit("b", func(p *fleet.Proxy) { p.Endpoint.Scheme = "socks5" })
			g := w.startInspector()
			user, password, _ := strings.Cut(g.credentials(",inspect"), ":")
			crawler := g.crawlerAs(&url.URL{Scheme: c.client, Host: g.address, User: url.UserPassword(user, password)})
			byExit := map[string]int{}

			for range 6 {
				page := crawler.get(c.site + "://shop.test/")
				w.want("the response", page.String(), "200 1")
				w.want("the exit that the site saw", page.body, page.exit())
				byExit[page.body]++
			}

			w.want("pages by exit", fmt.Sprint(byExit), "map[a:3 b:3]")
			w.want("connections to the site", fmt.Sprint(w.connections.Load()), "2")
			for _, v := range w.seen() {
				w.want("credentials at the site", v.Header.Get("Proxy-Authorization"), "")
			}
		})
	}
}

func TestInspect_SharesNoConnectionBetweenPrincipalsOrSessions(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) { io.WriteString(w, v.RemoteAddr) })
	w.addExit("a")
	g := w.startInspector()
	_, team := w.login(teamToken)
	crawlers := []*crawler{
		g.crawler(""), g.crawler(",session=one"), g.crawler(",session=two"),
		g.crawlerAs(&url.URL{
			Scheme: "http", Host: g.address, User: url.UserPassword("team,inspect", team.Password.Reveal()),
		}),
	}

	users := map[string]int{}
	for range 2 {
		for i, c := range crawlers {
			connection := c.get("/").body
			if user, used := users[connection]; used && user != i {
				t.Errorf("crawler %d got the connection of crawler %d", i, user)
			}
			users[connection] = i
		}
	}
	w.want("connections", fmt.Sprint(len(users)), "4")
}

func TestInspect_ClosesTheIdleConnectionsOfAProxyThatLeaves(t *testing.T) {
	w := newWeb(t, echoExit)
	exit := w.addExit("a")
	g, _ := w.startStoppedInspector()
	g.crawler("").get("/")
	g.send("GET http://shop.test/", g.credentials(""))
	w.want("connections to the proxy", fmt.Sprint(exit.Connections()), "2")
	w.fleet.Remove(key("a"), "a")
	// The limit is below the age at which idle connections are closed anyway.
	eventually.Within(20*time.Second).True(t, "they are closed", func() bool { return exit.Connections() == 0 })
}

func TestInspect_BadParametersAndAMissingCAGetTheirRemedy(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector()
	for parameters, want := range map[string]string{
		",wait=300,inspect": "200 Connection established",
		",inspect,wait=301": "400 invalid_parameter", ",wait=31": "400 invalid_parameter",
		",inspect=true": "503 no_match", // it is still an attribute
	} {
		w.want(parameters, g.connect("shop.test", parameters).Status, want)
	}

	w.want("a private address", g.connect("10.0.0.1", ",inspect").Status, "403 destination_prohibited")
	w.stopAPI()
	w.ca.Store(nil)
	w.startOperator()
	eventually.True(t, "inspect names the missing flag", func() bool {
		refused := g.connect("shop.test", ",inspect")
		defer refused.Conn.Close()
		return refused.StatusCode == http.StatusBadRequest &&
			strings.Contains(text(refused.Response), "--inspect-ca-cert-file")
	})
}

func TestInspect_ARevokedTokenGetsNoFurtherRequestThroughItsOpenTunnel(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector()
	_, team := w.login(teamToken)
	c := g.crawlerAs(&url.URL{
		Scheme: "http", Host: g.address, User: url.UserPassword("team,inspect", team.Password.Reveal()),
	})
	w.want("before", c.get("/").String(), "200 1")
	w.team.Store(nil)
	eventually.True(t, "the token is revoked", func() bool { return !g.Shared() })
	w.want("after", c.get("/").String(), "403 invalid_credentials")
}

func TestInspect_RelaysAWebSocketThroughTheExit(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		c, in, _ := http.NewResponseController(w).Hijack()
		defer c.Close()
		fmt.Fprintf(c, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: %s\r\nConnection: %s\r\n\r\n%s\n",
			v.Header.Get("Upgrade"), v.Header.Get("Connection"), v.exit)
		io.Copy(c, in)
	})
	w.addExit("a")

	g := w.startInspector()
	check := func(socket *tunnel, target, fields string) {
		resp := socket.ask("GET", target,
			"Host: shop.test\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n"+fields)
		w.want("the response", fmt.Sprint(resp.StatusCode, resp.Header["Upgrade"], resp.Header["Connection"]),
			"101 [websocket] [Upgrade]")
		io.WriteString(socket.Conn, "ping\n")

		for _, want := range []string{"a\n", "ping\n"} {
			line, _ := socket.in.ReadString('\n')
			w.want("a frame", line, want)
		}
	}

	check(g.openShop(), "/", "")
	// aiohttp asks for a ws:// URL without a tunnel.
	for _, parameters := range []string{"", ",inspect"} {
		c, err := net.Dial("tcp", g.address)
		w.must(err)
		defer c.Close()
		login := base64.StdEncoding.EncodeToString([]byte(g.credentials(parameters)))
		check(&tunnel{Conn: c, in: bufio.NewReader(c)}, "ws://shop.test/", "Proxy-Authorization: Basic "+login+"\r\n")
	}
}

func TestInspect_KeepsMessagesAsTheyAre(t *testing.T) {
	large := strings.Repeat("0123456789", 30_000)
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		switch v.URL.Path {
		case "/204", "/304":
			status, _ := strconv.Atoi(v.URL.Path[1:])
			w.WriteHeader(status)
		case "/hints":
			w.WriteHeader(http.StatusEarlyHints)
			w.Header().Set("Trailer", "Checksum")
			io.WriteString(w, "page")
			w.Header().Set("Checksum", "42")
		case "/cookies":
			w.Header()["Set-Cookie"] = v.Header["Cookie"]
			w.Header().Set("X-Egress-Result", "forged")
		case "/upload":
			body, _ := io.ReadAll(v.Body)
			w.Write(body)
		default:
			io.WriteString(w, large)
		}
	})

	w.addExit("a")
	w.setSite(site.Spec{Rules: []site.Rule{{Match: site.Match{BodyContains: "captcha"}, Result: site.Banned}}})
	g := w.startInspector()
	c := g.openShop()
	const host = "Host: shop.test\r\n"

	// The site offers HTTP/2. A stray byte after one of these responses would spoil the next.
	w.want("HEAD", c.ask("HEAD", "/", host).Status, "200 OK")
	w.want("204", c.ask("GET", "/204", host).Status, "204 No Content")
	w.want("304", c.ask("GET", "/304", host).Status, "304 Not Modified")
	w.want("an interim response", c.ask("GET", "/hints", host).Status, "103 Early Hints")
	final := c.next("GET")
	w.want("the final response", text(final), "page")
	w.want("its trailer", final.Trailer.Get("Checksum"), "42")

	resp := c.ask("GET", "/cookies", host+"Cookie: a=1\r\ncookie: b=2\r\n")
	w.want("repeated fields", fmt.Sprint(resp.Header["Set-Cookie"], resp.Header["X-Egress-Result"]), "[a=1 b=2] []")
	if text(c.ask("GET", "/large", host)) != large {
		t.Error("a large body has changed")
	}

	w.history("/large") // the client has the last byte before the connection to the site is free again
	uploader := g.crawler("")
	uploader.header.Set("Expect", "100-continue")
	if uploader.do("POST", "/upload", strings.NewReader(large)).body != large {
		t.Error("an upload that waits for 100 Continue has changed")
	}
	w.want("connections to the site", fmt.Sprint(w.connections.Load()), "1")
}

func TestInspect_StreamsEventsOneByOneDespiteABodyRule(t *testing.T) {
	t.Parallel()
	for _, kind := range []string{"text/event-stream", "text/plain", "text/html"} {
		t.Run(kind, func(t *testing.T) {
			received := make(chan struct{})
			w := newWeb(t, func(w http.ResponseWriter, v visit) {
				w.Header().Set("Content-Type", kind)
				for n := 0; ; n++ {
					fmt.Fprintln(w, n)
					http.NewResponseController(w).Flush()
					select {
					case <-received:
					case <-v.Context().Done():
						return
					}
				}
			})

			w.addExit("a")
			// HTML would otherwise be held until it is complete.
			w.setSite(site.Spec{
				Streaming: kind == "text/html",
				Rules:     []site.Rule{{Match: site.Match{BodyContains: "captcha"}, Result: site.Banned}},
			})

			events := bufio.NewReader(w.startInspector().openShop().ask("GET", "/", "").Body)
			for n := range 3 {
				line, err := events.ReadString('\n')
				w.must(err)
				w.want("an event", line, fmt.Sprintln(n))
				received <- struct{}{}
			}
		})
	}
}

func TestInspect_ASiteThatClosesIdleConnectionsCausesNoError(t *testing.T) {
	var requestsOn sync.Map
	w := newWeb(t, func(w http.ResponseWriter, v visit) {
		if _, reused := requestsOn.LoadOrStore(v.RemoteAddr, true); reused {
			panic(http.ErrAbortHandler)
		}
	})
	w.addExit("a")
	w.setSite(site.Spec{MaxTries: 1})

	c := w.startInspector().crawler("")
	for range 5 {
		w.want("a page", c.get("/").String(), "200 1")
	}
}

func TestInspect_AClientThatRejectsTheCertificateIsClosed(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector(func(o *gateway.Options) { o.MaxPerPrincipal = 1 })
	for range 3 {
		c := g.open("shop.test:443", nil)
		w.want("the tunnel", c.Status, "200 Connection established")
		if tls.Client(c.Conn, &tls.Config{ServerName: "shop.test", RootCAs: w.siteRoots}).Handshake() == nil {
			t.Fatal("the handshake succeeded with another CA")
		}
		eventually.True(t, "the gateway has closed the connection", func() bool { return g.server.Connections() == 0 })
	}
	w.want("connections to the site", fmt.Sprint(w.connections.Load()), "0")
}

func TestInspect_ServesAClientWithoutAServerName(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.want("an IPv6 literal", w.startInspector().crawler("").get("https://[2001:4860::1]/").String(), "200 1")
}

func TestInspect_ASiteThatCannotBeVerifiedGetsNoRequestAndBlamesNoExit(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExits("a", "b")
	w.want("another name", w.startInspector().crawler("").get("https://wrong.shop.test/").String(),
		"502 tls_certificate_error")
	withoutRoots := inspector{w.startGateway(func(o *gateway.Options) { o.SiteRoots = x509.NewCertPool() }), w}
	w.want("an unknown root", withoutRoots.crawler("").get("/").String(), "502 tls_certificate_error")
	w.want("requests, and connections through both exits", fmt.Sprint(len(w.seen()), w.connections.Load()), "0 4")
	w.wantNoBan(2)

	for u, err := range w.client.Usage(t.Context(), client.UsageByProxy, time.Hour) {
		w.must(err)
		w.want("failures of "+u.Key, fmt.Sprint(u.Failures), "0")
	}
}

func TestInspect_AHandshakeThatNeverEndsCostsOnlyItsOwnRequest(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	hasty := w.startInspector(func(o *gateway.Options) { o.DialTimeout = 2 * time.Second })
	var stalled sync.WaitGroup
	stalled.Go(func() {
		w.want("the stalled site", fmt.Sprint(hasty.crawler("").get("https://stalled.test/").StatusCode), "504")
	})
	w.want("another site", w.startInspector().crawler("").get("/").String(), "200 1")
	stalled.Wait()
}

func TestInspect_RelaysWhatItCannotOrMustNotRead(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "pinned", Hosts: []string{"pinned.test"}, Passthrough: true},
		{Namespace: "stranger", Name: "shop", Hosts: []string{"shop.test"}, Passthrough: true},
	}))
	g := w.startInspector()
	// These handshakes succeed only with the site's own certificate.
	g.open("www.pinned.test:443", &tls.Config{ServerName: "www.pinned.test", RootCAs: w.siteRoots})
	g.open("front.test:443", &tls.Config{ServerName: "pinned.test", RootCAs: w.siteRoots})
	g.open("shop.test:443", &tls.Config{ServerName: "shop.test", RootCAs: w.siteRoots, NextProtos: []string{"h2"}})
	w.want("a Site of a namespace without exits", g.crawler("").get("/").String(), "200 1")
	w.want("plain HTTP with passthrough", g.crawler("").get("http://pinned.test/").String(), "200")

	other := g.open("shop.test:22", nil)
	io.WriteString(other.Conn, "SSH-2.0-client\r\n")
	w.want("the site's own reply to another protocol", other.next("GET").Status, "400 Bad Request")

	before := w.connections.Load()
	slow := g.open("shop.test:8443", nil)
	greeting, _ := g.open("mail.test:25", nil).in.ReadString('\n')
	w.want("a server that speaks first", greeting, "220 hello\r\n")

	eventually.True(t, "the gateway has connected for the silent client", func() bool {
		return w.connections.Load() > before
	})
	w.must(tls.Client(slow.Conn, &tls.Config{ServerName: "shop.test", RootCAs: w.trusted}).Handshake())
}

func TestInspect_ASlowClientOutlastsASiteThatClosesSilentConnections(t *testing.T) {
	tier.Standard(t)
	w := newWeb(t, echoExit)
	closed := make(chan struct{})
	w.addFaulty("a", func(c net.Conn, _ *http.Request, _ int) bool {
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n")
		c.(*net.TCPConn).CloseWrite()
		io.Copy(io.Discard, c)
		close(closed)
		return false
	})

	slow := w.startInspector().open("shop.test:8443", nil)
	eventually.Receive(t, "the gateway has given up the connection that the site has closed", closed)
	w.must(tls.Client(slow.Conn, &tls.Config{ServerName: "shop.test", RootCAs: w.trusted}).Handshake())
}

func TestInspect_RelaysTheGreetingOfAServerThatClosesAtOnce(t *testing.T) {
	tier.Standard(t)
	w := newWeb(t, echoExit)
	w.addFaulty("a", func(c net.Conn, _ *http.Request, _ int) bool {
		io.WriteString(c, "HTTP/1.1 200 OK\r\n\r\n554 go away\r\n")
		return false
	})
	greeting, _ := io.ReadAll(w.startInspector().open("mail.test:25", nil).in)
	w.want("the greeting", string(greeting), "554 go away\r\n")
}

func TestInspect_NoFieldOfARequestChangesTheDestination(t *testing.T) {
	w := newWeb(t, func(w http.ResponseWriter, v visit) { io.WriteString(w, v.Host) })
	destinations := make(chan string, 2)
	w.addFaulty("a", func(c net.Conn, req *http.Request, _ int) bool {
		destinations <- req.Method + " " + req.RequestURI
		io.WriteString(c, "HTTP/1.1 403 Forbidden\r\n\r\n")
		return false
	})

	g := w.startInspector()
	named := g.open("shop.test:443", &tls.Config{ServerName: "localhost", RootCAs: w.trusted})
	for _, c := range []*tunnel{named, g.open("shop.test:443", nil)} {
		text(c.ask("GET", "http://127.0.0.1/", "Host: 127.0.0.1\r\n"))
		w.want("what the exit was asked for", <-destinations, "CONNECT shop.test:443")
		w.want("a tunnel in the tunnel", c.ask("CONNECT", "127.0.0.1:80", "").Status, "400 http_request_error")
	}
}

func TestInspect_FollowsAChangeOfTheCA(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	g := w.startInspector()
	old := g.crawler("")
	w.want("before", old.get("/").String(), "200 1")
	ca, roots := w.newCA()
	w.ca.Store(ca)
	eventually.Succeeds(t, "a new connection gets a certificate of the new CA", func() error {
		c := g.open("shop.test:443", nil)
		defer c.Conn.Close()
		return tls.Client(c.Conn, &tls.Config{ServerName: "shop.test", RootCAs: roots}).Handshake()
	})
	w.want("the open connection", old.get("/").String(), "200 1")
}

func TestInspect_TheAccessLogHasTheResultButNothingOfTheRequest(t *testing.T) {
	w := newWeb(t, blockAfter(1))
	w.addExit("a")
	g := w.startInspector()
	lines := make(chan string, 10)
	log := funcr.NewJSON(func(line string) { lines <- line }, funcr.Options{Verbosity: 1})
	_, g.address, _ = w.serve(forwardproxy.Config{Backend: g.Gateway, Log: log})

	c := g.crawler(",wait=0")
	c.header.Set("Cookie", "id=marked")
	c.get("/marked?marked")
	c.do("POST", "/marked?marked", strings.NewReader("marked"))

	for line := ""; !strings.Contains(line, `"result":"banned"`); {
		if line = eventually.Receive(t, "a line with the result", lines); strings.Contains(line, "marked") {
			t.Errorf("the log has a part of the request: %s", line)
		}
	}
}
