package lease

import (
	"slices"
	"time"
)

// maxBans limits how many reports of a ban are remembered for one proxy. It is the largest value of
// a pool's rotation.afterBans.
const maxBans = 100

// ban is one report with the result "banned". lease is empty for a report without a lease.
type ban struct {
	lease  string
	target string
	at     time.Time
}

// banList holds the recent reports of a ban on one proxy, with the oldest first.
type banList []ban

// add drops the bans that were reported at or before windowStart. It then records b, unless a ban
// that was reported on the same lease remains.
func (bs *banList) add(b ban, windowStart time.Time) {
	*bs = slices.DeleteFunc(*bs, func(old ban) bool { return !old.at.After(windowStart) })
	if b.lease != "" && slices.ContainsFunc(*bs, func(old ban) bool { return old.lease == b.lease }) {
		return
	}
	if len(*bs) == maxBans {
		*bs = slices.Delete(*bs, 0, 1)
	}
	*bs = append(*bs, b)
}

// forget drops the bans for whose target selected returns true.
func (bs *banList) forget(selected func(target string) bool) {
	*bs = slices.DeleteFunc(*bs, func(b ban) bool { return selected(b.target) })
}

func (bs *banList) countAfter(start time.Time) (n int) {
	for _, b := range *bs {
		if b.at.After(start) {
			n++
		}
	}
	return n
}

// exitBannedSince returns the start of the oldest ban that applies to this proxy's exit address but
// was reported on another proxy. It returns the zero time if there is no such ban.
func (s *seat) exitBannedSince() (since time.Time) {
	if s.exits[0] == nil {
		return since
	}

	for _, c := range s.exits[0].cooldowns.byTarget {
		own := s.account != nil && s.account.cooldowns.byTarget.get(c.target) != nil
		if c.result == ResultBanned && !own && (since.IsZero() || c.since.Before(since)) {
			since = c.since
		}
	}
	return since
}
