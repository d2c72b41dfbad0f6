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

const (
	// maxCached bounds the bytes of all cached robots.txt files.
	maxCached = 32 << 20
	// entrySize is the least number of bytes that each cached file counts.
	entrySize = 600
)

// hostKey identifies a host as one namespace sees it, which is the unit to which a Crawl-delay
// applies.
type hostKey struct {
	namespace string
	host      string
}

// key identifies one robots.txt file, as the crawler of one namespace reads it.
type key struct {
	hostKey
	agent string
	// address is the host and port of the server that has the file.
	address string
	// authority is the name under which the file is requested from that server.
	authority string
	// secure says that the server is assumed to use TLS.
	secure bool
	reader
}

// reader identifies the clients that have the same exits. All readers share the rules of a file
// once they are known. But each reader has its own fetches and failures, so that its exits and
// header fields affect no other reader.
type reader struct {
	principal string
	selector  string
}

// shared returns k without its reader (the principal and its selector of proxies). Rules that have
// been fetched are cached under that key for all readers.
func (k key) shared() key {
	k.reader = reader{}
	return k
}

type entry struct {
	key
	*file
	// owner is the principal whose request has added the entry.
	owner string
	size  int
}

// principalEntries has the cache entries that one principal's requests have added, the least
// recently used first.
type principalEntries struct {
	entries list.List
	size    int
}

// Cache has the robots.txt files that were fetched. When it is full, the principal whose requests
// have added the most bytes loses its oldest file. It is safe for concurrent use, and none of its
// methods blocks.
type Cache struct {
	sites *site.Holder

	mu          sync.Mutex
	entries     map[key]*list.Element
	byPrincipal map[string]*principalEntries
	size        int
	// delaying maps each host that has a Crawl-delay to a file that states the delay.
	delaying map[hostKey]*file
}

// NewCache returns an empty cache.
func NewCache(sites *site.Holder) *Cache {
	return &Cache{
		sites:       sites,
		entries:     map[key]*list.Element{},
		byPrincipal: map[string]*principalEntries{},
		delaying:    map[hostKey]*file{},
	}
}

// get returns the cached robots.txt for k. That is the file whose rules all clients share, or else
// the result of the last fetch by k.reader, or else nil. The file may have expired.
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
		largest := fair.Largest(c.byPrincipal, func(h *principalEntries) int { return h.size }, principal)
		c.remove(c.byPrincipal[largest].entries.Front())
	}

	if c.byPrincipal[principal] == nil {
		c.byPrincipal[principal] = &principalEntries{}
	}
	c.entries[k] = c.byPrincipal[principal].entries.PushBack(e)
	c.byPrincipal[principal].size += e.size
	c.size += e.size
	if f.delay > 0 && k.isOwn() {
		c.delaying[k.hostKey] = f
	}
}

// remove drops an entry from the cache. It does nothing if element is nil.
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

// Allows reports whether robots.txt lets the gateway send req on its own through an exit of that
// namespace. It reports true if the file is not known.
func (c *Cache) Allows(namespace string, req *message.Request) bool {
	k := keyOf(c.sites.Index(), namespace, req)
	if k.agent == "" {
		return true
	}
	f := c.get(k)
	return f == nil || f.allows(req.Path)
}
