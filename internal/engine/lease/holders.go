package lease

import (
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// maxSessionIDs limits the length of Holder.SessionIDs.
const maxSessionIDs = 10

// Holder sums up the live leases of one principal on one proxy.
type Holder struct {
	Proxy     types.NamespacedName
	Principal string
	// Leases counts the live leases, including the leases of sessions.
	Leases int
	// Sessions counts the leases that belong to a session.
	Sessions int
	// SessionIDs are the IDs of the first ten sessions in alphabetical order.
	SessionIDs []string
}

// HolderQuery selects one page of the results of Ledger.Holders.
type HolderQuery struct {
	// Keep selects the proxies. It must be quick and must not call the ledger.
	Keep func(*fleet.Proxy) bool
	// Principal selects the leases of one principal, or of all principals if it is empty.
	Principal string
	// AfterProxy is the proxy of the last entry on the previous page.
	AfterProxy types.NamespacedName
	// AfterPrincipal is the principal of the last entry on the previous page.
	AfterPrincipal string
	Limit          int
}

// Holders returns a page with one summary of the live leases per proxy and principal, sorted by
// namespace, name and principal. It also reports whether more pages follow.
func (l *Ledger) Holders(q HolderQuery) (page []Holder, more bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	return pageOfSeats(l.roster, position{q.AfterProxy, q.AfterPrincipal}, q.Limit,
		func(s *seat) bool { return s.account != nil && s.account.held.Len() > 0 && q.Keep(s.proxy) },
		func(s *seat) map[string]Holder { return s.holders(q.Principal) })
}

// holders groups the leases on the proxy s by principal. If only is set, it leaves out all other
// principals.
func (s *seat) holders(only string) map[string]Holder {
	holders := map[string]Holder{}
	for r := range s.account.held.all() {
		if only != "" && r.principal != only {
			continue
		}

		h := holders[r.principal]
		h.Proxy, h.Principal = s.proxy.Key, r.principal
		h.Leases++
		if r.session != nil {
			h.Sessions++
			at, _ := slices.BinarySearch(h.SessionIDs, r.session.id)
			h.SessionIDs = slices.Insert(h.SessionIDs, at, r.session.id)[:min(h.Sessions, maxSessionIDs)]
		}
		holders[r.principal] = h
	}
	return holders
}

// OpenOnEach returns how many connections gateways have last reported through each of proxies.
func (l *Ledger) OpenOnEach(proxies []*fleet.Proxy) []int {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	open := make([]int, len(proxies))
	for i, p := range proxies {
		open[i] = l.gateways.openOn(p.LeaseKey(), now)
	}
	return open
}
