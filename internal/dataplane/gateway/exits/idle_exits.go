package exits

import (
	"container/list"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// maxIdleExits bounds the idle exits of one principal.
const maxIdleExits = 4096

// reuseKey is equal for inspected requests without a session that can reuse each other's exits.
type reuseKey struct {
	proxy          *proxy
	login          gatewayapi.Digest
	selector, site string
}

// idleExits are those of rotating proxies that no request uses. Reusing one saves a TLS handshake, which the vendor charges for.
type idleExits struct {
	// Both have the most recently used exit last.
	byKey       map[reuseKey][]*vendorExit
	byPrincipal map[string]*list.List
}

func newIdleExits() idleExits {
	return idleExits{byKey: map[reuseKey][]*vendorExit{}, byPrincipal: map[string]*list.List{}}
}

// put adds e. If its principal has too many then, put returns the oldest, which must be removed.
func (s *idleExits) put(e *vendorExit) (oldest *vendorExit) {
	own := s.byPrincipal[e.principal]
	if own == nil {
		own = list.New()
		s.byPrincipal[e.principal] = own
	}
	e.idle = own.PushBack(e)
	s.byKey[e.reuse] = append(s.byKey[e.reuse], e)
	if own.Len() > maxIdleExits {
		oldest, _ = own.Front().Value.(*vendorExit)
	}
	return oldest
}

// remove takes e out, if it is idle.
func (s *idleExits) remove(e *vendorExit) {
	if e.idle == nil {
		return
	}
	s.byPrincipal[e.principal].Remove(e.idle)
	e.idle = nil
	rest := slices.DeleteFunc(s.byKey[e.reuse], func(other *vendorExit) bool { return other == e })
	if len(rest) == 0 {
		delete(s.byKey, e.reuse)
	} else {
		s.byKey[e.reuse] = rest
	}
}
