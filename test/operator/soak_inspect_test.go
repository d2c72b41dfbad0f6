package operator

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// poolOnly selects the pool. poolOrVendor also selects the vendor in the next tier.
	poolOnly, poolOrVendor = "pool=de", "crawl=mixed"
	// inspectedVisit is the longest time for which a client keeps a connection and a session. The
	// time is random, so that a restarted gateway has traffic for a site during some takeovers, and
	// none during others.
	inspectedVisit = 20 * time.Second
	// inspectedPatience is longer than the default wait of an inspected request.
	inspectedPatience = 3 * time.Minute
)

var (
	errWrongPage = errors.New("the page has the wrong content")
	// errConnection marks the failures in which the client did not get a complete response.
	errConnection = errors.New("the connection has failed")
)

// inspectedClient sends each request once, and reports nothing.
type inspectedClient struct {
	*soak
	site     *inspectedSite
	selector string
	// figure, if set, is the prefix of the reported figures that count this client's pages separately.
	figure string
	// home is the index of its gateway. period is the minimum time between two rounds of requests.
	home             int
	period           time.Duration
	sessions, mirror bool
	// streams, if set, makes it use HTTP/2 and send that many requests in each round.
	streams int
	// posts, if set, makes it send POSTs below that path.
	posts string
	// expects, if set, is called with the outcome of each request, and reports whether a failure
	// was expected.
	expects func(*inspectedRequest) bool

	fingerprint, session string
	gateway              *gatewayProcess
	conn                 clientConn
}

// inspectedRequest is a request and its last outcome.
type inspectedRequest struct {
	path   string
	sent   time.Time
	header http.Header
	err    error
	// closes is true if the response ended the connection. lostGateway is true if the gateway was
	// killed before it responded.
	closes, lostGateway bool
}

// startInspectedClients starts clients of each kind on both gateways. They work until ctx ends.
func (s *soak) startInspectedClients(ctx context.Context, running *sync.WaitGroup) {
	type kind struct {
		inspectedClient
		perGateway int
	}
	web := s.web
	var kinds []kind
	// These clients come first, because meteredPage depends on the length of their names.
	for _, b := range s.budgets {
		kinds = append(kinds, kind{inspectedClient{site: web.metered, selector: b.selector, period: meteredPeriod, expects: b.expects}, 1})
	}

	kinds = append(kinds, []kind{
		{inspectedClient{site: web.banning, selector: poolOnly, period: 400 * time.Millisecond}, 1},
		{inspectedClient{site: web.banning, selector: poolOnly, period: 400 * time.Millisecond, sessions: true}, 1},
		{inspectedClient{site: web.slow, selector: poolOrVendor}, 3},
		{inspectedClient{site: web.slow, selector: poolOnly, sessions: true}, 1},
		{inspectedClient{site: web.paced, selector: poolOrVendor}, 2},
		{inspectedClient{site: web.closed, selector: poolOrVendor, period: 500 * time.Millisecond}, 1},
		{inspectedClient{site: web.closed, selector: poolOrVendor, period: time.Second, sessions: true}, 1},
	}...)

	for _, c := range []inspectedClient{
		{figure: "mirror", site: web.banning, period: time.Second, mirror: true},
		{figure: "mirror", site: web.banning, period: 2 * time.Second, mirror: true, streams: 3},
		{figure: "mirror", site: web.slow, period: 2 * time.Second, mirror: true, streams: 4, sessions: true},
		{figure: "limit", site: web.limiting, period: 250 * time.Millisecond},
		{figure: "limit", site: web.limiting, period: 250 * time.Millisecond, mirror: true, streams: 2},
		{figure: "firewall", site: web.firewalling, period: 500 * time.Millisecond},
		{figure: "firewall", site: web.firewalling, period: time.Second, mirror: true, streams: 2},
		{figure: "repeatable_post", site: web.posted, period: time.Second, posts: repeatablePosts},
		{figure: "repeatable_post", site: web.posted, period: time.Second, posts: repeatablePosts, mirror: true, streams: 2},
		{figure: "single_post", site: web.posted, period: time.Second, posts: singlePosts, expects: web.posts.expects},
		{figure: "single_post", site: web.posted, period: time.Second, posts: singlePosts, expects: web.posts.expects, mirror: true, streams: 2},
	} {
		c.selector = poolOnly
		kinds = append(kinds, kind{c, 1})
	}

	for i, k := range kinds {
		k.soak = s
		k.fingerprint = k.directFingerprint()
		if k.figure != "" && !slices.Contains(s.figures, k.figure) {
			s.figures = append(s.figures, k.figure)
		}
		for j := range k.perGateway * len(s.gateways) {
			c := k.inspectedClient
			c.home = j % len(s.gateways)
			running.Go(func() { c.crawl(ctx, fmt.Sprintf("i%d-%d", i, j)) })
		}
	}
}

func (c *inspectedClient) crawl(ctx context.Context, name string) {
	var sent time.Time
	n := 0
	c.work(ctx, func() {
		defer c.disconnect()
		c.session = fmt.Sprint(name, "-", n)
		visitEnds := time.Now().Add(rand.N(inspectedVisit))

		for idle(ctx, c.period-time.Since(sent)) && time.Now().Before(visitEnds) && !c.resting.Load() {
			sent = time.Now()
			round := make([]*inspectedRequest, max(c.streams, 1))
			for i := range round {
				round[i] = &inspectedRequest{path: fmt.Sprintf("%s/%s/%07d", c.posts, name, n), sent: sent}
				n++
			}
			c.fetch(round)
		}
	})
}

// fetch gets a round of pages. It repeats a request only if the client's gateway was killed, and
// never repeats a POST that is not repeatable.
func (c *inspectedClient) fetch(round []*inspectedRequest) {
	c.send(round)

	var again []*inspectedRequest
	for _, r := range round {
		r.lostGateway = errors.Is(r.err, errConnection) && c.wasKilled(c.gateway)
		if r.lostGateway && c.posts != singlePosts {
			again = append(again, r)
		}
	}
	if len(again) > 0 {
		c.count("inspected_gateway_changes", 1)
		c.send(again)
	}

	lost := false
	for _, r := range round {
		cutOff := c.site.wasCutOff(r.path)
		expected := c.expects != nil && c.expects(r)
		switch {
		case r.err == nil:
			c.countPage(r.header, cutOff && !r.lostGateway)
			c.countFingerprint(r.path, r.header)
			c.raise("slowest_inspected_page_seconds", time.Since(r.sent).Seconds())
		case !expected:
			lost = true
			c.count("inspected_pages_lost", 1)
			c.count(c.figure+"_pages_lost", 1)
			c.note("lost %s%s of the %s site, sent at %s (gateway %s, sessions %t, mirror %t, streams %d): %v",
				c.site.address, r.path, c.site.name, clockOf(r.sent), c.gateway.address, c.sessions, c.mirror, c.streams, r.err)
		}
	}
	if lost {
		c.disconnect()
		idle(c.Context(), time.Second)
	}
}

func (c *inspectedClient) countPage(header http.Header, cutOff bool) {
	afterBan := c.site == c.web.banning && header.Get("X-Egress-Tries") != "1"
	for name, applies := range map[string]bool{
		"inspected_pages":                true,
		c.figure + "_pages":              c.figure != "",
		"mirrored_pages_after_a_ban":     c.mirror && afterBan,
		"inspected_session_pages":        c.sessions,
		"inspected_pages_after_a_ban":    afterBan,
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

// send sends the requests at the same time over one connection, and stores their outcomes.
func (c *inspectedClient) send(requests []*inspectedRequest) {
	if err := c.connect(); err != nil {
		for _, r := range requests {
			r.err = fmt.Errorf("%w: %w", errConnection, err)
		}
		return
	}

	var streams sync.WaitGroup
	for _, r := range requests {
		streams.Go(func() { r.header, r.err = c.exchange(r) })
	}
	streams.Wait()

	if slices.ContainsFunc(requests, func(r *inspectedRequest) bool { return r.closes || errors.Is(r.err, errConnection) }) {
		c.disconnect()
	}
}

func (c *inspectedClient) exchange(r *inspectedRequest) (http.Header, error) {
	ctx, cancel := context.WithTimeout(c.Context(), inspectedPatience)
	defer cancel()

	method, content := http.MethodGet, ""
	if c.posts != "" {
		method, content = http.MethodPost, bodyOf(r.path)
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://"+c.site.address+r.path, strings.NewReader(content))
	if err != nil {
		return nil, err
	}

	resp, err := c.conn.RoundTrip(req)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errConnection, err)
	}
	defer resp.Body.Close()
	r.closes = resp.Close

	if err := rejectionIn(resp); err != nil {
		return nil, fmt.Errorf("%w: %v", err, resp.Header)
	}

	body, err := io.ReadAll(resp.Body)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w after %d bytes through %s: %w", errConnection, len(body), resp.Header.Get("X-Egress-Proxy"), err)
	case string(body) != pageOf(r.path):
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
	if c.mirror {
		parameters[0] = api.Mirror
	}
	if c.sessions {
		parameters = append(parameters, "session="+c.session, "ttl=5")
	}

	t, err := c.gateway.connect(c.site.address, parameters...)
	if err != nil {
		return err
	}

	conn, err := c.open(t.Conn, clientTLS(c.roots, c.site.host, c.streams > 0))
	if err == nil {
		c.conn = conn
	}
	return err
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
	for _, figure := range s.figures {
		s.wantSome(figure + "_pages")
		s.atMost(figure+"_pages_lost", s.counts[figure+"_pages_lost"], 0)
	}
	s.print("slowest_inspected_page_seconds", s.counts["slowest_inspected_page_seconds"])
}
