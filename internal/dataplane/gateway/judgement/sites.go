package judgement

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// Sites has what inspected responses have shown about each site and its exits. Package blocks draws
// the conclusions.
type Sites struct{ known *blocks.Table }

// Get returns the record with that key, which can be nil. It is valid until the next call that
// records something.
func (s Sites) Get(key blocks.Key) *blocks.Site { return s.known.Get(key) }

// Of returns the record of the site of sub, or of its section or owner if that has a limit of its
// own. The result can be nil, and is valid until the next call that records something.
func (s Sites) Of(sub *Subject) *blocks.Site { return s.known.Get(sub.Scope.Key) }

// ForClasses returns the record that applies to a request with those path and owner classes: that
// of a part of the site with a limit of its own, or else that of the whole site. The result can be
// nil, and is valid until the next call that records something.
func (s Sites) ForClasses(key blocks.Key, classes scopes.Classes) *blocks.Site {
	whole := s.known.Get(key)
	if whole == nil {
		return nil
	}
	if separate := whole.Scopes.ScopeOf(classes); separate != nil {
		return s.known.Get(blocks.Key{Namespace: key.Namespace, Site: separate.Key})
	}
	return whole
}

// Open returns the record of the site of sub, or of its section or owner if that has a limit of its
// own. It adds the record if it is new.
func (s Sites) Open(sub *Subject, now time.Time) *blocks.Site {
	known := s.known.Open(sub.Scope.Key, sub.Host, sub.Principal, now)
	if sub.Scope.Separate != nil {
		known.Scope = *sub.Scope.Separate
	}
	return known
}

// CountBlocked counts the blocked groups of proxies. A group counts once for each site that blocks it.
func (s Sites) CountBlocked() int { return s.known.CountBlocked() }

// Evictions counts the sites that were forgotten to make room.
func (s Sites) Evictions() blocks.Evictions { return s.known.Evictions() }
