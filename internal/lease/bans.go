package lease

import (
	"slices"
	"time"
)

// maxBans bounds the reports that are remembered for one proxy. It is the largest value of a pool's rotation.afterBans.
const maxBans = 100

// ban is one banned report. lease is empty for a report without a lease.
type ban struct {
	lease, target string
	at            time.Time
}

// noteBan records b, unless its lease has been counted since windowStart.
func (a *account) noteBan(b ban, windowStart time.Time) {
	a.bans = slices.DeleteFunc(a.bans, func(old ban) bool { return !old.at.After(windowStart) })
	if b.lease != "" && slices.ContainsFunc(a.bans, func(old ban) bool { return old.lease == b.lease }) {
		return
	}
	if len(a.bans) == maxBans {
		a.bans = slices.Delete(a.bans, 0, 1)
	}
	a.bans = append(a.bans, b)
}

// forgetBans drops the reports for target, or all of them if target is empty.
func (a *account) forgetBans(target string) {
	a.bans = slices.DeleteFunc(a.bans, func(b ban) bool { return target == "" || b.target == target })
}

func (a *account) bansAfter(start time.Time) (n int) {
	for _, b := range a.bans {
		if b.at.After(start) {
			n++
		}
	}
	return n
}

// exitBannedSince returns the start of the oldest ban of the seat's exit address that was reported on another proxy, or zero.
func (s *seat) exitBannedSince() (since time.Time) {
	if s.exits[0] == nil {
		return since
	}
	for _, c := range s.exits[0].byTarget {
		own := s.account != nil && s.account.byTarget.get(c.target) != nil
		if c.result == ResultBanned && !own && (since.IsZero() || c.since.Before(since)) {
			since = c.since
		}
	}
	return since
}
