package lease

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/lease/picker"
)

// hindrance is why a proxy cannot be leased now.
type hindrance = picker.Hindrance

const (
	hindranceNone = picker.Free
	// hindranceUnoffered: the fleet offers it to nobody, it is withdrawn, or kept back after the start.
	hindranceUnoffered = picker.Unavailable
	hindranceFull      = picker.Full
	hindranceCooling   = picker.Cooling
)

// standing is what the order over the fleet must know of one proxy's leases.
type standing struct {
	hindrance  hindrance
	live       int
	lastLeased uint64
	// freeAt is when the hindrance ends by itself; zero when it does not.
	freeAt time.Time
}

// seat is the ledger's record of one proxy of the fleet. A proxy gets a new seat when its attributes or lease key change, or
// when it gains or loses a cap, because the picker requires an entry to keep matching the same queries. The ledger's mutex
// guards it.
type seat struct {
	entry picker.Entry[*seat]
	// gone: the seat has left.
	gone  bool
	proxy *fleet.Proxy
	key   fleet.LeaseKey
	// offered is what the fleet says, worked out once per snapshot.
	offered bool
	// account is nil while nothing is kept for the proxy.
	account *account
	// exits are those of Proxy.ExitKeys; either can be nil.
	exits [2]*exit
	// lastUsed is when the proxy last got a lease or carried gateway traffic.
	lastUsed time.Time
	// standing is as of the last change, without regard to any target.
	standing
}

// toward is the seat's standing for one target.
func (s *seat) toward(target string, now time.Time) standing {
	if s.hindrance == hindranceUnoffered || target == "" {
		return s.standing
	}
	return s.cooled(s.standing, target, now)
}

// cooled adds the cooldowns that apply to target to a standing.
func (s *seat) cooled(st standing, target string, now time.Time) standing {
	if st.hindrance == hindranceUnoffered {
		return st
	}
	for cs := range s.cooldowns() {
		if until := cs.until(target); until.After(now) {
			st.hindrance = hindranceCooling
			if until.After(st.freeAt) {
				st.freeAt = until
			}
		}
	}
	return st
}

// Status implements picker.Item.
func (s *seat) Status(target string, now time.Time) picker.Status {
	st := s.toward(target, now)
	return picker.Status{Hindrance: st.hindrance, FreeAt: st.freeAt}
}

// rank returns the values by which the picker orders s.
func (s *seat) rank() picker.Rank {
	return picker.Rank{Proxy: s.proxy, Load: s.live, LastUse: s.lastLeased}
}
