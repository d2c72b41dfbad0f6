// Package breadth tells a broad crawl, which takes a few URLs from each of many hosts, from the crawl of
// a site. A quarter of all hosts never give a page, so the cost of a failure sets the speed of a broad
// crawl. The package does no I/O and is given the time. Nothing in it is safe for concurrent use.
package breadth

import (
	"maps"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/internal/platforms"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// manyHosts is how many new hosts a crawl must have met within the time memory to count as
	// broad. The crawl of one site, with its few hosts for images and APIs, should stay below that
	// number.
	manyHosts = 8
	// memory is the time over which new hosts are counted. A host that has had no request for that
	// long counts as new again.
	memory = 5 * time.Minute
	// fewURLs is how many URLs a host of a broad crawl can have before it counts as a site that is
	// crawled. Beyond that, giving up on the host would lose more than a front page and its links.
	fewURLs = 30
	// urlsPerConnection is how many of the first URLs of a host in a broad crawl may be sent one
	// after another through the same proxy. Few sites have a lower limit per address.
	urlsPerConnection = 5
	// crawlGap is how long after its last try a host still counts as being crawled. It is shorter
	// than the time that it takes to confirm a ban.
	crawlGap = 10 * time.Second
	// lackMemory is how long a host counts as lacking exits after a request has left a queue that more
	// exits would have shortened. It spans the time between two requests that are paced at a low rate.
	lackMemory = 30 * time.Second
	// maxHosts bounds the hosts that are remembered for one principal.
	maxHosts = 4096
)

// Table has the hosts that each principal has recently asked for. The zero value is empty.
type Table struct {
	hosts  fair.LRU[hostKey, *Host]
	crawls map[string]*crawl
	work   map[string]work
	// lastPages has when each site last served a principal, except for the site in its work.
	lastPages fair.LRU[siteKey, siteWork]
}

type hostKey struct {
	principal string
	host      string
}

// crawl is the record of one principal's crawl across all hosts.
type crawl struct {
	// met is a ring of the times at which the latest new hosts were first requested. The oldest
	// time is at the index next.
	met      [manyHosts]time.Time
	next     int
	outcomes outcomes
	patience patience
}

func (c *crawl) isBroad(now time.Time) bool { return now.Sub(c.met[c.next]) < memory }

// Host records one principal's requests to one host. A nil *Host stands for a record that has been
// forgotten.
type Host struct {
	crawl *crawl
	name  string
	urls  int
	// pages counts the pages that the host has served.
	pages int
	// isEarly says that the host was met before the crawl was broad.
	isEarly bool
	// tried is when the host was last requested, or a try for it last began or ended.
	tried time.Time
	// served is when the last page from the host arrived.
	served time.Time
	// lackedExits is when a request last left a queue that more exits would have shortened.
	lackedExits time.Time
	// exhausted says that a request with the effort Brief has failed at the host although it was
	// free to try other exits.
	exhausted bool
	// connected names a proxy that probably has an idle connection to the host, or is empty.
	connected string
	// Ahead is the budget for connections that are opened ahead. The caller updates it.
	Ahead AheadBudget
	// Pending counts the running tries of requests with the effort Brief. The caller updates it.
	Pending int
	// Rejected counts the tries that the host has rejected, among the requests with the effort
	// Brief. The caller updates it.
	Rejected int
	// Membership says to which hosting platform the host belongs. The caller updates it.
	Membership platforms.Host
}

// Request records that principal has requested one more URL from host, and returns the record of
// that host.
func (t *Table) Request(principal, host string, now time.Time) *Host {
	h := t.Find(principal, host)
	if h == nil || now.Sub(h.tried) > memory {
		h = &Host{crawl: t.crawlOf(principal), name: strings.Clone(host)}
		h.crawl.met[h.crawl.next] = now
		h.crawl.next = (h.crawl.next + 1) % manyHosts
		h.isEarly = !h.crawl.isBroad(now)
	}

	h.urls++
	h.tried = now
	t.hosts.Put(principal, hostKey{principal, h.name}, h, 1)
	t.hosts.Trim(principal, maxHosts)
	return h
}

func (t *Table) crawlOf(principal string) *crawl {
	if t.crawls == nil {
		t.crawls = map[string]*crawl{}
	}
	if t.crawls[principal] == nil {
		t.crawls[principal] = &crawl{}
	}
	return t.crawls[principal]
}

// Find returns the record of a host, or nil.
func (t *Table) Find(principal, host string) *Host { return t.hosts.Get(hostKey{principal, host}) }

// Sweep forgets the hosts that have been idle for so long that they would count as new again.
func (t *Table) Sweep(now time.Time) {
	for key, h := range t.hosts.All() {
		if now.Sub(h.tried) > memory {
			t.hosts.Delete(key)
		}
	}
	maps.DeleteFunc(t.crawls, func(principal string, _ *crawl) bool { return t.hosts.Held(principal) == 0 })
	t.sweepWork(now)
}

// Findings returns one finding for each broad crawl (a crawl of many hosts) in which the gateway
// has given up on some hosts.
func (t *Table) Findings(now time.Time) (all []gatewayapi.Finding) {
	for principal, c := range t.crawls {
		if examples := c.outcomes.examples; len(examples) > 0 && c.isBroad(now) {
			last := examples[len(examples)-1]
			all = append(all, gatewayapi.Finding{
				Namespace: last.namespace, Host: last.host, Principal: principal,
				Conclusion: gatewayapi.NeverServed, Hosts: len(c.outcomes.givenUp),
			})
		}
	}
	return all
}

// Effort says how hard the gateway tries to get a URL.
type Effort uint8

// These are the levels of how hard the gateway tries to get a URL.
const (
	// Full finds the cause of each rejection, and waits for as long as the request may.
	Full Effort = iota
	// Brief tries a few exits without a pause, and draws no conclusion about the cause of a
	// rejection.
	Brief
	// Single sends only one try, because a request with the effort Brief has already failed at that
	// host, although it was free to try other exits.
	Single
)

// Effort returns how hard the gateway should try to get a URL of the host h.
func (h *Host) Effort(now time.Time) Effort {
	switch {
	case !h.IsSmall(now), !h.served.IsZero(), h.Membership.IsGuest():
		return Full
	case h.exhausted:
		return Single
	}
	return Brief
}

// Platform returns the hosting platform whose shared rate limit, with its pauses, applies to h, or nil.
func (h *Host) Platform() *platforms.Platform {
	if h == nil {
		return nil
	}
	return h.Membership.Platform()
}

// IsNew reports whether only one URL of the host has been requested.
func (h *Host) IsNew() bool { return h.urls == 1 }

// IsEarly reports whether h was met before its crawl was broad.
func (h *Host) IsEarly() bool { return h.isEarly }

// IsSmall reports whether h is part of a broad crawl (a crawl of many hosts), and only a few of its
// URLs have been requested.
func (h *Host) IsSmall(now time.Time) bool {
	return h != nil && h.urls <= fewURLs && h.crawl.isBroad(now)
}

// NoteLackOfExits records that a request for h has left the pacing queue, and that more exits would
// have shortened its wait. h can be nil.
func (h *Host) NoteLackOfExits(now time.Time) {
	if h != nil {
		h.lackedExits = now
	}
}

// LacksExits reports whether a request for h has recently had a wait that more exits would have
// shortened. The queue itself cannot show that, because it is empty whenever every client has got
// its turn.
func (h *Host) LacksExits(now time.Time) bool { return h != nil && now.Sub(h.lackedExits) < lackMemory }

// IsStillCrawled reports whether a new exit would still get requests for h. waiting is the number
// of requests that wait for h now. The crawl of a small host is usually over by the time a new exit
// is ready.
func (h *Host) IsStillCrawled(waiting int, now time.Time) bool {
	switch {
	case h == nil:
		return waiting > 0
	case h.IsSmall(now):
		return waiting > 0 && now.Sub(h.served) > crawlGap
	}
	return waiting > 0 || now.Sub(h.tried) <= crawlGap
}

// Tried notes that a try begins or ends.
func (h *Host) Tried(now time.Time) {
	if h != nil {
		h.tried = now
	}
}

// Connected notes that the named proxy has got a normal response from h, and so probably has an
// open connection to it.
func (h *Host) Connected(proxy string) {
	if h != nil {
		h.connected = proxy
	}
}

// TakeConnected returns the name of a proxy that probably has an idle connection to the small host
// h, or "". Reusing the connection saves the handshakes, which take twice as long as a small page.
// The name is returned only once after each response, so that concurrent requests get different
// proxies.
func (h *Host) TakeConnected(now time.Time) (proxy string) {
	if !h.IsSmall(now) || h.urls > urlsPerConnection {
		return ""
	}
	proxy = h.connected
	h.connected = ""
	return proxy
}

// Served notes that the host has served a page, whose try began at the time sent.
func (h *Host) Served(sent, now time.Time) {
	if h == nil {
		return
	}
	h.served = now
	h.pages++
	h.earnPatience(sent, now)
	if h.pages == 1 {
		h.crawl.outcomes.noteServed(h.name)
	}
}

// Reach says which exits a request could use.
type Reach uint8

// These values say whether a request was bound to its own exit, or could use any exit.
const (
	// OwnExit is the reach of a request that has a session, or that cannot be repeated. The failure
	// of such a request says little about the other exits.
	OwnExit Reach = iota
	AnyExit
)

// GiveUp notes that a request with the effort Brief has failed at h, through the exits of a
// namespace.
func (h *Host) GiveUp(namespace string, reach Reach) {
	h.exhausted = h.exhausted || reach == AnyExit
	h.crawl.outcomes.noteGivenUp(namespace, h.name)
}
