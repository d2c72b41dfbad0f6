package operator

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// poolOnly selects the pool, and poolOrVendor also the vendor in the next tier.
	poolOnly, poolOrVendor = "pool=de", "crawl=mixed"
	// inspectedVisit bounds how long a client keeps a connection and a session. It varies, so that a restarted gateway meets some
	// takeovers with traffic for a site, and others without.
	inspectedVisit = 20 * time.Second
	// inspectedPatience is longer than the default wait of an inspected request.
	inspectedPatience = 3 * time.Minute
)

var (
	errWrongPage = errors.New("the page has the wrong content")
	// errConnection marks the failures in which the client has got no whole response.
	errConnection = errors.New("the connection has failed")
)

// inspectedClient sends each request once, and reports nothing. It does not use http.Transport, which repeats some requests.
type inspectedClient struct {
	*soak
	site     *inspectedSite
	selector string
	// home is the index of its gateway, and period the least time between two requests.
	home     int
	period   time.Duration
	sessions bool
	// expects, if set, sees the outcome of each request, and reports whether a failure is as it should be.
	expects func(sent time.Time, err error) bool

	session string
	gateway *gatewayProcess
	conn    *tls.Conn
	in      *bufio.Reader
}

// startInspectedClients starts clients of each kind on both gateways. They work until ctx ends.
func (s *soak) startInspectedClients(ctx context.Context, running *sync.WaitGroup) {
	type kind struct {
		inspectedClient
		perGateway int
	}
	web := s.web
	kinds := []kind{
		{inspectedClient{site: web.banning, selector: poolOnly, period: 400 * time.Millisecond}, 1},
		{inspectedClient{site: web.banning, selector: poolOnly, period: 400 * time.Millisecond, sessions: true}, 1},
		{inspectedClient{site: web.slow, selector: poolOrVendor}, 3},
		{inspectedClient{site: web.slow, selector: poolOnly, sessions: true}, 1},
		{inspectedClient{site: web.paced, selector: poolOrVendor}, 2},
		{inspectedClient{site: web.closed, selector: poolOrVendor, period: 500 * time.Millisecond}, 1},
		{inspectedClient{site: web.closed, selector: poolOrVendor, period: time.Second, sessions: true}, 1},
	}
	for _, b := range s.budgets {
		kinds = append(kinds, kind{inspectedClient{site: web.metered, selector: b.selector, period: meteredPeriod, expects: b.expects}, 1})
	}
	for i, k := range kinds {
		for j := range k.perGateway * len(s.gateways) {
			c := k.inspectedClient
			c.soak = s
			c.home = j % len(s.gateways)
			running.Go(func() { c.crawl(ctx, fmt.Sprintf("i%d-%d", i, j)) })
		}
	}
}

func (c *inspectedClient) crawl(ctx context.Context, name string) {
	defer c.disconnect()
	var sent, visitEnds time.Time
	for n := 0; idle(ctx, c.period-time.Since(sent)); n++ {
		sent = time.Now()
		if sent.After(visitEnds) {
			visitEnds = sent.Add(rand.N(inspectedVisit))
			c.disconnect()
			c.session = fmt.Sprint(name, "-", n)
		}
		c.fetch(fmt.Sprintf("/%s/%07d", name, n))
	}
}

// fetch gets one page. It sends the request again only if the client's gateway was killed.
func (c *inspectedClient) fetch(path string) {
	sent := time.Now()
	header, err := c.get(path)
	repeated := errors.Is(err, errConnection) && c.wasKilled(c.gateway)
	if repeated {
		c.count("inspected_gateway_changes", 1)
		c.disconnect()
		header, err = c.get(path)
	}
	cutOff := c.site.wasCutOff(path)
	expected := c.expects != nil && c.expects(sent, err)
	switch {
	case err == nil:
		c.countPage(header, cutOff && !repeated)
		c.raise("slowest_inspected_page_seconds", time.Since(sent).Seconds())
	case !expected:
		c.count("inspected_pages_lost", 1)
		c.note("lost %s%s of the %s site, sent at %s (gateway %s, sessions %t): %v", c.site.address, path, c.site.name, clockOf(sent), c.gateway.address, c.sessions, err)
		c.disconnect()
		idle(c.Context(), time.Second)
	}
}

func (c *inspectedClient) countPage(header http.Header, cutOff bool) {
	for name, applies := range map[string]bool{
		"inspected_pages":                true,
		"inspected_session_pages":        c.sessions,
		"inspected_pages_after_a_ban":    c.site == c.web.banning && header.Get("X-Egress-Tries") != "1",
		"inspected_pages_after_a_cutoff": cutOff,
		"inspected_pages_without_leader": c.leaderless.Load(),
	} {
		if applies {
			c.count(name, 1)
		}
	}
	if c.selector == poolOrVendor {
		c.countTier(c.site, header.Get("X-Exit"))
	}
}

func (c *inspectedClient) get(path string) (http.Header, error) {
	if err := c.connect(); err != nil {
		return nil, fmt.Errorf("%w: %w", errConnection, err)
	}
	c.conn.SetDeadline(time.Now().Add(inspectedPatience))
	fmt.Fprintf(c.conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, c.site.address)
	resp, err := http.ReadResponse(c.in, nil)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errConnection, err)
	}
	if resp.Close {
		defer c.disconnect()
	}
	if err := rejectionIn(resp); err != nil {
		return nil, fmt.Errorf("%w: %v", err, resp.Header)
	}
	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w after %d bytes through %s: %w", errConnection, len(body), resp.Header.Get("X-Egress-Proxy"), err)
	case string(body) != pageOf(path):
		return nil, fmt.Errorf("%w: %.100q", errWrongPage, body)
	}
	return resp.Header, nil
}

func (c *inspectedClient) connect() error {
	if c.conn != nil {
		return nil
	}
	if c.gateway = c.gateways[c.home].Load(); c.wasKilled(c.gateway) {
		c.gateway = c.gateways[0].Load()
	}
	parameters := []string{api.Inspect, c.selector}
	if c.sessions {
		parameters = append(parameters, "session="+c.session, "ttl=5")
	}
	t, err := c.gateway.connect(c.site.address, parameters...)
	if err != nil {
		return err
	}
	c.conn = tls.Client(t.Conn, &tls.Config{RootCAs: c.roots, ServerName: c.site.host})
	c.in = bufio.NewReader(c.conn)
	return nil
}

func (c *inspectedClient) disconnect() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

func (s *soak) wasKilled(g *gatewayProcess) bool {
	_, killed := s.killedGateways.Load(g)
	return killed
}

func (s *soak) checkInspected() {
	s.wantSome("inspected_pages", "inspected_session_pages", "inspected_pages_after_a_ban", "inspected_pages_after_a_cutoff",
		"inspected_pages_without_leader", "inspected_gateway_changes")
	s.atMost("inspected_pages_lost", s.counts["inspected_pages_lost"], 0)
	s.print("slowest_inspected_page_seconds", s.counts["slowest_inspected_page_seconds"])
}
