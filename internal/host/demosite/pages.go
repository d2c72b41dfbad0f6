package demosite

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// The sections of the site. Each blocks in its own way and counts separately. A page is a section
// followed by any name, and its body is the address that asked for it.
const (
	// Shop responds with 403 to an address after 30 requests.
	Shop = "/shop/"
	// Market is like Shop, but also responds with 403 to three addresses in ten from their first
	// request.
	Market = "/market/"
	// Catalog responds with status 200 and Captcha to an address after 50 requests.
	Catalog = "/catalog/"
	// Archive responds with 403 for each page whose name ends in 7, whichever address asks.
	Archive = "/archive/"
	// Outlet responds with 403 to every address after 100 requests in total.
	Outlet = "/outlet/"
	// Search responds with 429 to an address that has had SearchRate pages in the last second.
	Search = "/search/"
	// Feed responds with 429 if all addresses together have had FeedRate pages in the last second.
	Feed = "/feed/"
)

// The pages a second that Search and Feed allow.
const (
	SearchRate = 5
	FeedRate   = 20
)

// Captcha is what Catalog shows in place of a page.
const Captcha = `<form id="captcha">Please confirm that you are not a robot.</form>`

// robotsFile names one crawler, so that it does not slow down others that obey it.
const robotsFile = `User-agent: examplebot
Disallow: /private/
Crawl-delay: 1
`

// visit is one request for a page of a section.
type visit struct {
	path, address string
	// ofAddress and total count the section's requests, including this one.
	ofAddress, total int
}

// section is one way to block.
type section struct {
	blocks func(visit) bool
	refuse http.HandlerFunc
}

func sections() map[string]section {
	search, feed := lastSecond{}, lastSecond{}
	return map[string]section{
		Shop:    {func(v visit) bool { return v.ofAddress > 30 }, forbid},
		Market:  {func(v visit) bool { return v.ofAddress > 30 || disreputable(v.address) }, forbid},
		Catalog: {func(v visit) bool { return v.ofAddress > 50 }, showCaptcha},
		Archive: {func(v visit) bool { return strings.HasSuffix(v.path, "7") }, forbid},
		Outlet:  {func(v visit) bool { return v.total > 100 }, forbid},
		Search:  {func(v visit) bool { return !search.admit(v.address, SearchRate) }, slowDown},
		Feed:    {func(visit) bool { return !feed.admit("", FeedRate) }, slowDown},
	}
}

// disreputable selects three addresses in ten. It uses a hash, so that several of a vendor's
// consecutive exits can be among them.
func disreputable(address string) bool {
	sum := sha256.Sum256([]byte(address))
	return binary.BigEndian.Uint32(sum[:])%10 < 3
}

// lastSecond has the times of the requests that were admitted in a sliding window, for each client.
type lastSecond map[string][]time.Time

func (w lastSecond) admit(client string, limit int) bool {
	now := time.Now()
	w[client] = slices.DeleteFunc(w[client], func(at time.Time) bool { return now.Sub(at) >= time.Second })
	if len(w[client]) >= limit {
		return false
	}
	w[client] = append(w[client], now)
	return true
}

// Counts are what a section has seen.
type Counts struct {
	Requests, Blocked int
	// BlockedAddresses counts the addresses that had at least one request blocked.
	BlockedAddresses int
}

// Pages serves the sections, and shows the client's address on every other path. It is safe for
// concurrent use.
type Pages struct {
	*http.ServeMux
	tallies map[string]*tally
}

// NewPages returns a site that has seen no request.
func NewPages() *Pages {
	p := &Pages{ServeMux: http.NewServeMux(), tallies: map[string]*tally{}}
	p.HandleFunc("GET /", showExit)
	p.HandleFunc("GET /healthy", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	p.HandleFunc("GET /robots.txt", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, robotsFile) })

	for path, s := range sections() {
		t := &tally{requests: map[string]int{}, blocked: map[string]bool{}}
		p.tallies[path] = t
		p.HandleFunc("GET "+path, func(w http.ResponseWriter, r *http.Request) {
			if t.admit(s, r) {
				showExit(w, r)
			} else {
				s.refuse(w, r)
			}
		})
	}
	return p
}

// Counts returns what one of the sections has seen so far.
func (p *Pages) Counts(section string) Counts {
	t := p.tallies[section]
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.counts
}

// tally is the state of one section.
type tally struct {
	mu     sync.Mutex
	counts Counts
	// requests and blocked are by address.
	requests map[string]int
	blocked  map[string]bool
}

// admit counts r, and reports whether it gets its page.
func (t *tally) admit(s section, r *http.Request) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	exit := exitOf(r)
	t.requests[exit]++
	t.counts.Requests++
	if !s.blocks(visit{path: r.URL.Path, address: exit, ofAddress: t.requests[exit], total: t.counts.Requests}) {
		return true
	}

	t.blocked[exit] = true
	t.counts.Blocked++
	t.counts.BlockedAddresses = len(t.blocked)
	return false
}

func exitOf(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

func showExit(w http.ResponseWriter, r *http.Request) {
	fmt.Fprint(w, exitOf(r))
}

func forbid(w http.ResponseWriter, r *http.Request) {
	w.WriteHeader(http.StatusForbidden)
	showExit(w, r)
}

func slowDown(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Retry-After", "1")
	w.WriteHeader(http.StatusTooManyRequests)
	showExit(w, r)
}

func showCaptcha(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	fmt.Fprint(w, Captcha)
}
