package lease

import (
	"container/list"
	"slices"
	"time"

	"k8s.io/utils/third_party/forked/golang/btree"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// lines holds the queues (lines) in which requests wait for a proxy. Requests of one picker.Class
// for one target wait in one line, in their order of arrival. The lines are indexed by attribute,
// so the cost of finding a request for a freed proxy grows with the number of classes that the
// proxy matches, and not with the number of lines.
type lines struct {
	groups map[string]*group // keyed by the name of the class, without a target
	// byPair indexes each group of waiting requests by one attribute (key and value) of its
	// selector. The groups without a selector are under the zero pair.
	byPair map[pair]map[*group]struct{}
}

// pair is the key and the value of one proxy attribute.
type pair struct{ key, value string }

// group holds the queues of the waiting requests that accept the same proxies (one picker.Class),
// with one queue for each target.
type group struct {
	name  string
	class picker.Class
	under pair
	lines map[policy.Target]*line
	// order sorts the group's queues (lines) of waiting requests by the arrival of their first request.
	order *btree.BTree[*line]
}

type line struct {
	group  *group
	target policy.Target
	queue  list.List // the elements are *waiter
	// first is the arrival number of the request at the head of the queue.
	first uint64
}

// degree is the degree of the B-trees that order the queues (lines) of waiting requests. Few of
// these trees have more than a handful of queues.
const degree = 8

func newLines() lines {
	return lines{groups: map[string]*group{}, byPair: map[pair]map[*group]struct{}{}}
}

// push puts the waiting request w at the end of its queue (line). name identifies the class of
// proxies that w accepts, without a target. proxies returns how many proxies have an attribute. It
// is needed because the queues of a class are best indexed by the rarest attribute of its selector.
func (ls *lines) push(w *waiter, name string, proxies func(map[string]string) int) {
	g := ls.groups[name]
	if g == nil {
		class := w.claim.class()
		g = &group{name: name, class: class.Clone(), lines: map[policy.Target]*line{},
			order: btree.New(degree, func(a, b *line) bool {
				return a.first < b.first
			})}

		fewest := 0
		for k, v := range g.class.Selector {
			if n := proxies(map[string]string{k: v}); g.under == (pair{}) || n < fewest {
				g.under, fewest = pair{k, v}, n
			}
		}

		ls.groups[name] = g
		if ls.byPair[g.under] == nil {
			ls.byPair[g.under] = map[*group]struct{}{}
		}
		ls.byPair[g.under][g] = struct{}{}
	}

	l := g.lines[w.claim.target]
	if l == nil {
		l = &line{group: g, target: w.claim.target, first: w.arrival}
		g.lines[l.target] = l
		g.order.ReplaceOrInsert(l)
	}
	w.line, w.at = l, l.queue.PushBack(w)
}

// remove takes the waiting request w out of its line.
func (ls *lines) remove(w *waiter) {
	l := w.line
	g := l.group
	head := l.queue.Front() == w.at
	l.queue.Remove(w.at)
	w.at = nil
	if !head {
		return
	}

	g.order.Delete(l)
	if next := l.queue.Front(); next != nil {
		l.first = next.Value.(*waiter).arrival //nolint:forcetypeassert // push puts nothing else in
		g.order.ReplaceOrInsert(l)
		return
	}

	delete(g.lines, l.target)
	if len(g.lines) > 0 {
		return
	}

	delete(ls.groups, g.name)
	delete(ls.byPair[g.under], g)
	if len(ls.byPair[g.under]) == 0 {
		delete(ls.byPair, g.under)
	}
}

// firstFor returns the request that has waited longest among those that the proxy s can serve, or nil.
func (ls *lines) firstFor(s *seat, now time.Time) *waiter {
	var first *waiter
	consider := func(under pair) {
		for g := range ls.byPair[under] {
			if !g.class.Matches(s.proxy) {
				continue
			}

			g.order.Ascend(func(l *line) bool {
				if first != nil && l.first > first.arrival {
					return false
				}
				if !s.freeFor(l.target, now) {
					return true
				}
				if w := l.firstAccepting(s); w != nil && (first == nil || w.arrival < first.arrival) {
					first = w
				}
				return true
			})
		}
	}

	if len(s.proxy.Rotating.Selectable()) > 0 { // a rotating proxy can match values that are not among its attributes
		for under := range ls.byPair {
			consider(under)
		}
		return first
	}

	consider(pair{})
	for k, v := range s.proxy.Attributes {
		consider(pair{k, v})
	}

	if country := s.proxy.FallbackCountry(); country != "" {
		consider(pair{policy.Country, country})
	}
	return first
}

// firstAccepting returns the first request in the line whose Avoid list does not contain the proxy
// s, or nil.
func (l *line) firstAccepting(s *seat) *waiter {
	for e := l.queue.Front(); e != nil; e = e.Next() {
		if w, _ := e.Value.(*waiter); !slices.Contains(w.claim.Avoid, s.proxy.Key) {
			return w
		}
	}
	return nil
}
