package main

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

const (
	siteHost  = "shop.example"
	siteURL   = "https://" + siteHost
	probePath = "/up"
	pageBytes = 40_000
	// requestsPerSecond is the rate and the burst that the site allows each address.
	requestsPerSecond = 5
)

// site serves a page for every path, and responds with 429 to an address that is too fast.
type site struct {
	mu       sync.Mutex
	limit    limiter.Limiter
	rejected int
	// exits maps the source host:port of each connection to the address of its exit.
	exits map[string]string
}

func newSite() *site { return &site{limit: newLimit(), exits: map[string]string{}} }

func newLimit() limiter.Limiter { return limiter.TokenBucket(requestsPerSecond, requestsPerSecond-1) }

// dial records the exit of a connection instead of binding to its address, because macOS has only
// one loopback address.
func (s *site) dial(ctx context.Context, exit net.IP, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.exits[conn.LocalAddr().String()] = exit.String()
	return conn, nil
}

// content returns the page for a path. Its lines are numbered, so that a body with a missing or
// repeated part differs from it.
func content(path string) []byte {
	var page bytes.Buffer
	for line := 0; page.Len() < pageBytes; line++ {
		fmt.Fprintf(&page, "<p>This is line %d of %s.</p>\n", line, path)
	}
	return page.Bytes()
}

func (s *site) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	switch {
	case req.URL.Path == probePath:
		w.WriteHeader(http.StatusNoContent)
	case s.admit(req.RemoteAddr):
		w.Header().Set("Content-Type", "text/html")
		_, _ = w.Write(content(req.URL.Path)) // The crawler notices an incomplete page.
	default:
		http.Error(w, "Too Many Requests", http.StatusTooManyRequests)
	}
}

func (s *site) admit(source string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limit.Allows(s.exits[source], time.Now()) {
		return true
	}
	s.rejected++
	return false
}

// endCrawl returns how many requests the site has rejected, and resets the site, so that every
// crawl begins alike.
func (s *site) endCrawl() (rejected int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rejected = s.rejected
	s.rejected = 0
	s.limit = newLimit()
	return rejected
}
