package lease

import (
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// maxSessionIDs bounds Holder.SessionIDs.
const maxSessionIDs = 10

// Holder sums up the live leases of one principal on one proxy.
type Holder struct {
	Proxy     types.NamespacedName
	Principal string
	// Leases includes those of the Sessions.
	Leases, Sessions int
	// SessionIDs are the first ten in alphabetical order.
	SessionIDs []string
}

// HolderQuery selects a page of holders.
type HolderQuery struct {
	// Keep selects the proxies. It must be quick and must not call the ledger.
	Keep func(*fleet.Proxy) bool
	// Principal is empty for all.
	Principal string
	// AfterProxy and AfterPrincipal identify the last entry of the previous page.
	AfterProxy     types.NamespacedName
	AfterPrincipal string
	Limit          int
}

// Holders returns one entry per proxy and principal, sorted by namespace, name and principal, and whether there are more.
func (l *Ledger) Holders(q HolderQuery) (page []Holder, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	var seats []*seat
	for name, s := range l.seats {
		if s.account != nil && s.account.held.Len() > 0 && compareNames(name, q.AfterProxy) >= 0 && q.Keep(s.proxy) {
			seats = append(seats, s)
		}
	}
	slices.SortFunc(seats, func(a, b *seat) int { return compareNames(a.proxy.Key, b.proxy.Key) })
	for _, s := range seats {
		holders := s.holders(q.Principal)
		for _, principal := range slices.Sorted(maps.Keys(holders)) {
			if s.proxy.Key == q.AfterProxy && principal <= q.AfterPrincipal {
				continue
			}
			if len(page) == q.Limit {
				return page, true
			}
			page = append(page, *holders[principal])
		}
	}
	return page, false
}

// holders groups the leases of s by principal. If only is set, it leaves out all others.
func (s *seat) holders(only string) map[string]*Holder {
	holders := map[string]*Holder{}
	for _, e := range s.account.held.entries {
		r := e.item
		if only != "" && r.principal != only {
			continue
		}
		h := holders[r.principal]
		if h == nil {
			h = &Holder{Proxy: s.proxy.Key, Principal: r.principal}
			holders[r.principal] = h
		}
		h.Leases++
		if r.session != nil {
			h.Sessions++
			at, _ := slices.BinarySearch(h.SessionIDs, r.session.id)
			h.SessionIDs = slices.Insert(h.SessionIDs, at, r.session.id)[:min(h.Sessions, maxSessionIDs)]
		}
	}
	return holders
}

// OpenOnEach returns how many connections gateways have last reported through each of proxies.
func (l *Ledger) OpenOnEach(proxies []*fleet.Proxy) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	open := make([]int, len(proxies))
	for _, g := range l.gateways {
		if now.Sub(g.seen) > gatewaySilence || len(g.open) == 0 {
			continue
		}
		for i, p := range proxies {
			open[i] += g.open[p.LeaseKey().ID()]
		}
	}
	return open
}
