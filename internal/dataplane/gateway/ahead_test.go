package gateway_test

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

const (
	// pagesPerAhead is after how many pages the first connection is opened ahead.
	pagesPerAhead = 20

	closingPage    = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
	requestTimeout = "HTTP/1.1 408 Request Timeout\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
)

// closingSite closes each connection after one response, so that every page needs a new one, as in
// a long list. It is crawled one page at a time, by a gateway whose connections never expire.
type closingSite struct {
	inspector
	crawler *crawler
	// asked is the number of the page that the crawler is fetching.
	asked atomic.Int32
	// early counts the requests on connections that were opened during an earlier page.
	early atomic.Int32
	// silent has the connections that have finished their handshake, and wait for a request.
	silent sync.Map
}

// newClosingSite takes the response to a request whose connection was opened during an earlier page.
func newClosingSite(t *testing.T, respondEarly func(*http.Request) string) *closingSite {
	w, s := newWeb(t, emptyPage), &closingSite{}
	w.secure = servers.TCP(w, func(raw net.Conn) {
		opened, c := s.asked.Load(), tls.Server(raw, &tls.Config{GetCertificate: w.certificate})
		defer c.Close()
		if c.Handshake() != nil {
			return
		}

		s.silent.Store(c, true)
		req, err := http.ReadRequest(bufio.NewReader(c))
		s.silent.Delete(c)
		switch {
		case err != nil:
		case opened < s.asked.Load():
			s.early.Add(1)
			io.WriteString(c, respondEarly(req))
		default:
			io.WriteString(c, closingPage)
		}
	})

	w.addExits("a", "b", "c", "d", "e", "f", "g", "h")
	s.inspector, _ = w.startStoppedInspector()
	s.crawler = s.inspector.crawler("")
	return s
}

func servesEarly(*http.Request) string { return closingPage }

// fetch returns the exit of the next page, which must be served.
func (s *closingSite) fetch(c *crawler, method string) string {
	s.Helper()
	page := c.do(method, numbered(int(s.asked.Add(1))), nil)
	s.want("the status", fmt.Sprint(page.StatusCode), "200")
	return page.exit()
}

func (s *closingSite) crawl(pages int) {
	s.Helper()
	for range pages {
		s.fetch(s.crawler, http.MethodGet)
	}
}

func (s *closingSite) silentConns() (all []*tls.Conn) {
	for c := range s.silent.Range {
		all = append(all, c.(*tls.Conn))
	}
	return all
}

// openOneAhead crawls until a connection is waiting, and returns its exit.
func (s *closingSite) openOneAhead() string {
	s.crawl(pagesPerAhead)
	eventually.True(s, "a connection is opened ahead", func() bool { return len(s.silentConns()) == 1 })
	exit, _ := s.web.exits.Load(s.silentConns()[0].RemoteAddr().String())
	return exit.(string)
}

func (s *closingSite) awaitEarlyRequest() {
	eventually.True(s, "a request takes a connection that was opened ahead", func() bool {
		s.crawl(1)
		return s.early.Load() > 0
	})
}

func TestAhead_OnlyARequestThatCouldHaveCausedAConnectionTakesIt(t *testing.T) {
	s := newClosingSite(t, servesEarly)
	s.openOneAhead()

	// Each of these goes through every exit.
	team, _ := s.login(teamToken)
	access, err := team.Access(t.Context())
	s.must(err)
	ofTeam := *s.replica
	ofTeam.rig = &rig{T: t, access: access}
	for _, other := range []struct {
		*crawler
		method string
	}{
		{s.crawler, http.MethodDelete},
		{s.inspector.crawler(",mirror"), http.MethodGet},
		{inspector{&ofTeam, s.web}.crawler(""), http.MethodGet},
	} {
		for range 8 {
			s.fetch(other.crawler, other.method)
		}
	}
	s.want("the requests that have taken the connection", fmt.Sprint(s.early.Load()), "0")

	s.awaitEarlyRequest()
}

func TestAhead_AConnectionIsNotTakenOnceItsExitIsBanned(t *testing.T) {
	s := newClosingSite(t, servesEarly)
	banned := s.openOneAhead()
	s.ban(banned, "shop.test")

	// The operator's updates arrive in order, so a gateway that has a later exit also has the ban.
	s.web.addExits("i")
	eventually.True(s, "the gateway has the ban", func() bool { return s.Stats().Available == 9 })

	for range 10 {
		if s.fetch(s.crawler, http.MethodGet) == banned {
			t.Fatal("a request has gone through the banned exit")
		}
	}
}

func TestAhead_ASiteWithAShortIdleTimeoutLosesNoPage(t *testing.T) {
	t.Parallel()
	for name, lastWords := range map[string]string{"it closes": "", "it sends a 408": requestTimeout} {
		t.Run(name+" as the request arrives", func(t *testing.T) {
			s := newClosingSite(t, func(*http.Request) string { return lastWords })
			s.awaitEarlyRequest()
			s.crawl(3 * pagesPerAhead)

			s.wantNoFailedTry()
			s.want("the cooldowns", s.web.cooling(), "")
			if wasted := s.web.connections.Load() - s.asked.Load(); wasted > s.asked.Load()/pagesPerAhead {
				t.Errorf("%d pages have wasted %d connections", s.asked.Load(), wasted)
			}
		})

		t.Run(name+" before the request", func(t *testing.T) {
			s := newClosingSite(t, servesEarly)
			s.openOneAhead()
			for _, c := range s.silentConns() {
				io.WriteString(c, lastWords)
				c.Close()
			}

			s.crawl(10)
			s.wantNoFailedTry()
		})
	}
}

func TestAhead_AWaitingConnectionIsClosed(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(s *closingSite, exit string){
		"when the gateway stops":       func(s *closingSite, _ string) { s.stop() },
		"when all connections are cut": func(s *closingSite, _ string) { s.CutAll() },
		"when its proxy is removed":    func(s *closingSite, exit string) { s.fleet.Remove(key(exit), exit) },
		"when its proxy gets a cap":    func(s *closingSite, exit string) { s.put(s.fleet.Get(key(exit)), capped) },
		"when its proxy gets a price": func(s *closingSite, exit string) {
			s.put(s.fleet.Get(key(exit)), func(p *fleet.Proxy) { p.Price.PerGB = 1 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newClosingSite(t, servesEarly)
			change(s, s.openOneAhead())
			eventually.True(t, "the connection is closed", func() bool { return len(s.silentConns()) == 0 })
		})
	}
}
