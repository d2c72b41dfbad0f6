package lease

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease/picker"
)

// seat is the ledger's record of one proxy of the fleet. A proxy gets a new seat when its lease key
// or a property that matchAlike compares changes, because the picker requires an entry to keep
// matching the same queries. The ledger's mutex guards the seat.
type seat struct {
	entry picker.Entry[*seat]
	// gone says that this record has been removed from the roster.
	gone  bool
	proxy *fleet.Proxy
	key   fleet.LeaseKey
	// offered says that the fleet makes the proxy available for leases, which it does not if the proxy
	// is unhealthy or draining, for example. It is computed once for each snapshot of the proxy.
	offered bool
	// account holds the proxy's leases, cooldowns and bans. It is nil while the ledger keeps none
	// of these for the proxy.
	account *account
	// exits are the exits that Proxy.ExitKeys names. Either element can be nil.
	exits [2]*exit
	// lastUsed is when the proxy last got a lease or carried gateway traffic.
	lastUsed time.Time
	// status is the proxy's status as of its last refresh. It considers only the cooldowns that
	// apply to every target.
	status policy.Status
	// full says that the proxy had reached its cap at its last refresh.
	full bool
}

// Status implements picker.Item.
func (s *seat) Status(target policy.Target, now time.Time) policy.Status {
	if s.status.Hindrance == policy.Unavailable || target == (policy.Target{}) {
		return s.status
	}

	return policy.Exit{
		Available: true,
		Full:      s.full,
		FreeAt:    s.status.FreeAt,
		Cooldown:  s.cooldownFor(target, now),
	}.Status()
}

// freeFor reports whether the proxy can take a new lease for target.
func (s *seat) freeFor(target policy.Target, now time.Time) bool {
	return s.Status(target, now).Hindrance == policy.Free
}

// free reports whether the proxy can take a new lease for at least some targets.
func (s *seat) free() bool { return s.status.Hindrance == policy.Free }

// cooldownFor returns the combined effect of the cooldowns that apply to the proxy for target.
func (s *seat) cooldownFor(target policy.Target, now time.Time) (sum policy.Cooldown) {
	for set := range s.cooldownSets() {
		sum = set.addTo(sum, target, now)
	}
	return sum
}

// cooldownSets yields the sets of cooldowns that apply to the proxy: its account's set and the sets
// of its exits.
func (s *seat) cooldownSets() iter.Seq[*cooldownSet] {
	return func(yield func(*cooldownSet) bool) {
		if s.account != nil && !yield(&s.account.cooldowns) {
			return
		}
		for _, e := range s.exits {
			if e != nil && !yield(&e.cooldowns) {
				return
			}
		}
	}
}

func (s *seat) withdrawn() bool { return s.account != nil && s.account.withdrawn }

// rank returns the values by which the picker orders the proxy.
func (s *seat) rank() policy.Rank {
	rank := policy.Rank{
		Tier:      s.proxy.Tier,
		Latency:   s.proxy.Latency(),
		Name:      s.proxy.Key.Name,
		Namespace: s.proxy.Key.Namespace,
	}
	if s.account != nil {
		rank.Load = s.account.held.Len()
		rank.LastUse = s.account.lastLeased
	}
	return rank
}

// rememberExits copies the keys of the proxy's exits into its account, for reports that arrive
// after the proxy has lost its address or has left the fleet.
func (s *seat) rememberExits() {
	if s.account == nil {
		return
	}

	for i, e := range s.exits {
		if e != nil {
			s.account.exits[i] = e.key
		} else if s.offered && !s.gone {
			s.account.exits[i] = fleet.ExitKey{}
		}
	}
}
