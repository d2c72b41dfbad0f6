package lease

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"

// Stats is what a ledger counts. Ended and Reports only ever grow.
type Stats struct {
	// Live are the leases held, Waiting the requests that wait for a proxy, Cooldowns the rests of proxies: one for each
	// target that a proxy rests for, and one for a proxy that rests for every target.
	Live, Waiting, Cooldowns int
	Proxies                  Standings
	Ended                    Ended
	// Reports by result, as far as they were about a lease that is known.
	Reports map[Result]uint64
	// Store is nil without a store.
	Store *StoreStats
}

// Standings counts the proxies of the fleet by what keeps them from being leased, regardless of any target.
type Standings struct {
	// Free are those that could be leased now.
	Free int
	// AtCapacity hold as many leases as their cap allows.
	AtCapacity int
	// Cooling rest for every target.
	Cooling int
	// Unoffered are offered to nobody, withdrawn, or kept back after the start.
	Unoffered int
}

// Ended counts leases by how they came to their end.
type Ended struct {
	Released, Expired uint64
	// Gone are those whose proxy left the fleet, or became another instance, while they were held.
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

// Stats returns what the ledger counts, all as of one instant. It takes time in proportion to the fleet, with the ledger's
// lock held: 10,000 proxies are a fraction of a millisecond.
func (l *Ledger) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begin()
	s := Stats{Live: l.leases.live.Len(), Waiting: l.waiters.count, Ended: l.leases.endings, Reports: map[Result]uint64{}}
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
