package blocks

import (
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
	// maxNewSites is how many newer sites of its principal displace a site that has served only one page, and has done nothing else.
	maxNewSites = 1024
)

// Key names a site in a namespace. Site is a site.Site.Key.
type Key struct{ Namespace, Site string }

// Table has the sites that were used recently. When it is full, the principal that has added the most loses some (eviction.go).
type Table struct {
	// Trace is nil outside a simulation.
	Trace Tracer

	sites fair.LRU[Key, *Site]
	// recent has the sites that were added last.
	recent fair.LRU[Key, struct{}]
	// blocked has the groups in that phase, with their sites.
	blocked map[*group]*Site
	// troubled has the sites that have findings or paused exits.
	troubled map[*Site]struct{}
	// sharing has the sites that other gateways are told about. It stays empty while isAlone is set.
	sharing map[*Site]*sharing
	isAlone bool
	// trials has when each pool last replaced an exit to tell a firewall from an outage. The key has its group in place of a site.
	trials    map[Key]time.Time
	swept     time.Time
	evictions Evictions
	// mayRefetch is as in NewTable.
	mayRefetch func(principal, address, path string) bool
}

// NewTable returns an empty table. mayRefetch reports whether a page that has worked is still fit to be a control. It must not block.
func NewTable(mayRefetch func(principal, address, path string) bool) *Table {
	return &Table{
		blocked: map[*group]*Site{}, troubled: map[*Site]struct{}{}, sharing: map[*Site]*sharing{}, trials: map[Key]time.Time{}, mayRefetch: mayRefetch,
	}
}

// Get returns the site, or nil. The result is valid until the next call of Open or Sweep.
func (t *Table) Get(key Key) *Site { return t.sites.Get(key) }

// Open returns the site for a request of principal to host, and adds it if it is new.
func (t *Table) Open(key Key, host, principal string, now time.Time) *Site {
	for t.sites.Size() > maxTableBytes {
		t.evict(t.sites.Largest(principal), now)
	}
	s := t.Get(key)
	if s == nil {
		key.Site = strings.Clone(key.Site)
		s = &Site{table: t, key: key, exits: map[string]*exit{}, groups: map[string]*group{}, paused: map[string]*exit{}, facts: facts{}, notes: notes{}}
		s.controls = &controlBook{mayRefetch: t.mayRefetch}
		t.addRecent(key, principal, now)
	}
	s.seen = now
	s.Host = host
	s.principal = principal
	t.sites.Put(principal, s.key, s, s.estimate())
	return s
}

// addRecent keeps the hosts that a broad crawl visits once from filling the table.
func (t *Table) addRecent(key Key, principal string, now time.Time) {
	t.recent.Put(principal, key, struct{}{}, 1)
	if t.recent.Held(principal) <= maxNewSites {
		return
	}
	oldest := t.Get(t.recent.Oldest(principal))
	t.recent.Delete(oldest.key)
	servedOnce := oldest.rates.served == 1 && len(oldest.exits) == 1 && oldest.lastExitWorks() && len(oldest.groups) == 1
	if servedOnce && oldest.importance(now) != hasStatedEnd {
		t.remove(oldest)
	}
}

// estimate includes the first entries, which follow every Open of a new site.
func (s *Site) estimate() int {
	return unit*(17+3*len(s.exits)+len(s.groups)+len(s.notes)+len(s.facts)+len(s.badURLs.recent)/4+2*s.Logins.byKey.Size()) + s.controls.byAudience.Size() + s.Scopes.Bytes()
}

func (t *Table) remove(s *Site) {
	t.sites.Delete(s.key)
	t.recent.Delete(s.key)
	delete(t.troubled, s)
	delete(t.sharing, s)
	for _, g := range s.groups {
		delete(t.blocked, g)
	}
}

// Sweep forgets what has not been used for a long time. It also forgets the exits that are gone and were last used before the previous
// sweep, because their last tries still count for their sites' rates. It takes time in proportion to the table.
func (t *Table) Sweep(now time.Time, isGone func(Exit) bool) {
	old := now.Add(-retention)
	maps.DeleteFunc(t.trials, func(_ Key, at time.Time) bool { return at.Before(old) })
	for key, s := range t.All() {
		if s.seen.Before(old) {
			t.remove(s)
			continue
		}
		maps.DeleteFunc(s.exits, func(_ string, x *exit) bool {
			if x.role != noRole {
				return false
			}
			hasLeft := x.seen.Before(t.swept) && isGone(x.Exit)
			return hasLeft || x.seen.Before(old)
		})
		maps.DeleteFunc(s.paused, func(id string, _ *exit) bool { return s.exits[id] == nil })
		maps.DeleteFunc(s.groups, func(_ string, g *group) bool { return g.seen.Before(old) && g.phase != blocked })
		s.controls.sweep(now)
		t.sites.Resize(key, s.estimate())
	}
	t.swept = now
}

// All yields each site with its key.
func (t *Table) All() iter.Seq2[Key, *Site] { return t.sites.All() }

// CountBlocked counts a group once for each site that blocks it.
func (t *Table) CountBlocked() int { return len(t.blocked) }
