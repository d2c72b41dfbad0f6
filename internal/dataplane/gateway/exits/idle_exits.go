package exits

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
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
	// byKey has the most recently used exit last.
	byKey map[reuseKey][]*vendorExit
	all   fair.LRU[*vendorExit, bool]
}

func (s *idleExits) has(e *vendorExit) bool { return s.all.Get(e) }

// put adds e. If its principal has too many then, put returns the oldest, which must be removed.
func (s *idleExits) put(e *vendorExit) (oldest *vendorExit) {
	s.all.Put(e.principal, e, true, 1)
	s.byKey[e.reuse] = append(s.byKey[e.reuse], e)
	if s.all.Held(e.principal) > maxIdleExits {
		return s.all.Oldest(e.principal)
	}
	return nil
}

// remove takes e out, if it is idle.
func (s *idleExits) remove(e *vendorExit) {
	if !s.has(e) {
		return
	}
	s.all.Delete(e)
	s.byKey[e.reuse] = slices.DeleteFunc(s.byKey[e.reuse], func(other *vendorExit) bool { return other == e })
	if len(s.byKey[e.reuse]) == 0 {
		delete(s.byKey, e.reuse)
	}
}
