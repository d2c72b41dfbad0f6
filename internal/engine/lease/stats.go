package lease

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"

// Stats holds the counters of a ledger. Ended and Reports only ever grow.
type Stats struct {
	// Live counts the live leases.
	Live int
	// Waiting counts the requests that wait for a proxy.
	Waiting int
	// Cooldowns counts one for each target for which a proxy is in cooldown. A proxy's cooldown for
	// every target counts as one.
	Cooldowns int
	Proxies   Standings
	Ended     Ended
	// Reports counts the reports by result. Reports about an unknown lease are not counted.
	Reports map[Result]uint64
	// Store holds the statistics of the lease store. It is nil if the ledger has no store.
	Store *StoreStats
}

// Standings counts the proxies of the fleet by what keeps them from being leased, regardless of any
// target.
type Standings struct {
	// Free counts the proxies that could be leased now.
	Free int
	// AtCapacity counts the proxies that hold as many leases as their cap allows.
	AtCapacity int
	// Cooling counts the proxies that are in cooldown for every target.
	Cooling int
	// Unoffered counts the proxies that no request can get: those that the fleet withholds, those
	// that Ledger.Withdraw has withdrawn, and capped proxies while they cannot be leased, as during
	// Options.StartupHold or an outage of the store.
	Unoffered int
}

// Ended counts the leases that have ended, by how they ended.
type Ended struct {
	Released uint64
	Expired  uint64
	// Gone counts the leases whose proxy left the fleet, or became another instance, while the
	// lease was held.
	Gone uint64
}

func (e *Ended) count(how ending) {
	switch how {
	case endReleased:
		e.Released++
	case endExpired:
		e.Expired++
	case endGone:
		e.Gone++
	case endNone:
	}
}

// Waiting returns how many requests wait for a proxy.
func (l *Ledger) Waiting() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.waiters.count
}

// Stats returns the ledger's counters, all as of one instant. It takes time in proportion to the
// fleet, with the ledger's lock held: 10,000 proxies take a fraction of a millisecond.
func (l *Ledger) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.begin()
	s := Stats{
		Live:    l.leases.live.Len(),
		Waiting: l.waiters.count,
		Ended:   l.leases.endings,
		Reports: map[Result]uint64{},
	}
	for _, r := range []Result{ResultOK, ResultRateLimited, ResultBanned} {
		s.Reports[r] = l.reports[r]
	}

	if j := l.journal; l.o.Store != nil {
		stats := j.stats
		stats.Up = j.state == storeUp
		stats.Pending = j.dirty.len()
		s.Store = &stats
	}

	for _, seat := range l.roster.seats {
		s.Cooldowns += seat.countCooldowns()
		switch seat.status.Hindrance {
		case policy.Free:
			s.Proxies.Free++
		case policy.Full:
			s.Proxies.AtCapacity++
		case policy.Cooling:
			s.Proxies.Cooling++
		case policy.Unavailable:
			s.Proxies.Unoffered++
		}
	}
	return s
}
