// Package sitememory remembers for a week how each site has treated a crawl: the last rate that
// rejections have confirmed, and the exits that the site has refused. Gateways start the next crawl
// from that. It is only a hint, so nothing here bans an exit or makes a pool buy one.
package sitememory

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// retention is how long a rate or a refusal is remembered after the site has last shown it.
	retention = 7 * 24 * time.Hour
	// maxSize bounds the sites and their refused exits together, which each take about 200 bytes.
	maxSize = 20_000
	// maxRefused bounds the refused exits of one site.
	maxRefused = 1000
)

// Memory is safe for concurrent use. The zero value is empty.
type Memory struct {
	mu    sync.Mutex
	sites fair.LRU[gatewayapi.Crawl, *storedSite]
	// unsaved has the crawls whose entries have changed or ended since the last call of Changes.
	// It stays empty until Loaded, so that it does not grow without a store.
	unsaved  map[gatewayapi.Crawl]struct{}
	restored map[gatewayapi.Crawl]*storedSite
	version  Version
}

// Version tells whether a Memory has changed.
type Version struct {
	// Changes counts all changes.
	Changes uint64
	// Withdrawals counts those that gateways must learn at once, because they would otherwise act on
	// something that is known to be wrong.
	Withdrawals uint64
}

// SetRate remembers the rate of a crawl. host is one host of its site.
func (m *Memory) SetRate(crawl gatewayapi.Crawl, host string, rate *gatewayapi.LearnedRate, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	s := cmp.Or(m.sites.Get(crawl), newSite(crawl, host))
	s.Rate = storedRateOf(rate, now)
	m.putLocked(s)
}

// DropRate forgets the rate of a site for every principal.
func (m *Memory) DropRate(namespace, site string) {
	m.edit(func(s *storedSite) (changed bool) {
		if changed = s.Namespace == namespace && s.Site == site && s.Rate != nil; changed {
			s.Rate = nil
		}
		return changed
	})
}

// Treat remembers that a site has refused an exit, or forgets that.
func (m *Memory) Treat(t *gatewayapi.Treatment, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()

	s := cmp.Or(m.sites.Get(t.Crawl), newSite(t.Crawl, t.Host))
	wasRefused := s.dropRefusals(func(r storedRefusal) bool { return r.ID == t.ID })
	if t.Refused {
		s.Refused = append(s.Refused, storedRefusal{Name: t.Name, ID: t.ID, At: now.UTC()})
		s.Refused = s.Refused[max(len(s.Refused)-maxRefused, 0):]
	}
	if t.Refused || wasRefused {
		m.putLocked(s)
	}
}

// Forget drops what is known about each site that selects returns true for. host is one host of the
// site. Unless proxy is empty, the refusals of proxies with other names are kept.
func (m *Memory) Forget(proxy string, selects func(namespace, host string) bool) {
	m.edit(func(s *storedSite) bool {
		if !selects(s.Namespace, s.Host) {
			return false
		}
		s.Rate = nil
		s.dropRefusals(func(r storedRefusal) bool { return proxy == "" || r.Name == proxy })
		return true
	})
}

// ForgetProxy drops the refusals of the proxy with that name at every site.
func (m *Memory) ForgetProxy(proxy string) {
	m.edit(func(s *storedSite) bool { return s.dropRefusals(func(r storedRefusal) bool { return r.Name == proxy }) })
}

// edit passes each site to withdraw, which reports whether it has removed something.
func (m *Memory) edit(withdraw func(*storedSite) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	for crawl, s := range m.sites.All() {
		if !withdraw(s) {
			continue
		}
		m.version.Withdrawals++
		m.sites.Resize(crawl, s.size())
		m.noteChangeLocked(s)
	}
}

func (m *Memory) putLocked(s *storedSite) {
	m.sites.Put(s.Principal, s.crawl(), s, s.size())
	m.noteChangeLocked(s)
	for m.sites.Size() > maxSize {
		oldest := m.sites.Get(m.sites.Oldest(m.sites.Largest(s.Principal)))
		oldest.Rate, oldest.Refused = nil, nil
		m.noteChangeLocked(oldest)
	}
}

func (m *Memory) noteChangeLocked(s *storedSite) {
	m.version.Changes++
	if m.unsaved != nil {
		m.unsaved[s.crawl()] = struct{}{}
	}
	if s.isEmpty() {
		m.sites.Delete(s.crawl())
	}
}

// Expire forgets what is older than a week.
func (m *Memory) Expire(now time.Time) {
	m.edit(func(s *storedSite) bool { return s.expire(now) })
}

// Version returns the present version.
func (m *Memory) Version() Version {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.version
}

// ForGateways returns the whole memory.
func (m *Memory) ForGateways() *gatewayapi.Memory {
	m.mu.Lock()
	defer m.mu.Unlock()

	all := &gatewayapi.Memory{}
	for crawl, s := range m.sites.All() {
		site := gatewayapi.SiteMemory{Crawl: crawl, Rate: s.Rate.learned()}
		for _, r := range s.Refused {
			site.Refused = append(site.Refused, r.ID)
		}
		all.Sites = append(all.Sites, site)
	}
	return all
}

// Site is what is remembered of one crawl.
type Site struct {
	Namespace string
	// Host is one host of the site.
	Host string
	// RatePerExit is in requests per second, or 0.
	RatePerExit float64
	// Refused has the oldest refusal first.
	Refused []Refusal
}

// Refusal says that a site has refused the proxy with that name and ID, and has not served it since.
type Refusal struct {
	Name, ID string
	At       time.Time
}

// Sites returns what the crawls of principal, or of all if that is empty, have shown since that time.
// The latest comes first.
func (m *Memory) Sites(principal string, since time.Time) (sites []Site) {
	m.mu.Lock()
	defer m.mu.Unlock()

	var selected []*storedSite
	for _, s := range m.sites.All() {
		if (principal == "" || principal == s.Principal) && !s.latest().Before(since) {
			selected = append(selected, s)
		}
	}
	slices.SortFunc(selected, func(a, b *storedSite) int {
		return cmp.Or(b.latest().Compare(a.latest()), cmp.Compare(keyOf(a.crawl()), keyOf(b.crawl())))
	})

	for _, s := range selected {
		site := Site{Namespace: s.Namespace, Host: s.Host}
		if s.Rate != nil && !s.Rate.At.Before(since) {
			site.RatePerExit = s.Rate.PerExit
		}
		for _, r := range s.Refused {
			if !r.At.Before(since) {
				site.Refused = append(site.Refused, Refusal(r))
			}
		}
		sites = append(sites, site)
	}
	return sites
}
