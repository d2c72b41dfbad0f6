package robots

import (
	"cmp"
	"container/list"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxCached bounds the bytes of all files, each of which counts at least entrySize.
const maxCached, entrySize = 32 << 20, 600

// hostKey is what a Crawl-delay applies to.
type hostKey struct{ namespace, host string }

// key names one file, as the crawler of one namespace reads it.
type key struct {
	hostKey
	agent string
	// address, authority and secure say which server has it.
	address, authority string
	secure             bool
	reader
}

// reader is equal for the clients that have the same exits. All readers share known rules, but each
// has its own fetches and failures, so that its exits and header fields affect no other.
type reader struct{ principal, selector string }

// shared returns the key under which known rules are kept.
func (k key) shared() key {
	k.reader = reader{}
	return k
}

type entry struct {
	key
	*file
	// owner is the principal that has caused the entry.
	owner string
	size  int
}

// holding has the entries that one principal has caused, the least recently used first.
type holding struct {
	entries list.List
	size    int
}

// Cache has the files that were fetched. When it is full, the principal that has caused the most
// loses its oldest. It is safe for concurrent use, and none of its methods blocks.
type Cache struct {
	sites *site.Holder

	mu          sync.Mutex
	entries     map[key]*list.Element
	byPrincipal map[string]*holding
	size        int
	// delaying has a file with a Crawl-delay for each host that has one.
	delaying map[hostKey]*file
}

// NewCache returns an empty cache.
func NewCache(sites *site.Holder) *Cache {
	return &Cache{
		sites:       sites,
		entries:     map[key]*list.Element{},
		byPrincipal: map[string]*holding{},
		delaying:    map[hostKey]*file{},
	}
}

// get returns the known file, or else what the reader of k has found, or else nil. The file may
// have expired.
func (c *Cache) get(k key) *file {
	c.mu.Lock()
	defer c.mu.Unlock()

	element := cmp.Or(c.entries[k.shared()], c.entries[k])
	if element == nil {
		return nil
	}

	e := entryOf(element)
	c.byPrincipal[e.owner].entries.MoveToBack(element)
	if e.delay > 0 && k.isOwn() {
		c.delaying[k.hostKey] = e.file
	}
	return e.file
}

func (c *Cache) put(k key, f *file) {
	c.mu.Lock()
	defer c.mu.Unlock()

	principal := k.principal
	c.remove(c.entries[k])
	if f.state == known {
		k = k.shared()
		c.remove(c.entries[k])
	}

	k = k.clone()
	e := &entry{
		key:   k,
		file:  f,
		owner: principal,
		size:  entrySize + len(k.host) + len(k.address) + len(k.authority) + len(k.selector) + f.size(),
	}

	for c.size > 0 && c.size+e.size > maxCached {
		largest := fair.Largest(c.byPrincipal, func(h *holding) int { return h.size }, principal)
		c.remove(c.byPrincipal[largest].entries.Front())
	}

	if c.byPrincipal[principal] == nil {
		c.byPrincipal[principal] = &holding{}
	}
	c.entries[k] = c.byPrincipal[principal].entries.PushBack(e)
	c.byPrincipal[principal].size += e.size
	c.size += e.size
	if f.delay > 0 && k.isOwn() {
		c.delaying[k.hostKey] = f
	}
}

// remove does nothing if element is nil.
func (c *Cache) remove(element *list.Element) {
	if element == nil {
		return
	}

	e := entryOf(element)
	own := c.byPrincipal[e.owner]
	own.entries.Remove(element)
	own.size -= e.size
	c.size -= e.size
	delete(c.entries, e.key)
	if own.size == 0 {
		delete(c.byPrincipal, e.owner)
	}
	if c.delaying[e.hostKey] == e.file {
		delete(c.delaying, e.hostKey)
	}
}

func entryOf(element *list.Element) *entry {
	e, _ := element.Value.(*entry)
	return e
}

// CrawlDelay returns the least time between two requests to a canonical host through the exits of a
// namespace, or 0.
func (c *Cache) CrawlDelay(namespace, host string) time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if f := c.delaying[hostKey{namespace, host}]; f != nil {
		return f.delay
	}
	return 0
}

// Allows reports whether the gateway may send req by itself through an exit of that namespace. It
// may if the file is not known.
func (c *Cache) Allows(namespace string, req *message.Request) bool {
	k := keyOf(c.sites.Index(), namespace, req)
	if k.agent == "" {
		return true
	}
	f := c.get(k)
	return f == nil || f.allows(req.Path)
}
