package gateway_test

import (
	"bufio"
	"bytes"
	"crypto/ecdh"
	"crypto/rand"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/proxy"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const notAllowed = "403 host_not_allowed"

// limitTeam gives the principal team hosts, and makes the rig's clients use it.
func (r *rig) limitTeam(allow, deny string) {
	hosts, err := hostlist.New(strings.Fields(allow), strings.Fields(deny))
	r.must(err)
	r.setTeam(&server.Principal{Name: "team", Hosts: hosts})
	r.client, r.access = r.login(teamToken)
}

// newLimitedWeb returns a web whose clients may reach only shop.test, without ads.shop.test.
func newLimitedWeb(t *testing.T, respond func(http.ResponseWriter, visit)) *web {
	w := newWeb(t, respond)
	w.addExit("a")
	w.limitTeam("shop.test", "ads.shop.test")
	return w
}

// awaitRefusals waits until the log of requests has exactly these hosts with that code.
func (r *rig) awaitRefusals(code string, hosts ...string) {
	r.Helper()
	slices.Sort(hosts)
	eventually.True(r, fmt.Sprint("the log has ", code, " for ", hosts), func() bool {
		page, err := r.client.Requests(r.Context(), client.RequestsQuery{})
		r.must(err)
		var logged []string
		for _, req := range page.Requests {
			if req.Error == code {
				logged = append(logged, req.Host)
			}
		}
		slices.Sort(logged)
		return slices.Equal(logged, hosts)
	})
}

// secure begins TLS in the tunnel.
func (t *tunnel) secure(config *tls.Config) error {
	c := tls.Client(t.Conn, config)
	t.Conn = c
	t.in = bufio.NewReader(c)
	return c.Handshake()
}

func unverified(name string, protocols ...string) *tls.Config {
	return &tls.Config{ServerName: name, NextProtos: protocols, InsecureSkipVerify: true}
}

func isDenied(err error) bool { return err != nil && strings.HasSuffix(err.Error(), "access denied") }

// awaitRefusedUsage waits until the usage has these refusals by host, and no failure.
func (r *rig) awaitRefusedUsage(want map[string]int64) {
	r.Helper()
	eventually.Succeeds(r, "the usage having the refusals", func() error {
		got := map[string]int64{}
		for u, err := range r.client.Usage(r.Context(), client.UsageByTarget, time.Hour) {
			r.must(err)
			if u.Failures > 0 {
				r.Fatalf("%s has %d failures", u.Key, u.Failures)
			}
			got[u.Key] = u.Refused
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("got %v, want %v", got, want)
		}
		return nil
	})
}

func TestHosts_ADestinationThatIsNotAllowedCostsNothingAndIsLogged(t *testing.T) {
	w := newLimitedWeb(t, echoExit)
	g := w.startInspector()
	socks, err := proxy.SOCKS5("tcp", g.address, &proxy.Auth{User: w.access.Username, Password: w.access.Password.Reveal()}, nil)
	w.must(err)
	var logged []string
	for host, canonical := range map[string]string{"news.test": "news.test", "ADS.shop.test.": "ads.shop.test", "192.0.2.1": "192.0.2.1", "[2001:db8::1]": "2001:db8::1"} {
		for _, parameters := range []string{"", ",inspect", ",mirror", ",session=s", ",pin/ns/a"} {
			w.want("a tunnel to "+host+parameters, g.connect(host, parameters).Status, notAllowed)
		}
		w.want("a plain request to "+host, g.send("GET http://"+host+"/", g.credentials("")).Status, notAllowed)
		if _, err := socks.Dial("tcp", host+":443"); err == nil || !strings.Contains(err.Error(), "not allowed") {
			t.Errorf("SOCKS5 to %s: %v", host, err)
		}
		logged = append(logged, slices.Repeat([]string{canonical}, 7)...)
	}
	w.awaitRefusals("host_not_allowed", logged...)
	w.want("connections", fmt.Sprint(w.connections.Load()), "0")

	w.want("an allowed plain request", g.send("GET http://WWW.shop.test./", g.credentials("")).Status, "200 OK")
	for name, denied := range map[string]bool{"shop.test": false, "news.test": true} {
		c, err := socks.Dial("tcp", "shop.test:443")
		w.must(err)
		if err := (&tunnel{Conn: c}).secure(unverified(name)); isDenied(err) != denied || !denied && err != nil {
			t.Errorf("SOCKS5 with the server name %s: %v", name, err)
		}
		c.Close()
	}
	// A pinned request is in no usage, and news.test was also a server name.
	w.awaitRefusedUsage(map[string]int64{"news.test": 7, "ads.shop.test": 6, "192.0.2.1": 6, "2001:db8::1": 6, "shop.test": 0, "www.shop.test": 0})
}

func TestFilters_TheRefusalOfAnInspectedTunnelIsLogged(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a")
	w.setSite(site.Spec{Refuse: []site.Resource{site.Everything}})
	g := w.startInspector()
	g.connect("shop.test", ",inspect")
	g.connect("localhost", ",inspect")
	w.awaitRefusals("refused_by_site_rule", "shop.test")
	w.awaitRefusals("destination_prohibited", "localhost")
}

// helloOf returns the records with which a client begins.
func helloOf(config *tls.Config) []byte {
	c, peer := net.Pipe()
	defer peer.Close()
	go tls.Client(c, config).Handshake()
	hello := make([]byte, 1<<14)
	n, _ := peer.Read(hello)
	return hello[:n]
}

// inRecordsOf splits the content of one record.
func inRecordsOf(size int, record []byte) (split []byte) {
	for part := range slices.Chunk(record[5:], size) {
		split = append(append(split, 22, 3, 1, 0, byte(len(part))), part...)
	}
	return split
}

// encryptedHello returns a hello for inner whose visible name is outer.
func encryptedHello(inner, outer string) []byte {
	key, _ := ecdh.X25519().GenerateKey(rand.Reader)
	content := slices.Concat([]byte{1, 0, 0x20, 0, 32}, key.PublicKey().Bytes(), []byte{0, 4, 0, 1, 0, 1, 32, byte(len(outer))}, []byte(outer), []byte{0, 0})
	config := unverified(inner)
	config.EncryptedClientHelloConfigList = append([]byte{0, byte(len(content) + 4), 0xfe, 0x0d, 0, byte(len(content))}, content...)
	return helloOf(config)
}

func TestHosts_NoByteOfAHelloWithAnotherNameReachesTheSite(t *testing.T) {
	w := newLimitedWeb(t, echoExit)
	g := w.startInspector()
	shop, news, warning := helloOf(unverified("WWW.shop.test")), helloOf(unverified("news.test")), []byte{21, 3, 1, 0, 2, 1, 90}
	const serverHello, denied, closed = "\x16\x03\x03", "\x15\x03\x03\x00\x02\x02\x31", ""
	for name, c := range map[string]struct {
		sent []byte
		want string
	}{
		"an allowed name":                {shop, serverHello},
		"an allowed name in many parts":  {inRecordsOf(3, shop), serverHello},
		"no name":                        {helloOf(unverified("")), serverHello},
		"an allowed outer name":          {encryptedHello("shop.test", "shop.test"), serverHello},
		"another name":                   {news, denied},
		"another name in many parts":     {inRecordsOf(3, news), denied},
		"another name after a warning":   {append(warning, news...), denied},
		"another outer name":             {encryptedHello("shop.test", "front.test"), denied},
		"a denied name with a final dot": {bytes.Replace(helloOf(unverified("ads.shop.testx")), []byte("testx"), []byte("test."), 1), denied},
		"a hello that cannot be read":    {[]byte{22, 3, 1, 0, 5, 1, 0, 0, 1, 0}, denied},
		"half a hello":                   {news[:len(news)/2], closed},
		"another protocol":               {[]byte("GET / HTTP/1.1\r\n\r\n"), "HTTP/1.0 400"},
	} {
		tunnel := g.connect("shop.test", "")
		for segment := range slices.Chunk(c.sent, 100) {
			tunnel.Conn.Write(segment)
		}
		if c.want == closed {
			tunnel.Conn.(*net.TCPConn).CloseWrite()
			w.want(name, fmt.Sprint(tunnel.closed()), "true")
		}
		got, _ := tunnel.in.Peek(len(c.want))
		w.want(name, string(got), c.want)
		tunnel.Conn.Close()
	}
	w.awaitRefusals("host_not_allowed", "news.test", "news.test", "news.test", "front.test", "shop.test", "shop.test")
	greeting, _ := g.send("CONNECT shop.test:25", g.credentials("")).in.ReadString('\n')
	w.want("a server that speaks first", greeting, "220 hello\r\n")
}

func TestHosts_ApplyToTunnelsThatAreRelayedAfterAll(t *testing.T) {
	w := newLimitedWeb(t, echoExit)
	w.sites.Set(site.NewIndex([]*site.Spec{{Namespace: "ns", Name: "exempt", Hosts: []string{"exempt.test"}, Passthrough: true}}))
	g := w.startInspector()
	for _, config := range []*tls.Config{unverified("news.test", "h2"), unverified("exempt.test")} {
		if err := g.connect("shop.test", ",inspect").secure(config); !isDenied(err) {
			t.Errorf("%s: %v", config.ServerName, err)
		}
	}
	w.awaitRefusals("host_not_allowed", "news.test", "exempt.test")
	w.want("connections", fmt.Sprint(w.connections.Load()), "0")
	w.must(g.connect("shop.test", ",inspect").secure(unverified("shop.test", "h2")))
}

func TestHosts_ApplyToEachInspectedRequest(t *testing.T) {
	w := newLimitedWeb(t, echoProtocol)
	g := w.startInspector()
	other := g.open("shop.test:443", unverified("news.test"))
	w.want("another server name", other.ask("GET", "/", "Host: shop.test\r\n").Status, notAllowed)
	w.want("connections", fmt.Sprint(w.connections.Load()), "0")
	for name, in := range map[string]*tunnel{"TLS": g.openShop(), "a plain tunnel": g.open("shop.test:80", nil)} {
		for _, c := range []struct{ target, fields, want string }{
			{"/", "Host: WWW.shop.test.:443\r\n", "200 OK"},
			{"/", "Host: news.test\r\n", notAllowed},
			{"/", "Host: shop.test@news.test\r\n", notAllowed},
			{"/", "Host: news.test\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n", notAllowed},
			{"https://news.test/", "Host: shop.test\r\n", notAllowed},
			{"https://shop.test/", "Host: shop.test\r\n", "200 OK"},
		} {
			resp := in.ask("GET", c.target, c.fields)
			text(resp)
			w.want(name+": "+c.target+" "+c.fields, resp.Status, c.want)
		}
	}
	mirrored := g.crawler(",mirror")
	w.want("HTTP/2", mirrored.protocols("/"), "HTTP/2.0 HTTP/2.0")
	req, _ := http.NewRequest(http.MethodGet, "https://shop.test/", nil)
	req.Host = "news.test"
	resp, err := mirrored.Do(req)
	w.must(err)
	resp.Body.Close()
	w.want("another authority", resp.Proto+" "+got{Response: resp}.String(), "HTTP/2.0 "+notAllowed)
	w.want("requests at the site", fmt.Sprint(len(w.seen())), "5")
}

func TestHosts_RobotsTxtIsNotFollowedToAnotherHost(t *testing.T) {
	w := newLimitedWeb(t, func(w http.ResponseWriter, v visit) {
		if v.URL.Path == "/robots.txt" {
			http.Redirect(w, v.Request, "https://news.test/rules", http.StatusFound)
		}
	})
	w.setSite(site.Spec{Robots: "bot"})
	w.startInspector().crawler("").get("/")
	w.want("requests for the file and for its new place", fmt.Sprint(w.count("/robots.txt"), w.count("/rules")), "1 0")
}

func echoSocket(w http.ResponseWriter, v visit) {
	if v.Header.Get("Upgrade") == "" {
		return
	}
	c, in, _ := http.NewResponseController(w).Hijack()
	defer c.Close()
	io.WriteString(c, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n\r\n")
	io.Copy(c, in)
}

func (g inspector) openSocket(parameters, destination, serverName, host string) *tunnel {
	t := g.connect(destination, parameters)
	g.must(t.secure(unverified(serverName)))
	g.want("the upgrade", t.ask("GET", "/", "Host: "+host+"\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n").Status, "101 Switching Protocols")
	return t
}

func (t *tunnel) echoes() bool {
	io.WriteString(t.Conn, "ping\n")
	line, _ := t.in.ReadString('\n')
	return line == "ping\n"
}

func TestHosts_AChangedListAppliesToOpenConnections(t *testing.T) {
	w := newWeb(t, echoSocket)
	w.addExit("a")
	w.client, w.access = w.login(teamToken)
	g := w.startInspector()
	const shop, news = "shop.test", "news.test"
	unread := g.openSocket("", shop, news, news)
	w.limitTeam(shop+" "+news, "")
	w.want("a tunnel whose server name was never read is closed", fmt.Sprint(unread.closed()), "true")

	kept := []*tunnel{g.openSocket("", shop, shop, shop), g.openSocket(",inspect", shop, shop, shop)}
	cut := map[string]*tunnel{
		"destination": g.openSocket("", news, shop, shop), "server name": g.openSocket("", shop, news, shop),
		"inspected destination": g.openSocket(",inspect", news, shop, shop), "inspected server name": g.openSocket(",inspect", shop, news, shop),
		"Host": g.openSocket(",inspect", shop, shop, news),
	}
	idle, silent := g.open(news+":443", unverified(news)), g.connect(shop, "")
	w.limitTeam(shop, "")
	for name, socket := range cut {
		w.want("closed because of its "+name, fmt.Sprint(socket.closed()), "true")
	}
	for _, socket := range kept {
		w.want("an allowed socket works", fmt.Sprint(socket.echoes()), "true")
	}
	w.want("the next request of an inspected tunnel", idle.ask("GET", "/", "Host: "+news+"\r\n").Status, notAllowed)
	if err := silent.secure(unverified(news)); !isDenied(err) {
		t.Errorf("a hello after the change: %v", err)
	}
}

func TestHosts_AChangedListAppliesToAWaitingRequest(t *testing.T) {
	w := newWeb(t, echoExit)
	w.addExit("a", capped)
	w.limitTeam("shop.test", "")
	g := w.startInspector()
	w.want("the tunnel that fills the proxy until the list changes", g.connect("shop.test", "").proxy, "a")
	status := make(chan string)
	go func() { status <- g.connect("www.shop.test", ",wait=30").Status }()
	eventually.True(t, "the request waits", func() bool { return w.ledger.Waiting() > 0 })
	w.limitTeam("news.test", "")
	w.want("the response", <-status, notAllowed)
	w.want("connections", fmt.Sprint(w.connections.Load()), "1")
}

func TestHosts_AnOlderGatewayIsGivenNoSuchPrincipal(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	front := httptest.NewServer(&httputil.ReverseProxy{ErrorLog: log.New(io.Discard, "", 0), Rewrite: func(p *httputil.ProxyRequest) {
		p.SetURL(&url.URL{Scheme: "http", Host: r.api})
		query := p.Out.URL.Query()
		query.Del(gatewayapi.HostsParameter)
		p.Out.URL.RawQuery = query.Encode()
	}})
	t.Cleanup(front.Close)
	g := r.startGateway(func(o *gateway.Options) { o.API = front.URL })
	administrator := g.credentials("")
	r.client, r.access = r.login(teamToken)
	earlier := g.connect("shop.test", "")
	r.want("before", earlier.proxy, "a")
	r.limitTeam("shop.test", "")
	r.want("its open tunnel is closed", fmt.Sprint(earlier.closed()), "true")
	r.want("a new one", g.connect("shop.test", "").Status, "403 invalid_credentials")
	r.want("another principal", g.send("CONNECT news.test:443", administrator).proxy, "a")
}

func TestHosts_ThePrincipalGetsNoLeaseAndNoCredentials(t *testing.T) {
	r := newRig(t)
	r.addProxy("a")
	call := func(method, path string) (status int, body string) {
		req, _ := http.NewRequest(method, "http://"+r.api+path, nil)
		if method == http.MethodPost {
			req.Body = io.NopCloser(strings.NewReader("{}"))
		}
		req.Header.Set("Authorization", "Bearer "+teamToken)
		resp, err := http.DefaultClient.Do(req)
		r.must(err)
		defer resp.Body.Close()
		return resp.StatusCode, text(resp)
	}
	_, granted := call("POST", "/v1/leases")
	_, id, _ := strings.Cut(granted, `"leaseID":"`)
	id, _, _ = strings.Cut(id, `"`)
	r.want("an earlier lease has the password", fmt.Sprint(strings.Contains(granted, "secret")), "true")
	r.limitTeam("shop.test", "")
	r.want("a session", r.startGateway().via("shop.test", ",session=s"), "a")
	for request, want := range map[string]int{
		"POST /v1/leases": 403, "POST /v1/leases/" + id + "/renew": 403, "GET /v1/leases/" + id: 200, "GET /v1/sessions/s": 200,
		"GET /v1/leases": 200, "GET /v1/proxies": 200, "GET /v1/proxies/ns/a": 200, "GET /v1/holders": 200, "GET /v1/requests": 200,
	} {
		method, path, _ := strings.Cut(request, " ")
		if status, body := call(method, path); status != want || strings.Contains(body, "secret") {
			t.Errorf("%s: %d %s", request, status, body)
		}
	}
	_, err := r.client.Acquire(t.Context(), client.Request{})
	if refused, is := errors.AsType[*client.APIError](err); !is || refused.Code != "forbidden" {
		t.Errorf("the Go client got %v", err)
	}
}

func TestHosts_AQueuedRequestForALeaseGetsNone(t *testing.T) {
	r := newRig(t)
	r.addProxy("a", capped)
	held, err := r.client.Acquire(t.Context(), client.Request{})
	r.must(err)
	team, _ := r.login(teamToken)
	result := make(chan error, 1)
	go func() {
		_, err := team.Acquire(t.Context(), client.Request{Wait: 30 * time.Second})
		result <- err
	}()
	eventually.True(t, "the request waits", func() bool { return r.ledger.Waiting() == 1 })
	administrator := r.client
	r.limitTeam("shop.test", "")
	r.must(held.Release(t.Context()))
	if refused, is := errors.AsType[*client.APIError](<-result); !is || refused.Code != "forbidden" {
		t.Errorf("got %v", refused)
	}
	_, err = administrator.Acquire(t.Context(), client.Request{})
	r.must(err)
}
