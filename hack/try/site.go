package main

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"sync"

	"golang.org/x/time/rate"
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
	limiters map[string]*rate.Limiter
	rejected int
}

func newSite() *site { return &site{limiters: map[string]*rate.Limiter{}} }

// content numbers its lines, so that a body with a missing or repeated part differs from it.
func content(path string) []byte {
	var page bytes.Buffer
	for line := 0; page.Len() < pageBytes; line++ {
		fmt.Fprintf(&page, "<p>This is line %d of %s.</p>\n", line, path)
	}
	return page.Bytes()
}

func (s *site) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	address, _, _ := net.SplitHostPort(req.RemoteAddr)
	switch {
	case req.URL.Path == probePath:
		w.WriteHeader(http.StatusNoContent)
	case s.admit(address):
		w.Header().Set("Content-Type", "text/html")
		_, _ = w.Write(content(req.URL.Path)) // The crawler notices an incomplete page.
	default:
		http.Error(w, "Too Many Requests", http.StatusTooManyRequests)
	}
}

func (s *site) admit(address string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.limiters[address] == nil {
		s.limiters[address] = rate.NewLimiter(requestsPerSecond, requestsPerSecond)
	}
	if s.limiters[address].Allow() {
		return true
	}
	s.rejected++
	return false
}

// endCrawl returns how many requests the site has rejected, and resets the site, so that every crawl begins alike.
func (s *site) endCrawl() (rejected int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	rejected = s.rejected
	s.rejected = 0
	clear(s.limiters)
	return rejected
}
