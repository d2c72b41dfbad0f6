package fleet

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/third_party/forked/golang/btree"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Store holds the snapshots of all Proxies. All methods are safe for concurrent use and block only
// on the store's own lock.
type Store struct {
	mu      sync.RWMutex
	proxies map[types.NamespacedName]*Proxy
	sorted  *btree.BTree[types.NamespacedName] // the keys of proxies, by namespace and name
	byAttr  map[attribute]map[types.NamespacedName]struct{}
	// choosing has the rotating proxies that let a request choose values (spec.rotating.choices).
	// They can match selectors that their attributes do not match, and are not in byAttr.
	choosing map[types.NamespacedName]struct{}
	byAddr   map[socket][]types.NamespacedName
	counts   map[Scope]Count
	watchers []*Watcher
}

// degree is the degree of the B-tree of keys. It gives nodes the size of a few cache lines.
const degree = 32

type attribute struct{ key, value string }

// NewStore returns an empty store.
func NewStore() *Store {
	return &Store{
		proxies:  map[types.NamespacedName]*Proxy{},
		sorted:   btree.New(degree, func(a, b types.NamespacedName) bool { return compareKeys(a, b) < 0 }),
		byAttr:   map[attribute]map[types.NamespacedName]struct{}{},
		choosing: map[types.NamespacedName]struct{}{},
		byAddr:   map[socket][]types.NamespacedName{},
		counts:   map[Scope]Count{},
	}
}

// Apply stores next in place of the snapshot with the same key. The health verdict of the old
// snapshot is kept only if it is about the same instance, endpoint and credentials. The caller must
// not use next afterwards.
func (s *Store) Apply(next *Proxy) {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.proxies[next.Key]
	if old != nil {
		next.rotate(old)
		if next.CredentialsMissing && next.UID == old.UID {
			next.lastCredentials = cmp.Or(old.Next, old.Credentials, old.lastCredentials)
		}
		next.suspend(old)
		next.Gone = old.Gone && next.Instance() == old.Instance()
	}

	next.Verdict = Verdict{Subject: next.Subject()}
	if old != nil && old.Verdict.Subject == next.Subject() {
		next.Verdict, next.recentLatency = old.Verdict, old.recentLatency
		next.lastFailure = old.lastFailure
	}

	if old != nil && old.UID == next.UID && !next.ObservedAt.After(old.ObservedAt) {
		next.ObservedAt = old.ObservedAt
		if next.claims() && next.Endpoint.socket() != old.Endpoint.socket() {
			next.ObservedAt = s.latestClaim(next)
		}
	}
	s.put(old, next)
}

// Remove deletes the snapshot under key if it has the given UID. The check keeps a late deletion
// from removing a newer Proxy with the same name.
func (s *Store) Remove(key types.NamespacedName, uid string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.proxies[key]; old != nil && old.UID == uid {
		s.put(old, nil)
	}
}

// SetVerdict records v for key. It returns false and changes nothing if v is not about the Proxy's
// current instance, endpoint and credentials.
func (s *Store) SetVerdict(key types.NamespacedName, v Verdict) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	old := s.proxies[key]
	if old == nil || old.Subject() != v.Subject {
		return false
	}
	if old.Verdict == v {
		return true
	}

	next := *old
	next.Verdict, next.recentLatency = v, 0
	next.Suspended = nil
	s.put(old, &next)
	return true
}

// put replaces old with next, either of which may be nil. It updates the indexes and notifies the
// watchers. The caller holds s.mu.
func (s *Store) put(old, next *Proxy) {
	s.count(old, next)
	reindex := old == nil || next == nil || !indexedAlike(old, next)
	if old != nil {
		if reindex {
			s.unindex(old)
		}
		s.unclaim(old)
	}

	if next == nil {
		delete(s.proxies, old.Key)
		s.sorted.Delete(old.Key)
	} else {
		s.proxies[next.Key] = next
		if old == nil {
			s.sorted.ReplaceOrInsert(next.Key)
		}
		if reindex {
			s.index(next)
		}
		if next.claims() {
			s.byAddr[next.Endpoint.socket()] = append(s.byAddr[next.Endpoint.socket()], next.Key)
		}
	}

	s.notify(keyOf(old, next))
	if old != nil && (next == nil || old.Endpoint != next.Endpoint) {
		s.settleClaims(old.Endpoint.socket())
	}
	if next != nil {
		s.settleClaims(next.Endpoint.socket())
	}
}

func (p *Proxy) hasChoices() bool { return len(p.Rotating.Selectable()) > 0 }

func indexedAlike(a, b *Proxy) bool {
	return sameAttributes(a.Attributes, b.Attributes) &&
		a.hasChoices() == b.hasChoices() && a.FallbackCountry() == b.FallbackCountry()
}

func (s *Store) index(p *Proxy) {
	if p.hasChoices() {
		s.choosing[p.Key] = struct{}{}
		return
	}

	for k, v := range p.Attributes {
		add(s.byAttr, attribute{k, v}, p.Key)
	}
	if country := p.FallbackCountry(); country != "" {
		add(s.byAttr, attribute{policy.Country, country}, p.Key)
	}
}

func (s *Store) unindex(p *Proxy) {
	delete(s.choosing, p.Key)
	for k, v := range p.Attributes {
		drop(s.byAttr, attribute{k, v}, p.Key)
	}
	if country := p.FallbackCountry(); country != "" {
		drop(s.byAttr, attribute{policy.Country, country}, p.Key)
	}
}

// Get returns the snapshot under key, nil when there is none.
func (s *Store) Get(key types.NamespacedName) *Proxy {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.proxies[key]
}

// Len returns how many snapshots there are.
func (s *Store) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return len(s.proxies)
}

// Select returns, in no particular order, the snapshots of namespace (all when empty) that match
// selector. It walks the smallest of the selector's index entries, or everything when the selector
// is empty.
func (s *Store) Select(namespace string, selector map[string]string) []*Proxy {
	s.mu.RLock()
	defer s.mu.RUnlock()

	var out []*Proxy
	if namespace == "" && len(selector) == 0 {
		out = slices.Grow(out, len(s.proxies))
	}

	for p := range s.candidates(selector) {
		if (namespace == "" || p.Key.Namespace == namespace) && p.Matches(selector) {
			out = append(out, p)
		}
	}
	return out
}

// Fewest returns how many snapshots Select has to examine for selector, whatever the namespace is.
func (s *Store) Fewest(selector map[string]string) int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if smallest, ok := s.smallest(selector); ok {
		return len(smallest) + len(s.choosing)
	}
	return len(s.proxies)
}

// OfProvider returns the snapshots of one provider, in no particular order.
func (s *Store) OfProvider(name string) []*Proxy {
	s.mu.RLock()
	defer s.mu.RUnlock()

	var out []*Proxy
	for _, p := range s.proxies {
		if p.Provider == name {
			out = append(out, p)
		}
	}
	return out
}

// List returns the same snapshots as Select, sorted by namespace and name.
func (s *Store) List(namespace string, selector map[string]string) []*Proxy {
	out := s.Select(namespace, selector)
	slices.SortFunc(out, func(a, b *Proxy) int { return compareKeys(a.Key, b.Key) })
	return out
}

// Page returns up to limit snapshots that match selector and for which keep returns true, sorted by
// namespace and name, and reports whether there are more. The page begins after the key after, or
// with the first snapshot if after is nil. Page holds the store's lock while it searches, so keep
// must be quick and must not call the store.
func (s *Store) Page(
	after *types.NamespacedName, selector map[string]string, limit int, keep func(*Proxy) bool,
) (page []*Proxy, more bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	take := func(key types.NamespacedName) bool {
		p := s.proxies[key]
		if after != nil && p.Key == *after || !p.Matches(selector) || !keep(p) {
			return true
		}
		if len(page) == limit {
			more = true
			return false
		}
		page = append(page, p)
		return true
	}

	if few, ok := s.smallest(selector); ok && len(few)+len(s.choosing) < len(s.proxies)/8 {
		for _, key := range keysAfter(after, s.withChoosing(few)) {
			if !take(key) {
				break
			}
		}
		return page, more
	}

	if after == nil {
		s.sorted.Ascend(take)
	} else {
		s.sorted.AscendGreaterOrEqual(*after, take)
	}
	return page, more
}

// keysAfter returns, in sorted order, the keys that come after the key after.
func keysAfter(after *types.NamespacedName, keys iter.Seq[types.NamespacedName]) (out []types.NamespacedName) {
	for key := range keys {
		if after == nil || compareKeys(key, *after) > 0 {
			out = append(out, key)
		}
	}
	slices.SortFunc(out, compareKeys)
	return out
}

func (s *Store) candidates(selector map[string]string) iter.Seq[*Proxy] {
	if len(selector) == 0 {
		return func(yield func(*Proxy) bool) {
			for _, p := range s.proxies {
				if !yield(p) {
					return
				}
			}
		}
	}

	smallest, _ := s.smallest(selector)
	return func(yield func(*Proxy) bool) {
		for key := range s.withChoosing(smallest) {
			if !yield(s.proxies[key]) {
				return
			}
		}
	}
}

// withChoosing yields the keys of an entry of the attribute index, followed by the keys in s.choosing.
func (s *Store) withChoosing(entry map[types.NamespacedName]struct{}) iter.Seq[types.NamespacedName] {
	return func(yield func(types.NamespacedName) bool) {
		for _, keys := range [...]map[types.NamespacedName]struct{}{entry, s.choosing} {
			for key := range keys {
				if !yield(key) {
					return
				}
			}
		}
	}
}

// smallest returns the smallest set of keys that the attribute index has for a pair of selector. ok
// is false for an empty selector.
func (s *Store) smallest(selector map[string]string) (smallest map[types.NamespacedName]struct{}, ok bool) {
	for k, v := range selector {
		if set := s.byAttr[attribute{k, v}]; !ok || len(set) < len(smallest) {
			smallest, ok = set, true
		}
	}
	return smallest, ok
}

func compareKeys(a, b types.NamespacedName) int {
	if c := strings.Compare(a.Namespace, b.Namespace); c != 0 {
		return c
	}
	return strings.Compare(a.Name, b.Name)
}

func keyOf(old, next *Proxy) types.NamespacedName {
	if next != nil {
		return next.Key
	}
	return old.Key
}

func sameAttributes(a, b map[string]string) bool {
	if len(a) != len(b) {
		return false
	}

	for k, v := range a {
		if w, ok := b[k]; !ok || w != v {
			return false
		}
	}
	return true
}

func add[K comparable](index map[K]map[types.NamespacedName]struct{}, k K, key types.NamespacedName) {
	set := index[k]
	if set == nil {
		set = map[types.NamespacedName]struct{}{}
		index[k] = set
	}
	set[key] = struct{}{}
}

func drop[K comparable](index map[K]map[types.NamespacedName]struct{}, k K, key types.NamespacedName) {
	delete(index[k], key)
	if len(index[k]) == 0 {
		delete(index, k)
	}
}
