package ownership

import (
	"hash/maphash"
	"maps"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

const (
	// repeatWindow is how soon after getting a URL a principal must ask for it again for the URL to
	// count as repeated. A client that polls usually returns within a minute, and a crawl that
	// revisits its pages takes longer.
	repeatWindow = time.Minute
	// repeatMemory is how long the gateway avoids a repeated URL in its own requests. That is
	// longer than the life of the control requests and page samples that may refer to the URL.
	repeatMemory = time.Hour
	// generationSize bounds each of the four maps of a principal, which together take about 5 MiB
	// at most. Above 500 pages a second, a URL is therefore forgotten within less than
	// repeatWindow, unless it is known to be repeated.
	generationSize = 1 << 15
)

// History remembers the URLs that each principal has got recently, as hashes. It is safe for
// concurrent use, and none of its methods blocks.
type History struct {
	seed maphash.Seed

	mu          sync.Mutex
	byPrincipal map[string]*recentURLs
}

// recentURLs has the URLs that one principal has got recently. It keeps the repeated URLs in a
// separate set, so that the many other URLs of a fast crawl do not evict the URL of its cursor.
type recentURLs struct {
	got      generations
	repeated generations
}

// NewHistory returns an empty History.
func NewHistory() *History {
	return &History{seed: maphash.MakeSeed(), byPrincipal: map[string]*recentURLs{}}
}

// hash identifies a request. Each range of a file is a request of its own, which may fail although the
// others work.
func (h *History) hash(method, address, path string, byteRange uint64) uint64 {
	return maphash.Comparable(h.seed, [...]string{method, address, path}) + byteRange
}

// rangeOf returns Traits.Range.
func rangeOf(req *message.Request) uint64 {
	if f := req.Find("Range"); f != nil {
		return addToHash(0, f.Value)
	}
	return 0
}

// Describe returns the traits of a request that a client has just sent, which show whether it
// belongs to a user or to an exchange of several requests.
func (h *History) Describe(principal string, req *message.Request, now time.Time) Traits {
	t := traitsOf(req)
	t.Link = t.url.signature.linkAt(now)
	url := h.hash(req.Method, req.Address, req.Path, t.Range)
	h.mu.Lock()
	defer h.mu.Unlock()

	own := h.byPrincipal[principal]
	if own == nil {
		return t
	}

	t.JustWorked = own.got.has(url, now.Add(-repeatWindow))
	t.Repeated = t.JustWorked || own.repeated.has(url, now.Add(-repeatWindow))
	if t.Repeated {
		own.repeated.add(url, now, repeatMemory)
	}
	return t
}

// Got notes that the client of req gets a response with that status from the site. Errors are
// ignored, because a client that asks again after an error is only retrying.
func (h *History) Got(principal string, req *message.Request, status int, now time.Time) {
	if status >= http.StatusBadRequest {
		return
	}

	url := h.hash(req.Method, req.Address, req.Path, rangeOf(req))
	h.mu.Lock()
	defer h.mu.Unlock()

	own := h.byPrincipal[principal]
	if own == nil {
		own = &recentURLs{}
		h.byPrincipal[strings.Clone(principal)] = own
	}
	own.got.add(url, now, repeatWindow)
}

// MayRefetch reports whether the gateway may still fetch a page of a principal on its own, as far
// as the URL shows. The first request for a cursor looks like any other, so a page that seemed safe
// to fetch again when it was served may have turned out not to be.
func (h *History) MayRefetch(principal, address, path string) bool {
	switch t := traitsOfURL(path); {
	case t.isFrontPage:
		return true
	case t.mayBeUsedUp():
		return false
	}

	url := h.hash(http.MethodGet, address, path, 0)
	h.mu.Lock()
	defer h.mu.Unlock()
	own := h.byPrincipal[principal]
	return own == nil || !own.repeated.has(url, time.Time{})
}

// Sweep frees the memory of the principals that have been idle.
func (h *History) Sweep(now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	maps.DeleteFunc(h.byPrincipal, func(_ string, own *recentURLs) bool {
		own.got.expire(now, repeatWindow)
		own.repeated.expire(now, repeatMemory)
		return own.got.isEmpty() && own.repeated.isEmpty()
	})
}

// generations is a bounded set that knows when each member was last added. It forgets a whole map
// at a time, so that it needs no list of members by age.
type generations struct {
	// current has the members of the newer generation, each with the Unix time in milliseconds at
	// which it was last added.
	current map[uint64]int64
	// previous has the members of the older generation, each with the Unix time in milliseconds at
	// which it was last added.
	previous map[uint64]int64
	// since is when the map current, which has the newer generation of members, was started.
	since time.Time
}

func (g *generations) has(url uint64, since time.Time) bool {
	added, found := g.current[url]
	if !found {
		added, found = g.previous[url]
	}
	return found && added >= since.UnixMilli()
}

// add keeps url for at least lifetime, unless generationSize others are added meanwhile.
func (g *generations) add(url uint64, now time.Time, lifetime time.Duration) {
	if len(g.current) >= generationSize {
		g.advance(now)
	}
	g.expire(now, lifetime)
	if g.current == nil {
		g.current = map[uint64]int64{}
	}
	g.current[url] = now.UnixMilli()
}

func (g *generations) expire(now time.Time, lifetime time.Duration) {
	if now.Sub(g.since) > lifetime {
		g.advance(now)
	}
}

func (g *generations) advance(now time.Time) {
	*g = generations{previous: g.current, since: now}
}

func (g *generations) isEmpty() bool { return len(g.current)+len(g.previous) == 0 }
