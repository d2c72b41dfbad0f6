package main

import (
	"net/http"
	"net/netip"
	"strconv"
	"sync"
)

const (
	robotsPath = "/robots.txt"
	// pageBytes is the size of every page on the wire, like a compressed HTML page without its
	// images and scripts.
	pageBytes = 30_000
	// blockBytes is the size of a 403 response's body.
	blockBytes = 1000
)

// vendorExits has the addresses of the mock vendor.
var vendorExits = netip.MustParsePrefix("127.128.0.0/10")

// blockPolicy says what one site of the row "tiers" blocks.
type blockPolicy struct {
	// blocksPool rejects every request that does not come from the vendor. hidesRobots rejects
	// robots.txt for everyone.
	blocksPool, hidesRobots bool
}

func blockPolicies() []blockPolicy {
	hard, hiding := blockPolicy{blocksPool: true}, blockPolicy{hidesRobots: true}
	return []blockPolicy{{}, hard, hiding, {}, hard, {}, hiding, hard, {}, {}}
}

func (s blockPolicy) blocks(path string, fromVendor bool) bool {
	return s.blocksPool && !fromVendor || s.hidesRobots && path == robotsPath
}

// pathsOfSite returns the requests for one site, in their order.
func pathsOfSite(pages int) []string {
	paths := []string{robotsPath}
	for page := range pages {
		paths = append(paths, "/products/"+strconv.Itoa(page))
	}
	return paths
}

// tierCounts are what sites have seen, of a real crawler or a simulated one. An easy site is one
// that does not block the pool.
type tierCounts struct {
	blocked, vendorPages, easyVendorPages int
	// mostBlocked is the most blocked requests at one site that blocks the pool.
	mostBlocked int
}

// tierSite responds according to its blockPolicy, and counts the requests. It is safe for
// concurrent use.
type tierSite struct {
	blockPolicy

	mu                   sync.Mutex
	blocked, vendorPages int
}

func newTierSites() (sites []*tierSite) {
	for _, s := range blockPolicies() {
		sites = append(sites, &tierSite{blockPolicy: s})
	}
	return sites
}

// admit counts a request, and reports whether it is served. Every path except robots.txt counts as
// a page, so a control request can count as one too.
func (s *tierSite) admit(path string, fromVendor bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.blocks(path, fromVendor) {
		s.blocked++
		return false
	}

	if fromVendor && path != robotsPath {
		s.vendorPages++
	}
	return true
}

func (s *tierSite) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	status, body := http.StatusOK, []byte("User-agent: *\nAllow: /\n")
	switch {
	case !s.admit(r.URL.Path, vendorExits.Contains(netip.MustParseAddrPort(r.RemoteAddr).Addr())):
		status, body = http.StatusForbidden, make([]byte, blockBytes)
	case r.URL.Path != robotsPath:
		body = make([]byte, pageBytes)
	}

	w.Header().Set("Content-Type", "text/plain")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(status)
	_, _ = w.Write(body)
}

func (s *tierSite) addTo(total *tierCounts) {
	s.mu.Lock()
	defer s.mu.Unlock()
	total.blocked += s.blocked
	total.vendorPages += s.vendorPages
	if s.blocksPool {
		total.mostBlocked = max(total.mostBlocked, s.blocked)
	} else {
		total.easyVendorPages += s.vendorPages
	}
}
