package gateway

import (
	"container/list"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// maxShelved bounds the idle exits of one principal.
const maxShelved = 4096

// shelfKey is equal for inspected requests without a session that can reuse each other's exits.
type shelfKey struct {
	proxy          *proxy
	login          gatewayapi.Digest
	selector, site string
}

// shelves have the idle exits of rotating proxies. Reusing one saves a TLS handshake, which the vendor charges for.
type shelves struct {
	// Both have the most recently used exit last.
	byKey       map[shelfKey][]*vendorExit
	byPrincipal map[string]*list.List
}

func newShelves() shelves {
	return shelves{byKey: map[shelfKey][]*vendorExit{}, byPrincipal: map[string]*list.List{}}
}

// put adds e. If its principal has too many then, put returns the oldest, which must be removed.
func (s *shelves) put(e *vendorExit) (oldest *vendorExit) {
	own := s.byPrincipal[e.principal]
	if own == nil {
		own = list.New()
		s.byPrincipal[e.principal] = own
	}
	e.idle = own.PushBack(e)
	s.byKey[e.shelf] = append(s.byKey[e.shelf], e)
	if own.Len() > maxShelved {
		oldest, _ = own.Front().Value.(*vendorExit)
	}
	return oldest
}

// remove takes e off its shelf, if it is there.
func (s *shelves) remove(e *vendorExit) {
	if e.idle == nil {
		return
	}
	s.byPrincipal[e.principal].Remove(e.idle)
	e.idle = nil
	rest := slices.DeleteFunc(s.byKey[e.shelf], func(other *vendorExit) bool { return other == e })
	if len(rest) == 0 {
		delete(s.byKey, e.shelf)
	} else {
		s.byKey[e.shelf] = rest
	}
}
