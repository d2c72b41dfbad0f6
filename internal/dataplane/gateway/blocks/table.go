package blocks

import (
	"container/list"
	"iter"
	"maps"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// unit is about the bytes of one entry in a map of this package, and maxTableBytes bounds the estimate for a Table.
	unit, maxTableBytes = 256, 32 << 20
	// retention is how long something is known without being used. It outlasts the longest time between two trials.
	retention = 2 * longestInterval
)

// Key names a site in a namespace. Site is a site.Site.Key.
type Key struct{ Namespace, Site string }

// Table has the sites that were used recently. When it is full, the principal that has added the most loses its least recently used ones.
type Table struct {
	sites   map[Key]*Site
	owners  map[string]*owner
	size    int
	blocked map[*group]blockedGroup
	// troubled has the sites that have findings or paused exits.
	troubled map[*Site]struct{}
	// trials has when each pool last replaced an exit to tell a firewall from an outage. The key has its group in place of a site.
	trials map[Key]time.Time
}

type owner struct {
	// sites has the most recently used *Site first.
	sites list.List
	size  int
}

type blockedGroup struct {
	site *Site
	name string
}

// entry is the place of a Site in its Table.
type entry struct {
	table   *Table
	key     Key
	owner   *owner
	element *list.Element
	size    int
	seen    time.Time
	// host and principal are those of the last request.
	host, principal string
}

// NewTable returns an empty table.
func NewTable() *Table {
	return &Table{
		sites: map[Key]*Site{}, owners: map[string]*owner{}, blocked: map[*group]blockedGroup{}, troubled: map[*Site]struct{}{}, trials: map[Key]time.Time{},
	}
}

// Get returns the site, or nil. The result is valid until the next call of Open or Sweep.
func (t *Table) Get(key Key) *Site { return t.sites[key] }

// Open returns the site for a request of principal to host, and adds it if it is new.
func (t *Table) Open(key Key, host, principal string, now time.Time) *Site {
	s := t.sites[key]
	if s == nil {
		s = t.add(key, principal)
	}
	s.seen = now
	s.host = host
	s.principal = principal
	s.owner.sites.MoveToFront(s.element)
	t.resize(s, s.estimate())
	for t.size > maxTableBytes {
		largest := t.owners[fair.Largest(t.owners, func(o *owner) int { return o.size }, principal)]
		oldest, _ := largest.sites.Back().Value.(*Site)
		t.remove(oldest)
		if oldest == s {
			return t.Open(key, host, principal, now)
		}
	}
	return s
}

func (t *Table) add(key Key, principal string) *Site {
	o := t.owners[principal]
	if o == nil {
		o = &owner{}
		t.owners[principal] = o
	}
	key.Site = strings.Clone(key.Site)
	s := &Site{entry: entry{table: t, key: key, owner: o}, exits: map[string]*exit{}, groups: map[string]*group{}}
	s.element = o.sites.PushFront(s)
	t.sites[key] = s
	return s
}

// estimate includes the first entries, which follow every Open of a new site.
func (s *Site) estimate() int {
	return unit*(15+3*len(s.exits)+len(s.groups)+len(s.notes)+len(s.facts)+s.logins.count) + s.controls.size
}

func (t *Table) resize(s *Site, size int) {
	t.size += size - s.size
	s.owner.size += size - s.size
	s.size = size
}

func (t *Table) remove(s *Site) {
	t.resize(s, 0)
	s.owner.sites.Remove(s.element)
	delete(t.sites, s.key)
	delete(t.troubled, s)
	for _, g := range s.groups {
		delete(t.blocked, g)
	}
}

// Sweep forgets what has not been used for a long time, and the exits whose IDs are in gone. It takes time in proportion to the table.
func (t *Table) Sweep(now time.Time, gone map[string]bool) {
	old := now.Add(-retention)
	maps.DeleteFunc(t.trials, func(_ Key, at time.Time) bool { return at.Before(old) })
	for _, s := range t.sites {
		if s.seen.Before(old) {
			t.remove(s)
			continue
		}
		maps.DeleteFunc(s.exits, func(id string, x *exit) bool { return (gone[id] || x.seen.Before(old)) && x.role == noRole })
		maps.DeleteFunc(s.paused, func(id string, _ *exit) bool { return s.exits[id] == nil })
		maps.DeleteFunc(s.groups, func(_ string, g *group) bool { return g.seen.Before(old) && g.phase != blocked })
		s.controls.sweep(now)
		t.resize(s, s.estimate())
	}
}

// All yields each site with its key.
func (t *Table) All() iter.Seq2[Key, *Site] { return maps.All(t.sites) }

// Host returns one host of the site.
func (s *Site) Host() string { return s.host }

// BlockedGroup is a group that a site refuses.
type BlockedGroup struct {
	Namespace, Group string
	// Host and Principal are those of the site's last request.
	Host, Principal string
	NextTrial       time.Time
}

// CountBlocked counts a group once for each site that blocks it.
func (t *Table) CountBlocked() int { return len(t.blocked) }

// Blocked yields the groups that are blocked.
func (t *Table) Blocked() iter.Seq[BlockedGroup] {
	return func(yield func(BlockedGroup) bool) {
		for g, b := range t.blocked {
			s := b.site
			if !yield(BlockedGroup{Namespace: s.key.Namespace, Group: b.name, Host: s.host, Principal: s.principal, NextTrial: g.until}) {
				return
			}
		}
	}
}
