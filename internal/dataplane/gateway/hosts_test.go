package gateway_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/proxy"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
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
	socks, err := proxy.SOCKS5("tcp", g.address,
		&proxy.Auth{User: w.access.Username, Password: w.access.Password.Reveal()}, nil)
	w.must(err)
	var logged []string
	for host, canonical := range map[string]string{
		"news.test": "news.test", "ADS.shop.test.": "ads.shop.test",
		"192.0.2.1": "192.0.2.1", "[2001:db8::1]": "2001:db8::1",
	} {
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
	w.awaitRefusedUsage(map[string]int64{
		"news.test": 7, "ads.shop.test": 6, "192.0.2.1": 6, "2001:db8::1": 6,
		"shop.test": 0, "www.shop.test": 0,
	})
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
