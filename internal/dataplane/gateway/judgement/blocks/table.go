package blocks

import (
	"iter"
	"maps"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxTableBytes bounds the estimated size of a Table.
	maxTableBytes = 32 << 20
	// retention is how long a record is kept without being used. It outlasts the longest time
	// between two trial requests through a blocked group.
	retention = 2 * longestInterval
	// maxNewSites is how many newer sites of its principal displace a site that has served only one
	// page, and has done nothing else.
	maxNewSites = 1024
)

// Table has the sites that were used recently. When it is full, it evicts sites of the principal that
// has added the most (eviction.go).
type Table struct {
	// Trace is nil outside a simulation.
	Trace Tracer

	sites fair.LRU[Key, *Site]
	// recent has the sites that were added last.
	recent fair.LRU[Key, struct{}]
	// blocked has the blocked groups, with their sites.
	blocked map[*group]*Site
	// troubled has the sites that have findings or paused exits.
	troubled map[*Site]struct{}
	// sharing has the sites that other gateways are told about. It stays empty while isAlone is set.
	sharing map[*Site]*sharing
	// isAlone says that there is no other gateway.
	isAlone bool
	// trials has when each pool last replaced an exit to tell a firewall from an outage. The key has
	// the pool's group in place of a site.
	trials map[Key]time.Time
	// treatments has those that have not been reported yet.
	treatments []gatewayapi.Treatment
	// swept is the time of the last Sweep.
	swept     time.Time
	evictions Evictions
	// mayRefetch reports whether a page that has worked is still fit to be fetched again to test an
	// exit. It must not block.
	mayRefetch func(principal, address, path string) bool
}

// NewTable returns an empty table. mayRefetch reports whether a page that has worked is still fit
// to be fetched again to test an exit. It must not block.
func NewTable(mayRefetch func(principal, address, path string) bool) *Table {
	return &Table{
		blocked:    map[*group]*Site{},
		troubled:   map[*Site]struct{}{},
		sharing:    map[*Site]*sharing{},
		trials:     map[Key]time.Time{},
		mayRefetch: mayRefetch,
	}
}

// Get returns the site, or nil. The result is valid until the next call of Open or Sweep.
func (t *Table) Get(key Key) *Site { return t.sites.Get(key) }

// Open returns the site for a request of principal to host, and adds the site if it is new.
func (t *Table) Open(key Key, host, principal string, now time.Time) *Site {
	for t.sites.Size() > maxTableBytes {
		t.evict(t.sites.Largest(principal), now)
	}

	s := t.Get(key)
	if s == nil {
		key.Site = strings.Clone(key.Site)
		s = &Site{
			table: t, key: key, controls: controls.NewBook(t.mayRefetch),
			exits: map[string]*exit{}, groups: map[string]*group{}, paused: map[string]*exit{}, facts: facts{},
		}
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
	hasOneExit := len(oldest.exits) == 1 && len(oldest.groups) == 1
	servedOnce := oldest.rates.served == 1 && hasOneExit && oldest.lastExitWorks()
	if servedOnce && oldest.importance(now) != hasStatedEnd {
		t.remove(oldest)
	}
}

// estimate returns about how many bytes s takes.
func (s *Site) estimate() int {
	// The fixed part includes the first entries, which follow every Open of a new site.
	const fixed = 17
	entries := fixed + 3*len(s.exits) + len(s.groups) + len(s.facts)
	entries += s.findings.Len() + s.urls.BadURLs()/4 + 2*s.logins.Len()
	return model.EntryBytes*entries + s.controls.Bytes() + s.Scopes.Bytes()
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

// Sweep forgets what has not been used for a long time. It also forgets the exits that are gone, but
// only if they were last used before the previous sweep, because their last tries still count for
// their sites' rates. It takes time in proportion to the table.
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
		s.controls.Sweep(now)
		t.sites.Resize(key, s.estimate())
	}
	t.swept = now
}

// All yields each site with its key.
func (t *Table) All() iter.Seq2[Key, *Site] { return t.sites.All() }

// CountBlocked counts a group once for each site that blocks it.
func (t *Table) CountBlocked() int { return len(t.blocked) }
